// Finds the process that listens on a Unix socket.

import { readdir, readFile, readlink } from "node:fs/promises";

/** The flag of a listening socket in /proc/net/unix. */
const listens = "00010000";

export interface SocketOwner {
  readonly pid: number;
  /** The paths of its open files, by their entries in /proc. */
  readonly files: ReadonlyMap<string, string>;
}

/** Only a process with this name counts, because systemd may hold the socket too. It reads all processes. */
export async function socketOwner(socket: string, program: string): Promise<SocketOwner | undefined> {
  const plain = (path = ""): string => path.replace(/^\/var\/run\//, "/run/");
  const listeners = (await readFile("/proc/net/unix", "utf8")).split("\n").flatMap((line) => {
    const [, , , flags, , , inode, path] = line.split(/ +/);
    return flags === listens && plain(path) === plain(socket) ? `socket:[${inode}]` : [];
  });
  if (listeners.length === 0) return undefined;
  for (const pid of (await readdir("/proc")).map(Number).filter(Boolean)) {
    if ((await readFile(`/proc/${pid}/comm`, "utf8").catch(() => "")) !== `${program}\n`) continue;
    const links = (await readdir(`/proc/${pid}/fd`).catch(() => [])).map((number) => `/proc/${pid}/fd/${number}`);
    const files = await Promise.all(links.map(async (link) => [link, await readlink(link).catch(() => "")] as const));
    if (files.some(([, file]) => listeners.includes(file))) return { pid, files: new Map(files) };
  }
  return undefined;
}
