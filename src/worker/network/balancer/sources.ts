// The source addresses that the balancer uses in place of its own.
//
// Programs trust a peer by its fixed address, so a task's connections to other services come from that address. This
// works only for a target on the same node, because each node's balancer receives the packets for a virtual address.

import type { NetworkEndpoint } from "../../../gen/skep/v1/dispatcher.ts";
import type { KnownNetwork } from "../rows.ts";

/**
 * - `strict`: the ports of tasks to which no outside client is masqueraded.
 * - `fixed`: the address of a local task, and the fixed address of its service.
 * - `neighbours`: the local endpoints in the networks of those tasks.
 */
export const sourceSetNames = ["strict", "fixed", "neighbours"] as const;
type SetName = (typeof sourceSetNames)[number];

/** An element is written as nft takes it, such as `10.0.1.7 : 10.0.1.2` in `fixed`. An empty set is absent. */
export type SourceSets = { readonly [Name in SetName]?: ReadonlySet<string> };

export const fixedSetTypes = ["map fixed { type ipv4_addr : ipv4_addr; }", "set neighbours { type ipv4_addr; }"];

/**
 * Gives a task's balanced connection to a local endpoint the fixed address of the task's service as its source. A
 * connection from outside has a mark, so it is left alone even if its client has the address of a task.
 */
export const fixedSourceRule = "ct status dnat ct mark 0 ip daddr @neighbours snat to ip saddr map @fixed";

export function sourceSets(elementsOf: (name: SetName) => Iterable<string>): SourceSets {
  const sets = sourceSetNames.map((name) => [name, new Set(elementsOf(name))] as const);
  return Object.fromEntries(sets.filter(([, { size }]) => size > 0));
}

/** `own`: the network's endpoints on this node. */
export function fixedSources(network: KnownNetwork, own: readonly NetworkEndpoint[]): SourceSets {
  const vips = new Map([...network.services()].filter(({ isFixed }) => isFixed).map(({ id, vip }) => [id, vip]));
  const fixed = own.flatMap(({ ip, serviceId }) => (vips.has(serviceId) ? `${ip} : ${vips.get(serviceId)}` : []));
  return fixed.length === 0 ? {} : { fixed: new Set(fixed), neighbours: new Set(own.map(({ ip }) => ip)) };
}

/** Of two entries with one key, the later wins. */
export function mergeSources(all: readonly SourceSets[]): SourceSets {
  return sourceSets((name) => {
    const elements = all.flatMap((each) => [...(each[name] ?? [])]);
    return new Map(elements.map((element) => [element.split(" : ")[0], element])).values();
  });
}
