// Deletes the UDP flows that a change made stale. Without the program conntrack, the flows stay while their clients send.

import { networkInterfaces } from "node:os";
import { balancerTable, udpSeen } from "../balancer/rules.ts";
import type { Frontends } from "../balancer/tables.ts";
import { type Batch, inBalancer, nft } from "../batch.ts";
import { without } from "../collections.ts";
import { type Flow, losingAddresses, parseFlows, staleInBalancer, staleOnHost } from "../flows.ts";
import { changesUdp, staleHostPortFlows } from "../host-ports/flows.ts";
import type { HostPorts } from "../host-ports/tables.ts";
import type { Change, Tables } from "../kernel.ts";
import { elementsText } from "../nft.ts";
import { execute } from "./programs.ts";

/** The nft set in which the kernel notes each address of the load balancer that has carried a UDP flow. */
const seenSet = `ip ${balancerTable} ${udpSeen.name}`;

/**
 * `made` resolves when the kernel has the changes. A flow is *stale* if its conntrack entry still sends it to a task or
 * a port that is gone.
 */
export async function endStaleFlows(changes: readonly Change[], made: Promise<unknown>): Promise<void> {
  // A new uplink comes with a new balancer, which has no flows.
  const isNew = changes.some(({ kind }) => kind === "add uplink");
  const balance = isNew ? undefined : changes.find((change) => change.kind === "balance");
  if (balance) await endInBalancer(balance.from?.frontends, balance.to.frontends, made);
  await made;
  for (const change of changes) {
    if (change.kind === "set firewall") await endOnHost(new Set(), change.ports);
    if (change.kind === "publish") await endOnHost(change.from, change.to);
    if (change.kind === "host ports") await endOfHostPorts(change.from, change.to);
  }
}

/** Compares all flows with the kernel's tables, because an earlier daemon may have died in the middle of a change. */
export async function endLeftoverFlows({ balancer: { rules }, firewall, hostPorts }: Tables): Promise<void> {
  if (rules) await endInBalancer(undefined, rules.frontends, Promise.resolve());
  if (firewall) await endOnHost(new Set(), firewall.ports);
  await endOfHostPorts(undefined, hostPorts);
}

/** Lists the flows only when it must, because the kernel then walks all connections of the host. */
async function endInBalancer(from: Frontends | undefined, to: Frontends, made: Promise<unknown>): Promise<void> {
  // Without `from`, all rules are new. Otherwise only an address that loses a task can have stale flows.
  if (from && !(await mayHaveFlows(losingAddresses(from, to), made))) return;
  await made;
  const flows = await endFlows((all) => staleInBalancer(all, to), inBalancer);
  if (from || flows.length === 0) return;
  // New rules have not seen the flows that began before them.
  const seen = [...new Set(flows.map(({ ip }) => ip))].slice(0, udpSeen.size);
  await execute(inBalancer(nft(elementsText("add", seenSet, seen))));
}

async function mayHaveFlows(addresses: readonly string[], made: Promise<unknown>): Promise<boolean> {
  if (addresses.length === 0) return false;
  const { code, stdout } = await execute(inBalancer(nft(`list set ${seenSet}\n`)), made);
  if (code !== 0) return true;
  const seen = new Set(stdout.match(/\d+\.\d+\.\d+\.\d+/g));
  // A full set may have missed an address.
  return seen.size >= udpSeen.size || addresses.some((ip) => seen.has(ip));
}

async function endOnHost(from: ReadonlySet<string>, to: ReadonlySet<string>): Promise<void> {
  if (![...without(from, to), ...without(to, from)].some((port) => port.startsWith("udp/"))) return;
  await endFlows((flows) => staleOnHost(flows, to, ownAddresses()));
}

async function endOfHostPorts(from: HostPorts | undefined, to: HostPorts | undefined): Promise<void> {
  if (changesUdp(from, to)) await endFlows((flows) => staleHostPortFlows(flows, to, ownAddresses()));
}

function ownAddresses(): ReadonlySet<string> {
  return new Set(Object.values(networkInterfaces()).flatMap((all = []) => all.map(({ address }) => address)));
}

/** Returns all flows that it found. */
async function endFlows(
  stale: (flows: readonly Flow[]) => readonly string[],
  place = (batch: Batch) => batch,
): Promise<readonly Flow[]> {
  const { stdout } = await execute(place({ command: ["conntrack", "-L", "-p", "udp"] }));
  const flows = parseFlows(stdout);
  for (const filter of stale(flows)) {
    await execute(place({ command: ["conntrack", "-D", "-p", "udp", ...filter.split(" ")] }));
  }
  return flows;
}
