// Runs the programs that read and change the kernel.

import { existsSync } from "node:fs";
import { runProgram } from "../../../base/host/index.ts";
import { SwarmError } from "../../../base/index.ts";
import type { Batch, Result } from "../batch.ts";
import { despiteNativeRules } from "../host-firewall/native-rules.ts";

/**
 * The longest call of a program. Ten thousand endpoints take a second, so after this time the kernel is considered
 * stuck.
 */
const commandMs = 30_000;

/**
 * "" when an optional command finds nothing to list. Rejects if the program could not run, because the state is then
 * unknown.
 */
export async function output(batch: Batch): Promise<string> {
  if (lacksFile(batch)) return "";
  const { code, stdout, stderr } = await execute(batch);
  if (code === 0) return stdout;
  if (code > 0 && batch.mayFail) return "";
  // The listing has failed. If `exists` exits with 1, the object to list is absent. A crash would give another code.
  if (code > 0 && batch.exists && (await execute(batch.exists)).code === 1) return "";
  throw new SwarmError("Unknown", `${batch.command.join(" ")}: ${firstLine(stderr)}`);
}

export async function isSkipped(batch: Batch): Promise<boolean> {
  return lacksFile(batch) || (batch.unless !== undefined && (await execute(batch.unless)).code === 0);
}

function lacksFile({ needsFile }: Batch): boolean {
  return needsFile !== undefined && !existsSync(needsFile);
}

/**
 * Never rejects: a program that is missing or does not end counts as failed. With `after`, the program starts at once,
 * and gets its input when `after` has settled.
 */
export function execute(batch: Batch, after?: Promise<unknown>): Promise<Result> {
  return despiteNativeRules(batch, (each) => run(each, after));
}

async function run({ command, input = "" }: Batch, after?: Promise<unknown>): Promise<Result> {
  async function* delayed(): AsyncGenerator<string> {
    await Promise.allSettled([after]);
    yield input;
  }
  const options = { timeoutMs: commandMs, input: after ? delayed() : input };
  const { code, stdout, stderr, fault } = await runProgram(command, options);
  // A `fault` says why the program did not run to its end. For a killed one, its own last words come first.
  const reason = fault?.kind === "killed" ? stderr || fault.text : (fault?.text ?? stderr);
  return { code, stdout, stderr: reason || (code === 0 ? "" : `exit code ${code}`) };
}

export function firstLine(text: string): string {
  return text.trim().split("\n")[0] ?? "";
}
