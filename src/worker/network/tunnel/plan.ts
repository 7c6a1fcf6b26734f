// Decides for each peer node whether its traffic goes through the WireGuard tunnel, and whether its unencrypted packets
// are accepted. The input is the state of each path (pair.ts). Pure.

import { isInnerAddress, tunnelMtuOf } from "../../../model/index.ts";
import { isTunnelled, mayBePrivate, type SavedPair } from "./pair.ts";
import { hostOfEndpoint, type Peer } from "./peers.ts";
import type { TunnelPeer } from "./tables.ts";
import { type PathPlan, plainPaths } from "./wanted.ts";
import type { Watch } from "./watch.ts";

/** This node's path to one peer. */
export interface Link {
  readonly peer: Peer;
  readonly pair: SavedPair;
  /** Undefined: the peer is not in the tunnel. */
  readonly watch: Watch | undefined;
  /** The address with port at which the tunnel tries the peer first. */
  readonly endpoint: string | undefined;
}

/**
 * `destinations` maps each peer's host to the address that gets its VXLAN frames: the host itself, or its *inner
 * address*, which exists only inside the tunnel. The unencrypted frames of a `sealed` host are dropped. A `blocked`
 * host needs the tunnel and cannot have it, so it exchanges no frames at all.
 */
export function planOf(own: Peer, links: readonly Link[], nowMs: number): PathPlan {
  const peers = new Map<string, TunnelPeer>();
  const destinations = new Map<string, string>();
  const sealed = new Set<string>();
  const blocked = new Set<string>();
  for (const { peer, pair, watch, endpoint } of links) {
    const { host, key = "", facts } = peer;
    if (watch) peers.set(key, { allowed: allowedOf(peer), endpoint, mtu: pair.mtu });
    if (!isTunnelled(pair)) {
      // A node that is known only by its inner address cannot be reached outside the tunnel.
      if (!isInnerAddress(host) && !isInnerAddress(own.host)) destinations.set(host, host);
    } else if (watch && facts) {
      destinations.set(host, facts.innerAddr);
      // Until `sealAtMs`, a peer that sent unencrypted frames has time to switch to the tunnel too.
      if (nowMs >= watch.sealAtMs && !isNeighbour(own, peer, pair)) sealed.add(host);
    } else blocked.add(host);
  }
  const mtus = [own, ...links.map(({ peer }) => peer)].flatMap(({ facts }) => facts?.mtu || []);
  const inner = own.facts?.innerAddr ?? "";
  const tunnel = { mtu: tunnelMtuOf(mtus), inner, isAliased: isInnerAddress(own.host), sealed, peers };
  const tunnelled = links.flatMap(({ pair }) => (isTunnelled(pair) ? [tunnel.mtu, pair.mtu ?? tunnel.mtu] : []));
  return {
    tunnel: peers.size > 0 ? tunnel : undefined,
    destinations: own.facts || tunnelled.length > 0 ? destinations : undefined,
    blocked,
    mtu: links.length > 0 ? [...mtus, ...tunnelled].reduce((a, b) => Math.min(a, b), plainPaths.mtu) : plainPaths.mtu,
  };
}

/** WireGuard's allowed IPs for the peer, such as `10.0.0.2/32,240.0.0.2/32`. */
function allowedOf({ host, facts }: Peer): string {
  const addresses = new Set([host, facts?.innerAddr ?? host]);
  return Array.from(addresses, (address) => `${address}/32`)
    .sort()
    .join(",");
}

/**
 * Whether the tunnel reaches the peer at its private address, which proves that no stranger has that address here.
 * Each end decides for itself, so such a peer may regard the pair as private, and send unencrypted frames.
 */
function isNeighbour(own: Peer, peer: Peer, { worked: [latest = ""] }: SavedPair): boolean {
  return mayBePrivate(own, peer) && hostOfEndpoint(latest) === peer.host;
}

export function isSamePlan(a: PathPlan, b: PathPlan): boolean {
  const textOf = (plan: PathPlan): string =>
    JSON.stringify(plan, (_, value: unknown) => (value instanceof Map || value instanceof Set ? [...value] : value));
  return a === b || textOf(a) === textOf(b);
}
