// Reads the kernel's lists of sockets: whose socket would answer a probe in the host's network, and whether a program has
// accepted a probe's connection.

import { open, readdir, readFile, readlink } from "node:fs/promises";
import type { ProbeRequest } from "../probe.ts";

/**
 * The listening addresses that a probe can reach, in the order in which they would get it: 127.0.0.1, 0.0.0.0, `::` and
 * `::1`. /proc/net writes them in hex and in the host's byte order, so 127.0.0.1 is `0100007F` or `7F000001`. The first
 * two may also appear as IPv4-mapped IPv6 addresses.
 */
const ranks = [
  /^(0100007F|7F000001|0{16}FFFF00000100007F|0{20}FFFF7F000001)$/,
  /^(0{8}|0{16}FFFF0{12}|0{20}FFFF0{8})$/,
  /^0{32}$/,
  /^0{24}(01000000|00000001)$/,
];
const rememberedMax = 1_000;

export class PortOwners {
  /** The sockets known to be a container's, as `CONTAINER_ID socket:[INODE]`. A search reads all processes. */
  readonly #own = new Set<string>();

  /** Rejects if the kernel's lists cannot be read. */
  async of({ pid, containerId, port }: ProbeRequest): Promise<"container" | "other" | "none"> {
    const all = [...(await listeners(pid, "tcp", port)), ...(await listeners(pid, "tcp6", port).catch(ifGone([])))];
    const best = ranks.find((rank) => all.some(({ address }) => rank.test(address)));
    const sockets = all.flatMap(({ address, inode }) => (best?.test(address) ? `socket:[${inode}]` : []));
    if (sockets.length === 0) return "none";
    if (sockets.some((socket) => this.#own.has(`${containerId} ${socket}`))) return "container";
    for await (const file of openFiles(pid, containerId)) {
      if (!sockets.includes(file)) continue;
      if (this.#own.size >= rememberedMax) this.#own.clear();
      this.#own.add(`${containerId} ${file}`);
      return "container";
    }
    return "other";
  }
}

/** Whether the program on `port` has accepted the connection from `from`. Only then does its socket have an inode. */
export async function isAccepted(pid: number, port: number, from: number): Promise<boolean> {
  for (const list of ["tcp", "tcp6"]) {
    try {
      for await (const socket of socketsIn(pid, list))
        if (socket.port === port && socket.peerPort === from && socket.inode !== "0") return true;
    } catch (error) {
      ifGone(undefined)(error as NodeJS.ErrnoException);
    }
  }
  return false;
}

/** Reads only the start of the list, because the kernel puts the listeners before all connections. */
async function listeners(pid: number, list: string, port: number) {
  const found: { address: string; inode: string }[] = [];
  for await (const socket of socketsIn(pid, list)) {
    // 0A is the state LISTEN.
    if (socket.state !== "0A") break;
    if (socket.port === port) found.push(socket);
  }
  return found;
}

async function* socketsIn(pid: number, list: string) {
  await using file = await open(`/proc/${pid}/net/${list}`);
  for await (const line of file.readLines()) {
    // For example `0: 0100007F:1F90 00000000:0000 0A`, five further columns, and the inode.
    const [, address = "", own = "", peer = "", state, inode = ""] =
      /: (\w+):(\w+) \w+:(\w+) (\w+)(?: +\S+){5} +(\d+)/.exec(line) ?? [];
    if (state !== undefined)
      yield { address, port: Number.parseInt(own, 16), peerPort: Number.parseInt(peer, 16), state, inode };
  }
}

/** Yields what the container's processes have open, beginning with its first process. */
async function* openFiles(first: number, containerId: string): AsyncGenerator<string> {
  for (const pid of new Set([first, ...(await readdir("/proc")).map(Number).filter(Boolean).reverse()])) {
    if (!(await readFile(`/proc/${pid}/cgroup`, "utf8").catch(ifGone(""))).includes(containerId)) continue;
    for (const fd of await readdir(`/proc/${pid}/fd`).catch(ifGone([])))
      yield await readlink(`/proc/${pid}/fd/${fd}`).catch(ifGone(""));
  }
}

function ifGone<T>(value: T): (error: NodeJS.ErrnoException) => T {
  return (error) => {
    if (error.code === "ENOENT" || error.code === "ESRCH") return value;
    throw error;
  };
}
