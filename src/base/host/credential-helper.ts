// Runs one of Docker's credential helpers. No error quotes the helper's output, which may contain a secret.

import type { Clock } from "../clock.ts";
import { SwarmError } from "../errors.ts";
import { parseGoFields } from "../json.ts";
import type { AskCredentialHelper, RegistryCredentials } from "../registry-credentials.ts";
import { runProgram } from "./run-program.ts";

/** The timeout for a credential helper. */
const helperTimeoutMs = 10_000;
const answerBytesMax = 64 * 1024;
/** It has no slash, so only programs in PATH can run. */
const helperName = /^\w[\w.-]{0,63}$/;
/** The protocol fixes this text. */
const notFoundOutput = "credentials not found in native keychain";

export function credentialHelpers(clock: Clock): AskCredentialHelper {
  return async (helper, server, signal) => {
    if (!helperName.test(helper)) {
      throw new SwarmError(
        "InvalidArgument",
        "invalid credential helper: for docker-credential-ecr-login, the name is ecr-login",
      );
    }
    const program = `docker-credential-${helper}`;
    const options = { input: server, timeoutMs: helperTimeoutMs, outputBytesMax: answerBytesMax, clock, signal };
    const { code, stdout: output, fault } = await runProgram([program, "get"], options);
    if (fault?.kind === "slow") throw helperError(program, `did not respond within ${helperTimeoutMs / 1000} s`);
    if (fault) throw helperError(program, fault.kind === "missing" ? "is not in PATH" : fault.text);
    if (code === 0) return parseCredentials(output, program);
    if (output.trim() === notFoundOutput) return undefined;
    throw helperError(program, `failed (${code}): 'echo ${server} | ${program} get' shows why`);
  };
}

function parseCredentials(output: string, program: string): RegistryCredentials | undefined {
  const { username = "", secret } = parseGoFields(output) ?? {};
  if (typeof username !== "string" || typeof secret !== "string")
    throw helperError(program, "did not print JSON with Username and Secret");
  return secret === "" ? undefined : { username, secret };
}

function helperError(program: string, text: string): SwarmError {
  return new SwarmError("FailedPrecondition", `${program} ${text}`);
}
