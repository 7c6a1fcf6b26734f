// Finds the directory of the containerd that listens on a socket. The engine names only the socket, and containerd's
// settings may have changed since its start. So this asks the kernel which database the process has open.

import { readlink } from "node:fs/promises";
import { socketOwner } from "./socket-owner.ts";

const database = "/io.containerd.metadata.v1.bolt/meta.db";
/** A search reads all processes, so it is not repeated sooner. */
const searchEveryMs = 10_000;

/** Returns a function that gives containerd's directory, or undefined if the daemon cannot see that process. */
export function containerdFinder(): (socket: string) => Promise<string | undefined> {
  let last: { readonly socket: string; readonly link: Promise<string | undefined>; readonly atMs: number } | undefined;
  const directory = async (): Promise<string | undefined> => {
    const path = await readlink((await last?.link) ?? "").catch(() => "");
    return path.endsWith(database) ? path.slice(0, -database.length) : undefined;
  };
  return async (socket) => {
    if (last?.socket === socket) {
      const known = await directory();
      if (known !== undefined || performance.now() - last.atMs < searchEveryMs) return known;
    }
    last = { socket, link: databaseLink(socket).catch(() => undefined), atMs: performance.now() };
    return await directory();
  };
}

/** The entry in /proc for the open database. It ends with the process. */
async function databaseLink(socket: string): Promise<string | undefined> {
  const owner = await socketOwner(socket, "containerd");
  return owner?.files.entries().find(([, file]) => file.endsWith(database))?.[0];
}
