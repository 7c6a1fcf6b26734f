// The warnings that a node reports about its overlay networks.

import {
  type Node,
  NodeState,
  type OverlayAbility,
  type OverlayWarnings,
  type WarningCause,
} from "../../gen/skep/v1/objects.ts";
import { overlayHostOf } from "./addressing.ts";

/** The last report of a node that is down no longer counts. */
export function networkWarnings({ description, status }: Node): readonly string[] {
  return (status?.state !== NodeState.DOWN && description?.overlay?.warnings?.texts) || [];
}

export type NetworkFault = WarningCause & { readonly text: string };

/** The node's warnings with their causes. */
export function networkFaults({ description, status }: Node): readonly NetworkFault[] {
  return status?.state === NodeState.DOWN ? [] : networkFaultsIn(description?.overlay?.warnings);
}

export function networkFaultsIn(warnings: OverlayWarnings | undefined): readonly NetworkFault[] {
  return warnings?.texts.map((text, at) => ({ ...warnings.causes[at], text })) ?? [];
}

export const notProbedText = "that was not tried yet";
export const noKernelText = "its engine is no Docker Engine";

/** Why a node lacks overlay networks although it should have them. The embedded engine has none by design. */
export function overlayFault({ description }: Node): string | undefined {
  const missing = description?.overlay?.missing ?? "";
  return ["", notProbedText, noKernelText].includes(missing) ? undefined : missing;
}

/** `port`: such as `5000/tcp`. */
export function portConflictWarning(port: string, address: string): string {
  return `published port ${port} on ${address} is held by another program, which keeps its clients`;
}

/** `node`: the name of a peer behind the tunnel, whose address may mean nothing to the reader. */
export function lostPathWarning(address: string, udpPort: number, node?: string): string {
  const where = node === undefined ? "in both directions" : `between this node and ${node}`;
  return `all packets to ${address} are lost: check that UDP port ${udpPort} is open ${where}`;
}

/** The peers in the node's `lostPathWarning`s, as `overlayHostOf` names them. */
export function lostPeersOf(node: Node): readonly string[] {
  return networkFaults(node).flatMap(({ lostPeer }) => lostPeer ?? []);
}

/** A node's warning that its proxy does not reach some tasks begins with this text. */
export const lostSitesText = "the proxy's connections to the tasks of ";

/** Whether either node reports that its packets to the other are lost. */
export function hasLostPath(a: Node, b: Node): boolean {
  const lacks = (from: Node, to: Node) => lostPeersOf(from).includes(overlayHostOf(to));
  return lacks(a, b) || lacks(b, a);
}

/** The address that the node has in the swarm, if its host does not have it. */
export function lostAddressOf(node: Node): string | undefined {
  return lostAddressIn(node.description?.overlay);
}

/**
 * Returns the node's data path address if none of the host's interfaces has it any more. The sign of that is an MTU of
 * 0, because a node reports the MTU of that interface.
 */
export function lostAddressIn(ability: OverlayAbility | undefined): string | undefined {
  return ability?.missing && ability.mtu === 0 ? ability.dataPathAddr || undefined : undefined;
}
