// Reads the kernel's lists into the gateway's tables.

import { type Device, isUp, type Route, type RoutingRule } from "../iproute.ts";
import { uplinkName } from "../uplink.ts";
import { rulePriority } from "./commands.ts";
import { uplinkAddress6 } from "./ipv6.ts";
import { type BridgeDevice, bridgeGroup, type GatewayTables, uplinkMark } from "./tables.ts";

/**
 * `links` are the host's devices. `routes` and `rules` are from the load balancer's network namespace. IPv6 that is
 * present is reported as `altered`, which makes Skep set it up again, unless `isIpv6Intact` later finds it correct.
 */
export function gatewaysOf(
  links: readonly Device[],
  routes: readonly Route[],
  rules: readonly RoutingRule[],
): GatewayTables {
  const bridges = new Map<number, BridgeDevice>();
  for (const link of links) {
    // The bridge of an overlay network is named after its VXLAN ID, such as `skn4097`.
    const vni = /^skn(\d+)$/.exec(link.ifname)?.[1];
    if (vni === undefined || link.group !== String(bridgeGroup)) continue;
    const isIntact = isUp(link) && link.flags.includes("NOARP") && !link.addr_info?.length;
    bridges.set(Number(vni), { mtu: link.mtu, isIntact });
  }
  const priorities = new Set(rules.map(({ priority }) => priority));
  // Skep moves the kernel's rule for local addresses away from priority 0, and gives marked packets a routing table of
  // their own, which has a default route.
  const hasRouting =
    !priorities.has(0) &&
    priorities.has(rulePriority.local) &&
    rules.some(({ priority, table }) => priority === rulePriority.marked && table === String(uplinkMark)) &&
    routes.some(({ dst, table }) => dst === "default" && table === String(uplinkMark));
  const uplink = links.find(({ ifname }) => ifname === uplinkName);
  const hasIpv6 = uplink?.addr_info?.some(({ local }) => local === uplinkAddress6);
  return { bridges, hasRouting, ipv6: hasIpv6 ? "altered" : "absent" };
}
