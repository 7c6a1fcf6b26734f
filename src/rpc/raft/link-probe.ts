// A plain TCP connect that tells a dead process from a living one. So followers need not wait for a timeout when their
// leader dies.

import net from "node:net";
import type { Clock } from "../../base/index.ts";
import { hostAndPort } from "../connection/address.ts";
import { type ManagerTarget, reachableAt } from "../connection/credentials.ts";

export type LinkProbe = "gone" | "alive" | "unknown";

/** If a dying process's port still accepted the connection, it is reset within this time. */
const aliveMs = 3;
/** The bound for name lookup and connect. Without a result by then, nothing is known. */
const probeMs = 300;

/** Connects to a peer. Refused or reset: it is gone. Still open after 3 ms: it lives. Anything else says nothing. */
export function probePeer({ addr, credentials }: ManagerTarget, clock: Clock, limitMs = probeMs): Promise<LinkProbe> {
  return new Promise((resolve) => {
    const socket = net.connect({ ...hostAndPort(reachableAt(addr, credentials)), noDelay: true });
    const settle = (outcome: LinkProbe): void => {
      timeout.cancel();
      socket.destroy();
      resolve(outcome);
    };
    // After a stall, timers run before sockets are read. So both timers let a response that has arrived go first.
    const timeout = clock.after(limitMs, () => setImmediate(() => socket.connecting && settle("unknown")));
    socket.once("connect", () => {
      clock.after(aliveMs, () => setImmediate(() => settle("alive")));
    });
    socket.once("end", () => settle("unknown"));
    socket.on("error", ({ code }: NodeJS.ErrnoException) =>
      settle(code === "ECONNREFUSED" || code === "ECONNRESET" ? "gone" : "unknown"),
    );
    // Without a reader neither an end nor a reset is noticed.
    socket.resume();
  });
}
