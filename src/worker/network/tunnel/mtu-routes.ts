// The routes that give single peers a lower MTU than the tunnel's device. The device keeps its MTU, because the kernel
// would otherwise refuse the MTU of an encrypted network's port. Pure.

import { type Batch, lines, optional } from "../batch.ts";
import { without } from "../collections.ts";
import { type Tunnel, tunnelName } from "./tables.ts";

/**
 * The number of the routing table, and the priority of the rule that selects it. That rule must come before the one
 * that routes all packets from this node's inner tunnel address.
 */
const table = 4_789;
const rule = `oif ${tunnelName} lookup ${table}`;

export const listMtuRoutes = optional({ command: ["ip", "-4", "route", "show", "table", String(table)] });
export const removeMtuRule = `rule del pref ${table} ${rule}`;

/** `routing`: the output of `ip rule show`. */
export function hasMtuRule(routing: string): boolean {
  return routing.includes(rule);
}

export function setMtuRoutes(from: Tunnel | undefined, to: Tunnel): readonly Batch[] {
  const wanted = mtusOf(to);
  const route = (address: string): string => `${address} dev ${tunnelName} table ${table}`;
  const removed = without(mtusOf(from).keys(), wanted).map((address) => `route del ${route(address)}`);
  const added = Array.from(wanted, ([address, mtu]) => `route replace ${route(address)} mtu ${mtu}`);
  // The kernel refuses a rule that already exists.
  const rules = added.length > 0 ? [`rule add pref ${table} ${rule}`] : [];
  return [...lines("ip", [...removed, ...rules]).map(optional), ...lines("ip", added)];
}

function mtusOf(tunnel: Tunnel | undefined): ReadonlyMap<string, number> {
  const peers = [...(tunnel?.peers.values() ?? [])];
  return new Map(peers.flatMap(({ allowed, mtu }) => (mtu ? allowed.split(",").map((each) => [each, mtu]) : [])));
}

/** Reads the output of `listMtuRoutes`. The result gives the MTU that all `allowed` addresses of a peer have. */
export function mtusIn(listing: string): (allowed: string) => number | undefined {
  const routes = listing.matchAll(/^(\S+) .*\bmtu (\d+)/gm);
  const mtus = new Map(Array.from(routes, ([, address, mtu]) => [`${address}/32`, Number(mtu)]));
  return (allowed) => {
    const [first, ...others] = allowed.split(",").map((address) => mtus.get(address));
    return others.every((mtu) => mtu === first) ? first : undefined;
  };
}
