// Keeps a program from taking half of its input for the whole. The engine ends a program's input when the connection
// closes, and `psql` would then commit half a dump. So a child process holds the connection, and kills the program first.
//
// A guard acts when its own input closes, which also happens when the daemon dies. It has the connection as descriptor 3.

import { spawn } from "node:child_process";
import { once } from "node:events";
import type { Socket } from "node:net";
import type { SocketAddress } from "../address.ts";
import type { ExecProcess } from "../exec.ts";

type Input = Pick<ExecProcess, "write" | "endInput">;
/** Ends a guard without a kill, for the true end of the input or of the program. */
type Dismiss = () => void;

/** Holds input back until the guard runs. The guard starts with the first write, or immediately with `atOnce`. */
export function guardedInput(
  socket: Socket,
  input: Input,
  start: () => Promise<Dismiss>,
  { atOnce = false } = {},
): Input {
  let guard: Promise<Dismiss | undefined> | undefined;
  const ensureGuard = () => (guard ??= start().catch(() => void socket.destroy()));
  const dismiss = (): void => void guard?.then((end) => end?.());
  socket.once("end", dismiss);
  if (atOnce) void ensureGuard();
  return {
    async write(bytes) {
      if (socket.writable) await ensureGuard();
      await input.write(bytes);
    },
    // The last piece may still wait for the guard, or for the program.
    endInput: () =>
      void Promise.allSettled([guard]).then(() => setImmediate(() => socket.end().once("finish", dismiss))),
  };
}

/** A Node.js script: when its stdin closes, it asks the engine to kill the container. */
const containerGuard = `
process.on("SIGTERM", () => undefined).stdin.resume().on("close", () => {
  require("node:http").request(JSON.parse(process.argv[1]), () => process.exit()).end();
  setTimeout(() => process.exit(), 10000);
});`;

export function guardContainer(socket: Socket, address: SocketAddress, containerId: string): Promise<Dismiss> {
  const engine = address.kind === "unix" ? { socketPath: address.path } : { host: address.host, port: address.port };
  const request = JSON.stringify({ ...engine, method: "POST", path: `/containers/${containerId}/kill` });
  return startGuard(socket, process.execPath, ["--eval", containerGuard, request]);
}

/**
 * The engine has no call that kills an exec, so this script does: when its stdin closes, it kills the process group $1.
 * It first checks that the process is in the cgroup of the container $2, because in another PID namespace the same ID
 * belongs to an unrelated process.
 */
const processGuard = `
trap '' TERM
read -r line
while read -r line; do
  case $line in *"$2"*) kill -s KILL -- "-$1"; exit;; esac
done < "/proc/$1/cgroup"`;

/** Guards an exec, which leads a process group. `pid` is undefined if it has ended. */
export async function guardProcess(socket: Socket, pid: number | undefined, containerId: string): Promise<Dismiss> {
  if (pid === undefined || socket.destroyed || socket.readableEnded) return () => undefined;
  return startGuard(socket, "/bin/sh", ["-c", processGuard, "skep-input-guard", String(pid), containerId]);
}

async function startGuard(socket: Socket, program: string, args: readonly string[]): Promise<Dismiss> {
  // Given the socket itself, Node would stop reading from it.
  const { fd } = (socket as Socket & { readonly _handle: { readonly fd: number } })._handle;
  const child = spawn(program, args, { env: {}, detached: true, stdio: ["pipe", "ignore", "ignore", fd] });
  socket.once("close", () => child.stdin?.destroy());
  await once(child, "spawn");
  return () => void child.kill("SIGKILL");
}
