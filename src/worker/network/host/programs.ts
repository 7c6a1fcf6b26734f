// Runs the programs that read and change the kernel.

import { execFile } from "node:child_process";
import { SwarmError } from "../../../base/index.js";
import type { Batch, Result } from "../batch.js";
import { despiteNativeRules } from "../host-firewall/native-rules.js";

/**
 * The longest call of a program. Ten thousand endpoints take a second, so after this time the kernel is considered
 * stuck.
 */
const commandMs = 30_000;
const outputBytesMax = 256 * 1024 * 1024;

/**
 * "" when an optional command finds nothing to list. Rejects if the program could not run, because the state is then
 * unknown.
 */
export async function output(batch: Batch): Promise<string> {
  const { code, stdout, stderr } = await execute(batch);
  if (code === 0) return stdout;
  if (code > 0 && batch.mayFail) return "";
  // A program that crashes or is missing has another code than 1.
  if (code > 0 && batch.exists && (await execute(batch.exists)).code === 1) return "";
  throw new SwarmError("Unknown", `${batch.command.join(" ")}: ${firstLine(stderr) || `exit code ${code}`}`);
}

/**
 * Never rejects: a program that is missing or does not end counts as failed. With `after`, the program starts at once,
 * and gets its input when `after` has settled.
 */
export function execute(batch: Batch, after?: Promise<unknown>): Promise<Result> {
  return despiteNativeRules(batch, (each) => run(each, after));
}

function run({ command: [program, ...arguments_], input = "" }: Batch, after?: Promise<unknown>): Promise<Result> {
  return new Promise((resolve) => {
    const options = { timeout: commandMs, killSignal: "SIGKILL", maxBuffer: outputBytesMax } as const;
    const child = execFile(program, arguments_, options, (error, stdout, stderr) => {
      if (!error) return resolve({ code: 0, stdout, stderr });
      const why = error.code === "ENOENT" ? "not installed" : error.killed ? `no end in ${commandMs / 1000} s` : "";
      resolve({
        code: typeof error.code === "number" ? error.code : -1,
        stdout,
        stderr: why || stderr || (error.signal ? `ended by ${error.signal}` : error.message),
      });
    });
    // A program that ends early does not read its input.
    child.stdin?.on("error", () => undefined);
    const feed = (): unknown => child.stdin?.end(input);
    if (after) void after.then(feed, feed);
    else feed();
  });
}

export function firstLine(text: string): string {
  return text.trim().split("\n")[0] ?? "";
}
