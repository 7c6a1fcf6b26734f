// The label that lets a task see the real address of its clients in the routing mesh.

import { rpcError } from "../base/index.js";
import type { Node } from "../gen/skep/v1/objects.js";
import type { ServiceSpec } from "../gen/skep/v1/specs.js";

export const clientAddressLabel = "skep.client-address";

/** An earlier release stored any text in the label. Such a text counts as no label. */
export function keepsClientAddress(spec: ServiceSpec): boolean {
  return spec.annotations?.labels[clientAddressLabel] === "keep";
}

export function validateClientAddress(spec: ServiceSpec): void {
  const text = spec.annotations?.labels[clientAddressLabel];
  if (text === undefined || keepsClientAddress(spec)) return;
  const wrong = JSON.stringify(text.slice(0, 64));
  throw rpcError("InvalidArgument", `the label ${clientAddressLabel} must be keep or absent, not ${wrong}`);
}

/** Whether the node's host is the gateway of the network. An earlier release reports nothing, and has only such bridges. */
export function hasLegacyBridge(node: Node, networkId: string): boolean {
  return node.description?.overlay?.legacyBridges?.networkIds.includes(networkId) ?? true;
}

export interface RouteCandidate {
  readonly name: string;
  readonly internal: boolean;
  readonly subnet6?: string | undefined;
}

/**
 * Sorts a container's networks as the engine does. The first network gets the default route, unless it is internal.
 */
export function byDefaultRoute(a: RouteCandidate, b: RouteCandidate): number {
  const rank = ({ internal, subnet6 }: RouteCandidate): number => (internal ? 2 : subnet6 ? 0 : 1);
  return rank(a) - rank(b) || (a.name < b.name ? -1 : 1);
}
