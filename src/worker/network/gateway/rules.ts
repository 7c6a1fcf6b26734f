// The IPv4 rules that make the balancer a gateway. firewall.ts and balancer/rules.ts put them into their tables.
//
// Port 53 of an address in the set `gateways` leads to the name server, and its other ports lead to the host. The
// host's set `engine_bridges` closes the engine's other bridges to tasks. Outbound connections are translated in the
// balancer and again on the host, so they end when the balancer's namespace is replaced. The balancer raises a TTL of 1
// to 2, so a reply that may cross only one router still reaches its task.

import { clientRules } from "../client-address/rules.ts";
import type { BaseChain } from "../nft.ts";
import { balancerAddress, balancerUplink, namePort, uplinkAddress, uplinkName } from "../uplink.ts";
import { bridgeGroup, outboundGroup, uplinkMark } from "./tables.ts";

/** With br_netfilter, bridged frames pass the host's hooks. They must not meet its connections or address translation. */
export const untrackedRule = `iifgroup ${bridgeGroup} notrack accept`;

/** The chains that filter the bridges. */
export function bridgeChains(...forwardRules: readonly string[]): readonly BaseChain[] {
  // Each chain on a hook costs every bridged frame some time, so other rules for forwarded packets share this chain.
  return [
    { name: "c_input", hook: "filter hook input priority -10", rules: [`iifgroup ${bridgeGroup} drop`] },
    {
      name: "c_forward",
      hook: "filter hook forward priority -10",
      rules: [`iifgroup ${bridgeGroup} oifgroup != ${bridgeGroup} drop`, ...forwardRules],
    },
  ];
}

/** Tasks reach the containers of the engine's other bridges only through published ports. */
export const engineBridgesRule = `iifname "${uplinkName}" oifname @engine_bridges ct state new ct status ! dnat drop`;

/** Makes the host and the balancer count as one hop, because some servers allow their replies only one. */
export function lastHopRule(field: "ip ttl" | "ip6 hoplimit"): string {
  return `iifname "${balancerUplink}" ${field} 1 ${field} set 2`;
}

export const hostGatewayChains: readonly BaseChain[] = [
  ...bridgeChains(engineBridgesRule),
  {
    // A task that calls a published port of its host returns to the balancer, which must answer through the host.
    name: "c_outbound",
    hook: "nat hook postrouting priority 98",
    rules: [
      `iifname "${uplinkName}" oifname "${uplinkName}" snat to ${uplinkAddress}`,
      `ip saddr ${balancerAddress} masquerade`,
    ],
  },
];

const toGateway = "ip daddr @gateways fib daddr . iif type local";

/** A gateway serves names. Its other ports lead to the host, like the gateway of an ordinary bridge. */
export const gatewayTranslations: readonly string[] = [
  `${toGateway} meta l4proto { tcp, udp } th dport 53 dnat to ${balancerAddress}:${namePort}`,
  `iifgroup ${outboundGroup} ${toGateway} meta l4proto != icmp dnat to ${uplinkAddress}`,
];

/** An invalid packet is not translated, and would leave with the address of its task. */
export const outboundRule = `iifgroup ${outboundGroup} oifname "${balancerUplink}" ct state != { invalid, untracked } accept`;

/** A real host may have an address of an overlay network. So the origin of a connection decides its route. */
export const routingChains: readonly BaseChain[] = [
  {
    name: "c_from",
    hook: "filter hook prerouting priority -150",
    rules: ["ct state != new accept", `iifname "${balancerUplink}" ct mark set ${uplinkMark}`, ...clientRules.from],
  },
  {
    name: "c_way",
    hook: "filter hook prerouting priority -90",
    rules: [
      // Frontends use the mark to choose a backend.
      "meta mark set 0",
      lastHopRule("ip ttl"),
      "ct direction reply meta mark set ct mark accept",
      // `n*` are the balancer's interfaces in overlay networks. A task's packet that is neither translated nor for the
      // balancer itself is outbound. The mark routes it through the *uplink*, the link to the host.
      `iifname "n*" ct mark 0 ct status ! dnat fib daddr . iif type != local meta mark set ${uplinkMark}`,
      ...clientRules.way,
    ],
  },
  { name: "c_own", hook: "route hook output priority -90", rules: ["ct direction reply meta mark set ct mark"] },
];
