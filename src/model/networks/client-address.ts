// Which address a task sees for the clients of its published ports. Without the label, `spec.hasStrictPorts` decides.

import type { Node } from "../../gen/skep/v1/objects.ts";
import type { PortConfig, ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { defineLabel } from "../labels/label.ts";
import { oneOfWords } from "../labels/values.ts";

export const clientAddressLabel = "skep.client-address";

export const clientAddress = defineLabel({
  name: clientAddressLabel,
  grant: "none",
  ...oneOfWords(["keep", "strict", "masquerade"]),
  values: "keep, strict, masquerade or unset",
  default: "strict, if the service's networks allow it",
  help: 'Preserve the client IP address through the routing mesh ("keep"), also never show a client as a local address ("strict"), or show every client as a node ("masquerade")',
});

const modeOf = (spec: ServiceSpec) => clientAddress.of(spec) ?? (spec.hasStrictPorts ? "strict" : "masquerade");

export function keepsClientAddress(spec: ServiceSpec): boolean {
  return modeOf(spec) !== "masquerade";
}

/** The source address of a client that `strict` cannot preserve. RFC 7600 reserves it for such use. */
export const unknownClientAddress = "192.0.0.8";

/** The ports whose clients must never appear to be in a task's subnet. */
export function strictPortsOf(spec: ServiceSpec): readonly PortConfig[] {
  return modeOf(spec) === "strict" ? publicPortsOf(spec) : [];
}

/**
 * The ports that are not bound to the loopback. Those are exempt because their client is often a local reverse proxy,
 * which the task trusts for coming from its own subnet.
 */
export function publicPortsOf(spec: ServiceSpec): readonly PortConfig[] {
  return spec.endpoint?.ports.filter(({ hostIp }) => !isLoopbackOnly(hostIp)) ?? [];
}

/** Whether `own` is published at every address of `port`, with the same protocol. */
export function isAsOpen(own: PortConfig, port: PortConfig): boolean {
  if (own.protocol !== port.protocol) return false;
  const isOnAllAddresses = !own.hostIp || own.hostIp === "0.0.0.0";
  return isOnAllAddresses || own.hostIp === port.hostIp;
}

export function isLoopbackOnly(hostIp = ""): boolean {
  return hostIp.startsWith("127.") || hostIp === "::1";
}

/** Whether the node's host is the gateway of the network. It may be while the node has not said. @compat 0.10 */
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
  // Networks with IPv6 come first, and internal ones last.
  const rank = ({ internal, subnet6 }: RouteCandidate): number => {
    if (internal) return 2;
    return subnet6 ? 0 : 1;
  };
  return rank(a) - rank(b) || (a.name < b.name ? -1 : 1);
}
