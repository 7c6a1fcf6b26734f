// The label that lets a task see the real address of its clients in the routing mesh.

import type { Node } from "../../gen/skep/v1/objects.js";
import type { ServiceSpec } from "../../gen/skep/v1/specs.js";
import { defineLabel } from "../labels/label.js";
import { oneOfWords } from "../labels/values.js";

export const clientAddressLabel = "skep.client-address";

export const clientAddress = defineLabel({
  name: clientAddressLabel,
  grant: "none",
  ...oneOfWords(["keep"]),
  values: "keep or unset",
  default: "tasks see the address of a node",
  help: 'Preserve the client IP address through the routing mesh ("keep")',
});

export function keepsClientAddress(spec: ServiceSpec): boolean {
  return clientAddress.of(spec) !== undefined;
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
