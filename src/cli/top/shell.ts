// Runs a shell in a task through `service exec`, on the dashboard's terminal.

import { addAbortSignal, type Readable } from "node:stream";
import type { CommandContext } from "../command.ts";
import { exec } from "../commands/service/exec.ts";
import { CliError } from "../errors.ts";
import type { Io } from "../io.ts";

/** The exit codes of a command that could not start. */
const notStarted: readonly unknown[] = [126, 127];

/** `target` is the full name of a task. The terminal is raw already, and stays raw. */
export async function runShell(target: string, input: Readable, { client, io: outer }: CommandContext): Promise<void> {
  const io: Io = {
    ...outer,
    stdin: { ...outer.stdin, bytes: (signal) => (signal ? addAbortSignal(signal, input) : input) },
    terminal: { ...outer.terminal, makeRaw: async () => () => {} },
  };
  const args = [target, "sh", "-c", "if command -v bash >/dev/null; then bash; else sh; fi; exit 0"];
  const code = await exec.run({ flags: {}, args, client, io, help: { page: "", usage: "" } });
  if (notStarted.includes(code))
    throw new CliError("The task cannot run 'sh'. Use 'skep service exec' to run another command.");
}
