// Deletes the UDP flows that a change made stale. Without the program conntrack, the flows stay while their clients send.

import { networkInterfaces } from "node:os";
import { type Batch, inBalancer } from "../batch.js";
import { without } from "../collections.js";
import { type Flow, losesUdpBackend, parseFlows, staleInBalancer, staleOnHost } from "../flows.js";
import type { Change } from "../kernel.js";
import { execute } from "./programs.js";

export async function endStaleFlows(changes: readonly Change[]): Promise<void> {
  // A new uplink comes with a new balancer, which has no flows.
  const isNew = changes.some(({ kind }) => kind === "add uplink");
  for (const change of changes) {
    if (change.kind === "guard") await endOnHost(new Set(), change.ports);
    if (change.kind === "publish") await endOnHost(change.from, change.to);
    if (change.kind !== "balance" || isNew) continue;
    if (!change.from || losesUdpBackend(change.from.fronts, change.to.fronts)) {
      await endFlows((flows) => staleInBalancer(flows, change.to.fronts), inBalancer);
    }
  }
}

async function endOnHost(from: ReadonlySet<string>, to: ReadonlySet<string>): Promise<void> {
  if (![...without(from, to), ...without(to, from)].some((port) => port.startsWith("udp/"))) return;
  const own = new Set(Object.values(networkInterfaces()).flatMap((all = []) => all.map(({ address }) => address)));
  await endFlows((flows) => staleOnHost(flows, to, own));
}

async function endFlows(
  stale: (flows: readonly Flow[]) => readonly string[],
  place = (batch: Batch) => batch,
): Promise<void> {
  const { stdout } = await execute(place({ command: ["conntrack", "-L", "-p", "udp"] }));
  for (const filter of stale(parseFlows(stdout))) {
    await execute(place({ command: ["conntrack", "-D", "-p", "udp", ...filter.split(" ")] }));
  }
}
