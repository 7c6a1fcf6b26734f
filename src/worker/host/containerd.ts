// Finds the directory of the containerd that listens on a socket. The engine names only the socket, and containerd's
// settings may have changed since its start. So this asks the kernel which database the process has open.

import { readdir, readFile, readlink } from "node:fs/promises";

const database = "/io.containerd.metadata.v1.bolt/meta.db";
/** The flag of a listening socket in /proc/net/unix. */
const listens = "00010000";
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
  const plain = (path = ""): string => path.replace(/^\/var\/run\//, "/run/");
  const listeners = (await readFile("/proc/net/unix", "utf8")).split("\n").flatMap((line) => {
    const [, , , flags, , , inode, path] = line.split(/ +/);
    return flags === listens && plain(path) === plain(socket) ? `socket:[${inode}]` : [];
  });
  if (listeners.length === 0) return undefined;
  for (const pid of (await readdir("/proc")).filter(Number)) {
    if ((await readFile(`/proc/${pid}/comm`, "utf8").catch(() => "")) !== "containerd\n") continue;
    const links = (await readdir(`/proc/${pid}/fd`).catch(() => [])).map((number) => `/proc/${pid}/fd/${number}`);
    const files = await Promise.all(links.map((link) => readlink(link).catch(() => "")));
    if (files.some((file) => listeners.includes(file))) return links.find((_, at) => files[at]?.endsWith(database));
  }
  return undefined;
}
