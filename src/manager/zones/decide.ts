// Chooses a node's zone from its latency to the reference nodes. Pure.

import { millis } from "../../base/index.ts";
import type { Latency } from "../../gen/skep/v1/dispatcher.ts";
import type { Node } from "../../gen/skep/v1/objects.ts";
import { nearMs } from "../../model/index.ts";

/**
 * The round-trip time above which a node gets another zone. The gap to `nearMs` keeps a node at the boundary from
 * changing back and forth.
 */
const farMs = 10;
/** @limit Networks: measured zones; further distant nodes share the last one */
const zonesMax = 16;

/**
 * Returns the index of the node's zone. `latencies`: by zone, with undefined for a reference that could not be
 * measured. A reference has no entry for its own zone. `used`: the zones that have nodes, including nodes that are down.
 */
export function chooseZone(
  current: number,
  latencies: ReadonlyMap<number, Latency | undefined>,
  used: ReadonlySet<number>,
): number {
  if (isNear(latencies.get(current))) return current;
  const others = [...latencies].filter(([zone]) => zone !== current).sort(([a], [b]) => a - b);
  const near = others.find(([, latency]) => isNear(latency));
  if (near) return near[0];
  if (!isFar(latencies.get(current))) return current;
  // ZN1: the node joins any zone that is not known to be far. It is measured again there. Moving only to later zones
  // keeps an intermittent measurement from sending it back.
  const possible = others.find(([zone, latency]) => zone > current && !isFar(latency));
  if (possible) return possible[0];
  // The node is far from its own zone and from all later ones, so it founds a zone with the first unused index.
  let free = 1;
  while (used.has(free) && free < zonesMax - 1) free += 1;
  return free;
}

export function isNear(latency: Latency | undefined): boolean {
  return latency !== undefined && latency.atMostMs <= nearMs;
}

function isFar(latency: Latency | undefined): boolean {
  return latency !== undefined && latency.atLeastMs > farMs;
}

/**
 * Returns the reference of each zone: the leader, or else the oldest node. Every node has a connection to the leader,
 * so it can measure that latency without an overlay network.
 */
export function referencesOf(nodes: readonly Node[], leaderId: string): ReadonlyMap<number, Node> {
  const rank = ({ id, meta }: Node): number => (id === leaderId ? -1 : millis(meta?.createdAt));
  const references = new Map<number, Node>();
  for (const node of nodes) {
    const known = references.get(zoneIndexOf(node));
    if (!known || rank(node) < rank(known)) references.set(zoneIndexOf(node), node);
  }
  return references;
}

export function zoneIndexOf({ zoneIndex = 0 }: Node): number {
  return zoneIndex;
}
