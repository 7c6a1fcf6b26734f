// Ends the connections that the proxy has closed and a silent task keeps open, such as a WebSocket whose client has
// left. From version 2.8 on, HAProxy ignores `timeout server-fin` during an HTTP request. Such a connection would keep
// its process, and count towards the connection limit, for up to a day.

import type { Clock } from "../../base/index.ts";
import { type Batch, optional } from "../network/batch.ts";
import { balancerAddress, proxyUser } from "../network/uplink.ts";
import { halfClosedMs } from "./limits.ts";

/** Bounds the arguments of one call. The other connections wait for the next sweep. */
const closesMax = 200;
const selector = ["state", "fin-wait-2", "dst", balancerAddress];

export class HalfClosed {
  readonly #call: (batch: Batch) => Promise<string | undefined>;
  readonly #clock: Clock;
  /** The inodes of the sockets that were half-closed at the last sweep. */
  #seen: ReadonlySet<string> = new Set();
  #sweptAtMs: number;

  constructor(call: (batch: Batch) => Promise<string | undefined>, clock: Clock) {
    this.#call = call;
    this.#clock = clock;
    this.#sweptAtMs = clock.monotonic();
  }

  /** Call it often. */
  async sweep(): Promise<void> {
    if (this.#clock.monotonic() - this.#sweptAtMs < halfClosedMs) return;
    this.#sweptAtMs = this.#clock.monotonic();
    const sockets = parseSockets((await this.#call(optional({ command: ["ss", "-HOtnie", ...selector] }))) ?? "");
    const stale = sockets.filter(({ inode, isIdle }) => isIdle && this.#seen.has(inode)).slice(0, closesMax);
    this.#seen = new Set(sockets.map(({ inode }) => inode));
    if (stale.length === 0) return;
    const filter = stale.map(({ from, to }) => `( sport = :${from} and dport = :${to} )`).join(" or ");
    await this.#call(optional({ command: ["ss", "-KHtn", ...selector, `and ( ${filter} )`] }));
  }
}

/** Returns the proxy's sockets in the output of `ss`. */
function parseSockets(listing: string) {
  return listing.split("\n").flatMap((line) => {
    // For example `0 0 LOCAL_IP:41234 PEER_IP:61000 … uid:99 ino:5678`. The first column counts the unread bytes.
    const [, unread, from, to, uid, inode] = /^(\d+) +\d+ +\S+:(\d+) +\S+:(\d+) .*uid:(\d+) ino:(\d+)/.exec(line) ?? [];
    if (inode === undefined || Number(uid) !== proxyUser) return [];
    return { inode, from, to, isIdle: unread === "0" && Number(/ lastrcv:(\d+)/.exec(line)?.[1]) >= halfClosedMs };
  });
}
