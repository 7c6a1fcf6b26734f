// Finds the unix socket of this daemon's API, for tasks that mount Docker's socket.

import { fstatSync, readFileSync, statSync } from "node:fs";
import { resolve } from "node:path";
import type { ApiSocket } from "../../worker/index.ts";
import type { DaemonOptions, ListenAddress } from "../flags.ts";

/** Call it when the API listens. Undefined: tasks get the engine's socket. */
export function findApiSocket({ hosts, taskSocket }: DaemonOptions): ApiSocket | undefined {
  if (taskSocket === "engine") return undefined;
  const [path] = hosts.flatMap((host) => socketPath(host) ?? []);
  if (path === undefined) return undefined;
  const file = statSync(path, { throwIfNoEntry: false });
  return file && { path, createdAtMs: file.mtimeMs };
}

function socketPath(host: ListenAddress): string | undefined {
  if (host.kind === "unix") return resolve(host.path);
  return host.kind === "fd" ? inheritedPath(host.fd) : undefined;
}

/** Finds an inherited socket's path, which Node does not know. The kernel lists it, unless /proc is hidden. */
function inheritedPath(fd: number): string | undefined {
  try {
    // In a row of /proc/net/unix, the seventh column is the inode and the eighth is the path.
    const row = new RegExp(`^(?:\\S+ +){6}${fstatSync(fd).ino} (/.*)$`, "m");
    return row.exec(readFileSync("/proc/net/unix", "utf8"))?.[1];
  } catch {
    return undefined;
  }
}
