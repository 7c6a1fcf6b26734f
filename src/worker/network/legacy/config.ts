// An earlier release cannot serve a bridge without an address. So while the swarm can still be downgraded, nodes make
// legacy bridges and replace none.

import type { CreateNetwork } from "../../../engine/index.js";

/** Marks the bridges whose gateway is in the balancer. A bridge without it is a legacy bridge. */
export const gatewayLabel = "skep.gateway";

export function asLegacy(config: CreateNetwork): CreateNetwork {
  const { [gatewayLabel]: _, ...Labels } = config.Labels;
  const usual = {
    "com.docker.network.bridge.inhibit_ipv4": "false",
    "com.docker.network.bridge.enable_ip_masquerade": "true",
    "com.docker.network.bridge.gateway_mode_ipv4": "nat",
    "com.docker.network.bridge.gateway_mode_ipv6": "nat",
  };
  return { ...config, Labels, Options: { ...config.Options, ...usual } };
}
