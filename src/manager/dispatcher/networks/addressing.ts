// Records what only the leader can know about a node's addresses: its public address behind NAT, and whether a node in
// another private network has the same address. Pure.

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
  // A leader in the node's own network sees no NAT, so the address that another leader saw stays.
  const seenAddr = seen && !own.addresses.includes(seen) ? seen : hasMoved && seen ? "" : (known?.seenAddr ?? "");
  const innerAddr = known?.innerAddr ?? freeInnerAddress(view);
  const next = { ...node, addressing: { innerAddr, seenAddr, isAliased: !hasMoved && known?.isAliased === true } };
  // The search costs a walk over all nodes, so a node at rest in a private network skips it.
  const mayHaveTwin = !known || hasMoved || before.status?.state === NodeState.DOWN || isExposed(next);
  const addressing = {
    innerAddr,
    seenAddr,
    isAliased: dataPathAddr.includes(":") || isInnerAddress(dataPathAddr) || (mayHaveTwin && hasTwin(view, next)),
  };
  return deepEqual(addressing, known) ? known : addressing;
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
