// The types for the kernel state that makes the load balancer's namespace the gateway of each overlay network.
//
// A bridge has no address, so the host has no route into an overlay network, and still reaches real hosts with the same
// addresses. Outbound traffic leaves through the balancer's link to the host, the *uplink*.

import { isSameSet, without } from "../collections.ts";

/** The device group of Skep's bridges on the host. */
export const bridgeGroup = 202;
/** The device group of the balancer's interfaces whose tasks may leave their network. */
export const outboundGroup = 203;
/** In the balancer, packets with this mark use the routing table with this number, which has only the uplink. */
export const uplinkMark = 1;

export interface GatewayTables {
  /** By VXLAN network id. Skep makes these devices before their networks, so the engine never deletes them. */
  readonly bridges: ReadonlyMap<number, BridgeDevice>;
  /** Whether the balancer has the routing rules for `uplinkMark`. */
  readonly hasRouting: boolean;
  /** The routes and rules for IPv6. They exist only while a network has IPv6. */
  readonly ipv6: "absent" | "altered" | "intact";
}

export const noGateways: GatewayTables = { bridges: new Map(), hasRouting: false, ipv6: "absent" };

export interface BridgeDevice {
  readonly mtu: number;
  /** Whether the device is up, has no address and answers no ARP. */
  readonly isIntact: boolean;
}

export type GatewayChange =
  /** Makes the device, or repairs it. */
  | { readonly kind: "set bridge"; readonly vni: number; readonly mtu: number }
  | { readonly kind: "remove bridge"; readonly vni: number }
  | { readonly kind: "set routing" }
  | { readonly kind: "set ipv6"; readonly engineBridges: ReadonlySet<string> | undefined }
  | { readonly kind: "remove ipv6" };

interface WithGateways {
  readonly gateways: GatewayTables;
  readonly firewall: { readonly engineBridges?: ReadonlySet<string> | undefined } | undefined;
}

/** `hasUplink`: whether the present balancer stays. A new balancer has no routes. */
export function gatewayChanges(from: WithGateways, to: WithGateways, hasUplink: boolean): readonly GatewayChange[] {
  const have = from.gateways;
  const want = to.gateways;
  const engineBridges = to.firewall?.engineBridges;
  // The IPv6 rules name the engine's other bridges, so they are set again when that list changes.
  const hasBridges = isSameSet(from.firewall?.engineBridges ?? new Set(), engineBridges ?? new Set());
  const changes: GatewayChange[] = without(have.bridges.keys(), want.bridges).map((vni) => ({
    kind: "remove bridge",
    vni,
  }));
  for (const [vni, { mtu, isIntact }] of want.bridges) {
    const device = have.bridges.get(vni);
    if (device?.mtu !== mtu || device.isIntact !== isIntact) changes.push({ kind: "set bridge", vni, mtu });
  }
  if (want.hasRouting && !(hasUplink && have.hasRouting)) changes.push({ kind: "set routing" });
  if (want.ipv6 === "absent") {
    if (have.ipv6 !== "absent") changes.push({ kind: "remove ipv6" });
  } else if (!hasUplink || !hasBridges || have.ipv6 !== want.ipv6) changes.push({ kind: "set ipv6", engineBridges });
  return changes;
}
