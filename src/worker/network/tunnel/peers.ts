// Lists the other nodes as WireGuard peers, and ranks the addresses at which the tunnel tries each one. Pure.
//
// For example, this node has 10.0.0.5, and a peer has 10.0.0.7 and the public address 203.0.113.7:
//
// 1. `candidatesOf` returns 10.0.0.7 first, because both nodes have an address in that private range.
// 2. That address may belong to another network, so 203.0.113.7 comes next.
// 3. If the session ends up there, `betterThan` returns 10.0.0.7, which scout.ts then tests from time to time.

import { isAddress, isIpv6, joinAddress, splitHostPort } from "../../../base/index.ts";
import { EndpointState, type PeerFacts } from "../../../gen/skep/v1/dispatcher.ts";
import { isEncrypted, isInnerAddress, isPrivateAddress, parseIpv4, privateRangeOf } from "../../../model/index.ts";
import type { KnownNetwork } from "../rows.ts";

/** Mesh VPNs such as Tailscale use this range. The tunnel runs inside such a VPN only if the user chose its address. */
const vpnRange = "100.64.0.0/10";

export interface Peer {
  /** As in the rows of its endpoints. */
  readonly host: string;
  /** Undefined: it cannot encrypt. */
  readonly key: string | undefined;
  /** Undefined: the node's stored row does not have them yet. */
  readonly facts: PeerFacts | undefined;
  readonly isUp: boolean;
  readonly hasEncryptedNetwork: boolean;
}

/** All nodes in these networks by their host, also this node. */
export function peersOf(networks: Iterable<KnownNetwork>): ReadonlyMap<string, Peer> {
  const rows = [...networks].flatMap(({ head, index }) => Array.from(index.nodes, (row) => ({ row, head })));
  const peers = new Map<string, Peer & { readonly state: EndpointState }>();
  // A host that joined again also has the rows of its former node. That node is lost or ended, so the new node wins.
  for (const { row, head } of rows.sort((a, b) => a.row.state - b.row.state)) {
    const { host, state, peer, wireguardKey = "" } = row;
    const known = peers.get(host);
    if (parseIpv4(host) === undefined) continue;
    const isOwnRow = !known || known.state === state;
    peers.set(host, {
      host,
      state: known?.state ?? state,
      key: known?.key ?? (isOwnRow && isKey(wireguardKey) ? wireguardKey : undefined),
      facts: known ? known.facts : peer,
      isUp: known?.isUp ?? state === EndpointState.SERVING,
      hasEncryptedNetwork: known?.hasEncryptedNetwork || isEncrypted(head),
    });
  }
  return peers;
}

/** Whether the text is 32 bytes in base64. */
export function isKey(text: string): boolean {
  return /^[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]=$/.test(text);
}

/**
 * The addresses with port at which the tunnel tries the peer, the best first. A wrong address does no harm, because
 * only the peer has its key. `worked`: the addresses with port that have worked, the latest first.
 */
export function candidatesOf(own: Peer, peer: Peer, port: number, worked: readonly string[]): readonly string[] {
  const mine = own.facts?.ownAddrs ?? [own.host];
  const ranges = new Set(mine.map(privateRangeOf).filter((range) => range !== undefined && range !== vpnRange));
  const { ownAddrs = [], outsideAddrs = [] } = peer.facts ?? {};
  const near = [peer.host, ...ownAddrs].filter((address) => ranges.has(privateRangeOf(address)));
  const isOnVpn = (address: string): boolean => privateRangeOf(address) === vpnRange;
  const inVpn = mine.some(isOnVpn) && [own.host, peer.host].some(isOnVpn) ? ownAddrs.filter(isOnVpn) : [];
  const far = [...outsideAddrs, ...ownAddrs.filter((address) => !isPrivateAddress(address)), peer.host];
  // A node reports its own addresses, and this node writes them into commands.
  const isUsable = (address: string): boolean =>
    isAddress(address) &&
    !/%/.test(address) &&
    !isInnerAddress(address) &&
    !mine.includes(address) &&
    mine.some((each) => isIpv6(each) === isIpv6(address));
  // A private address may belong to another network, so only one of them is tried before the advertised address.
  const best = [near, far].flatMap((addresses) => addresses.find(isUsable) ?? []);
  const listed = [...inVpn, ...best, ...near, ...far].filter(isUsable).map((address) => joinAddress(address, port));
  const isNear = (endpoint: string): boolean => near.includes(hostOfEndpoint(endpoint));
  return [...new Set([...worked.filter(isNear), ...worked, ...listed])];
}

/**
 * The peer's addresses with port that are worth leaving `endpoint` for: a new pair would try them first, and they are of
 * a better kind. Both ends agree on the kinds, so they cannot pull a session back and forth.
 */
export function betterThan(endpoint: string, own: Peer, peer: Peer, port: number): readonly string[] {
  const current = hostOfEndpoint(endpoint);
  // The last candidate may be a private address in a range that this node has no part in.
  const ranges = (own.facts?.ownAddrs ?? [own.host]).map(privateRangeOf);
  const isInReach = (host: string): boolean => !isPrivateAddress(host) || ranges.includes(privateRangeOf(host));
  const listed = candidatesOf(own, peer, port, []).filter((each) => isInReach(hostOfEndpoint(each)));
  const at = listed.findIndex((each) => hostOfEndpoint(each) === current);
  return (at < 0 ? listed : listed.slice(0, at)).filter((each) => rankOf(hostOfEndpoint(each)) < rankOf(current));
}

/** The best first: the VPN that the user chose, a private network, the internet over IPv4, and IPv6. */
function rankOf(address: string): number {
  if (privateRangeOf(address) === vpnRange) return 0;
  if (isPrivateAddress(address)) return 1;
  return isIpv6(address) ? 3 : 2;
}

export function hostOfEndpoint(endpoint: string): string {
  return splitHostPort(endpoint, 0)?.host ?? "";
}
