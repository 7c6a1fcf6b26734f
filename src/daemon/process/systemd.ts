// Talks to systemd. Node has no datagram socket for NOTIFY_SOCKET, so systemd's own tools are used.

import { execFile } from "node:child_process";

/** Without its notice, systemd ends a daemon that has started well. A booting machine may need seconds for a program. */
const startNoticeMs = 30_000;
/** For each of the two programs of a stop, which must fit into the daemon's time to stop. */
const stopCommandMs = 4_000;

/** Tells systemd the state of the service, or how many more µs its start may take. Does nothing outside of systemd. */
export async function notifySystemd(state: "READY=1" | "STOPPING=1" | `EXTEND_TIMEOUT_USEC=${number}`): Promise<void> {
  if (process.env["NOTIFY_SOCKET"] === undefined) return;
  await run("systemd-notify", [state], state === "STOPPING=1" ? stopCommandMs : startNoticeMs);
}

/** True when the whole machine is shutting down, so that this node's tasks should be replaced at once. */
export async function machineIsStopping(): Promise<boolean> {
  if (process.env["NOTIFY_SOCKET"] === undefined) return false;
  return (await run("systemctl", ["is-system-running"], stopCommandMs)).trim() === "stopping";
}

/** The command's output, whatever its exit code; "" when it cannot run or takes too long. */
function run(command: string, args: readonly string[], timeoutMs: number): Promise<string> {
  return new Promise((resolve) => {
    execFile(command, [...args], { timeout: timeoutMs }, (_error, stdout) => resolve(stdout));
  });
}
