// The nodes' part in overlay networks: their addresses, and whether they can take part.

import { parseIpv4 } from "../../base/index.ts";
import type { Network, Node } from "../../gen/skep/v1/objects.ts";
import type { NetworkSpec } from "../../gen/skep/v1/specs.ts";
import { isExposed } from "./addressing.ts";
import { isInSubnet, type Subnet } from "./subnet.ts";

/** Bytes that VXLAN adds before a packet, including the IP header. */
const overheadIpv4 = 50;
const overheadIpv6 = 70;
/** Bytes that WireGuard adds over IPv4. */
const wireguardBytes = 60;
const wireguardBytesIpv6 = 80;
/** With this MTU, the tunnel's packets fit through PPPoE and the networks of all common clouds. */
const tunnelMtuMax = 1_390;

/** The MTU of the tunnel between hosts with these MTUs. 0 stands for an unknown MTU. */
export function tunnelMtuOf(mtus: readonly number[]): number {
  return mtus.reduce((least, mtu) => (mtu > 0 ? Math.min(least, mtu - wireguardBytesIpv6) : least), tunnelMtuMax);
}

/**
 * The largest packet of an overlay network that fits into the node's WireGuard tunnel. Undefined: it needs no tunnel,
 * because encryption is off, or is not forced and the node has no peers outside its private network.
 */
export function tunnelledMtuOf(node: Node, encryption: string | undefined): number | undefined {
  if (encryption !== "always" && (encryption === "off" || !isExposed(node))) return undefined;
  return tunnelMtuOf([node.description?.overlay?.mtu ?? 0]) - overheadIpv4;
}

/** The node's own addresses within the subnet, as text. Such a network would cut the node off from the others. */
export function addressesWithin(subnet: Subnet, { status, description, manager }: Node): readonly string[] {
  const managerAddr = manager?.addr.slice(0, manager.addr.lastIndexOf(":")) ?? "";
  const all = new Set([status?.addr ?? "", description?.overlay?.dataPathAddr ?? "", managerAddr]);
  return [...all].filter((text) => {
    const address = parseIpv4(text);
    return address !== undefined && isInSubnet(address, subnet);
  });
}

/** Why the node cannot take part in overlay networks, as a clause; empty: it can. */
export function overlayUnsupportedReason({ description }: Node): string {
  return description?.overlay?.missing ?? "its Skep version is too old for overlay networks";
}

/** The largest packet of an overlay network that the node's own network carries; 0: unknown. */
export function overlayMtuOf({ description }: Node): number {
  const { mtu = 0, dataPathAddr = "" } = description?.overlay ?? {};
  return mtu === 0 ? 0 : mtu - vxlanBytes(dataPathAddr);
}

/** The bytes that VXLAN adds on a node with this data path address. Without an address, those of IPv4. */
export function vxlanBytes(dataPathAddr = ""): number {
  return dataPathAddr.includes(":") ? overheadIpv6 : overheadIpv4;
}

type WithOptions = Pick<NetworkSpec, "driverOptions">;

/** As in Docker, the option counts with any value. */
export function isEncrypted(network: WithOptions | undefined): boolean {
  return network !== undefined && "encrypted" in network.driverOptions;
}

export function encryptionBytes(network: WithOptions | undefined): number {
  return isEncrypted(network) ? wireguardBytes : 0;
}

/** Why the node cannot take part in encrypted networks, as a clause; empty: it can. */
export function encryptionMissing({ description }: Node): string {
  const { wireguardKey, encryptionMissing: reason } = description?.overlay ?? {};
  return wireguardKey ? "" : reason || "it has no WireGuard key";
}

/** Why the node cannot take part in this network, as a clause; empty: it can. */
export function networkUnsupportedReason(node: Node, { spec }: Network): string {
  return overlayUnsupportedReason(node) || (isEncrypted(spec) ? encryptionMissing(node) : "");
}

/** Marks the network that an engine made for a node-local network of the swarm. Its value is the swarm's id. */
export const nodeLocalLabel = "skep.node-local-network";

/** The driver option of an endpoint that names its interface in the container. Engines before 28 ignore it. */
export const interfaceNameOption = "com.docker.network.endpoint.ifname";
