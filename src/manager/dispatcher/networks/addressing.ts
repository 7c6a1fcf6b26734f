// Records what only the leader can know about a node's addresses: its public address behind NAT, and whether a node in
// another private network has the same address. Pure.
//
// For example, h1 and h2 are behind two home routers, and both have the address 192.168.1.10:
//
// 1. Each gets an *inner address*, which is unique and used inside the tunnel.
// 2. Their sessions come from their routers' public addresses, which are stored as `seenAddr`.
// 3. h2 connects second, and finds that h1 is its *twin*. So h2 becomes *aliased*: peers know it by its inner address.

import { ipv4Text } from "../../../base/index.ts";
import { type Node, type NodeAddressing, NodeState } from "../../../gen/skep/v1/objects.ts";
import { deepEqual, innerAddresses, isExposed, isInnerAddress, overlayHostOf } from "../../../model/index.ts";
import type { View } from "../../../store/index.ts";

/**
 * `before`: the stored row. `node`: the row with the new report. `seen`: the address from which its session came, if
 * the report opens one. Returns the same object when nothing changes.
 */
export function addressingOf(view: View, before: Node, node: Node, seen?: string): NodeAddressing | undefined {
  const { own, dataPathAddr = "" } = node.description?.overlay ?? {};
  const known = before.addressing;
  if (!own) return known;
  const hasMoved = dataPathAddr !== before.description?.overlay?.dataPathAddr;
  const seenAddr = seenAddrOf(seen, own.addresses, hasMoved, known);
  const innerAddr = known?.innerAddr ?? freeInnerAddress(view);
  const next = { ...node, addressing: { innerAddr, seenAddr, isAliased: !hasMoved && known?.isAliased === true } };
  // The search walks all nodes. So a node skips it unless it is new, has moved, was Down, or may have peers outside its
  // private network.
  const mayHaveTwin = !known || hasMoved || before.status?.state === NodeState.DOWN || isExposed(next);
  // A node is also aliased if its address is IPv6, or lies in the range that is reserved for inner addresses.
  const lacksOwnIpv4 = dataPathAddr.includes(":") || isInnerAddress(dataPathAddr);
  const isAliased = lacksOwnIpv4 || (mayHaveTwin && hasTwin(view, next));
  const addressing = { innerAddr, seenAddr, isAliased };
  return deepEqual(addressing, known) ? known : addressing;
}

/** The node's address behind NAT, or "". A leader in the node's own network sees no NAT, so what another saw stays. */
function seenAddrOf(
  seen: string | undefined,
  own: readonly string[],
  hasMoved: boolean,
  known?: NodeAddressing,
): string {
  if (seen && !own.includes(seen)) return seen;
  if (seen && hasMoved) return "";
  return known?.seenAddr ?? "";
}

/**
 * Whether a node in another network has the same address, as in two homes. A host that joined again is in the same
 * network as its former node. A node that is down yields its address, but an aliased node does not take it back.
 */
function hasTwin(view: View, node: Node): boolean {
  const address = node.description?.overlay?.dataPathAddr;
  const originOf = ({ addressing, status }: Node): string | undefined => addressing?.seenAddr || status?.addr;
  for (const other of view.table("node").all()) {
    if (other.id === node.id || overlayHostOf(other) !== address || originOf(other) === originOf(node)) continue;
    if (node.addressing?.isAliased || other.status?.state !== NodeState.DOWN) return true;
  }
  return false;
}

function freeInnerAddress(view: View): string {
  const taken = new Set(Array.from(view.table("node").all(), ({ addressing }) => addressing?.innerAddr));
  let address = innerAddresses.first + 1;
  while (taken.has(ipv4Text(address))) address += 1;
  return ipv4Text(address);
}
