// Refuses a directory target that this host has not mounted. restic would fill the host's own disk instead.

import { readFile } from "node:fs/promises";
import { runProgram } from "../../base/host/index.ts";
import { SwarmError } from "../../base/index.ts";

/** The timeout for an unresponsive target directory. */
const lookMsMax = 30_000;

/** `repository` must be in the directory. That tells the shared directory from another disk at the same path. */
export async function requireMounted(
  directory: string,
  repository: string | undefined,
  signal: AbortSignal,
): Promise<void> {
  const refuse = (reason: string): never => {
    throw new SwarmError("FailedPrecondition", `the backup directory ${directory} ${reason}: mount it on every node`);
  };
  // A dead file server blocks the process that asks, so that is not the daemon.
  const script = 'cd "$1" && pwd -P && if [ -e "$2/config" ]; then echo found; fi';
  const command = ["sh", "-c", script, "sh", directory, repository ?? "."];
  const { stdout: output, fault } = await runProgram(command, { timeoutMs: lookMsMax, signal });
  if (fault) refuse("is not responding");
  const [path = "", found] = output.split("\n");
  if (path === "") refuse("does not exist on this host");
  if (!mountPoints(await readFile("/proc/self/mountinfo", "utf8")).some((each) => `${path}/`.startsWith(`${each}/`)))
    refuse("is on this host's root disk, but must be on a separate disk or a network share");
  if (repository !== undefined && found !== "found") refuse("does not contain the swarm's backups on this host");
}

function mountPoints(mountinfo: string): string[] {
  return mountinfo
    .split("\n")
    .flatMap((line) => line.split(" ")[4] ?? [])
    .map((path) => path.replace(/\\([0-7]{3})/g, (_, code: string) => String.fromCharCode(Number.parseInt(code, 8))));
}
