// Reads the address and the keys of a backup target. No flag takes a key, because other users can read a command line.

import { decodeText, messageOf } from "../../../base/index.ts";
import { checkedRecoveryKey, parseBackupTarget } from "../../../model/index.ts";
import { CliError } from "../../errors.ts";
import type { Io } from "../../io.ts";
import { fileErrorText, fileFailure, readText, readTextFile } from "../../text-file.ts";
import { parseEnvFile } from "./env-file.ts";

/** @limit Backups: characters in the `--env-file` file */
const envFileLengthMax = 256 * 1024;

export interface TargetEnv {
  readonly env: Readonly<Record<string, string>>;
  /** From the line SKEP_RECOVERY_KEY, or from restic's own RESTIC_PASSWORD. */
  readonly recoveryKey: string | undefined;
}

export async function readTargetEnv(file: string | undefined, io: Io): Promise<TargetEnv> {
  if (file === undefined) return { env: {}, recoveryKey: undefined };
  const text = await readTextFile(file, io, decodeText).catch(fileFailure(file));
  if (text.length > envFileLengthMax) throw new CliError(`${file}: longer than ${envFileLengthMax} characters`);
  const { SKEP_RECOVERY_KEY: own, RESTIC_PASSWORD: password, ...env } = parseEnvFile(text, file);
  const key = own || password;
  return {
    env,
    recoveryKey: key ? keyIn(key, `${file}: ${own ? "SKEP_RECOVERY_KEY" : "RESTIC_PASSWORD"}`) : undefined,
  };
}

/** From the key file, the env file, the terminal or a pipe, in this order. The terminal does not show it. */
export async function readRecoveryKey(
  { file, fromEnv }: { readonly file?: string | undefined; readonly fromEnv?: string | undefined },
  io: Io,
): Promise<string> {
  if (file !== undefined) {
    const text = await readTextFile(file, io).catch((error: unknown) => {
      throw new CliError(fileErrorText(file, error), 1, error);
    });
    return keyIn(text, file);
  }
  if (fromEnv !== undefined) return fromEnv;
  const { stdin } = io;
  const typed = stdin.isTerminal
    ? await stdin.readSecret("Enter recovery key: ")
    : await readText(stdin.bytes()).catch(fileFailure("standard input"));
  if (typed.trim() !== "") return keyIn(typed, "standard input");
  throw new CliError(
    "the recovery key is required to decrypt the backups: enter it at the prompt, or pass its file with --key-file",
  );
}

/** Finds the recovery key in a text. People save the key with the text around it. */
function keyIn(text: string, source: string): string {
  try {
    return checkedRecoveryKey(/SKEPKEY-[\w-]*/.exec(text)?.[0] ?? "");
  } catch (error) {
    throw new CliError(`${source}: ${messageOf(error)}`);
  }
}

/** Returns the target's address as a swarm stores it. */
export function checkedAddress(address: string, env: Readonly<Record<string, string>>): string {
  try {
    return parseBackupTarget(address, env).url;
  } catch (error) {
    throw new CliError(messageOf(error));
  }
}
