// The nft rules in the balancer's namespace. frontends.ts has the rules that change with the services.

import { clientChains, clientRules, clientSetNames, clientSetTypes } from "../client-address/rules.ts";
import { without } from "../collections.ts";
import { gatewayTranslations, outboundRule, routingChains } from "../gateway/rules.ts";
import { type BaseChain, elementsText, tableText } from "../nft.ts";
import { resetTimeoutSeconds } from "../sysctls.ts";
import { balancerAddress, balancerUplink, leasePort, namePort } from "../uplink.ts";
import { frontendsText } from "./frontends.ts";
import { fixedSetTypes, fixedSourceRule, sourceSetNames } from "./sources.ts";
import type { BalancerRules } from "./tables.ts";

export const balancerTable = "balancer";
const table = `ip ${balancerTable}`;

/** The kernel notes in this set each address of a frontend that has carried a UDP flow. */
export const udpSeen = { name: "udp_seen", size: 4_096 } as const;

const sets = [
  `set ${udpSeen.name} { type ipv4_addr; flags dynamic; size ${udpSeen.size}; }`,
  "map addresses { type ifname . ipv4_addr : verdict; }",
  "map ports { type inet_proto . inet_service : verdict; }",
  // Tasks on Down nodes. All connections to a `lost` one are reset, but only new ones to an `avoided` one.
  "set lost { type ipv4_addr; }",
  "set avoided { type ipv4_addr; }",
  "set gateways { type ipv4_addr; }",
  ...clientSetTypes,
  ...fixedSetTypes,
];

/**
 * Delays a new connection that reuses the client port of one that its backend has just reset, as a task does when it
 * exits with an unread request. The kernel would apply the old translation, and the stopped task's address would refuse
 * the client. The retransmitted SYN arrives after the conntrack entry has expired, so it gets a current backend.
 */
const reusedPortRule = `tcp flags & (syn | ack) == syn ct status dnat ct status assured ct expiration <= ${resetTimeoutSeconds}s drop`;

export const balancerChains: readonly BaseChain[] = [
  {
    // Sends a packet for a virtual IP or a published port, a *frontend*, to the chain that picks one of its tasks.
    name: "c_pre",
    hook: "nat hook prerouting priority -100",
    rules: [
      "iifname . ip daddr vmap @addresses",
      `iifname "${balancerUplink}" meta l4proto . th dport vmap @ports`,
      ...gatewayTranslations,
    ],
  },
  {
    // Chooses the source address. It is the balancer's own, unless the client's is kept or a service has a fixed one.
    name: "c_post",
    hook: "nat hook postrouting priority 100",
    rules: [
      `meta l4proto udp ct status dnat add @${udpSeen.name} { ct original ip daddr }`,
      clientRules.keep,
      clientRules.hide,
      fixedSourceRule,
      "ct status dnat masquerade",
      clientRules.masquerade,
      `oifname "${balancerUplink}" masquerade`,
    ],
  },
  {
    // Only translated and outbound flows pass, so the balancer routes nothing between networks.
    name: "c_forward",
    hook: "filter hook forward priority 0",
    rules: [
      reusedPortRule,
      `ip daddr @lost oifname != "${balancerUplink}" meta l4proto tcp reject with tcp reset`,
      `ip daddr @avoided oifname != "${balancerUplink}" tcp flags & (syn | ack) == syn reject with tcp reset`,
      "ct status dnat accept",
      "ct direction reply accept",
      outboundRule,
      clientRules.forward,
      "drop",
    ],
  },
  {
    // A refused packet leaves no flow behind. So a UDP client reaches the first backend that comes.
    name: "c_input",
    hook: "filter hook input priority 0",
    rules: [
      reusedPortRule,
      "ct direction reply accept",
      `ct status dnat ip daddr ${balancerAddress} th dport ${namePort} accept`,
      `udp dport ${leasePort} accept`,
      "meta l4proto tcp reject with tcp reset",
      "meta l4proto != icmp reject",
    ],
  },
  {
    // While the name server starts again, a client must wait and repeat its query. A refusal would end its lookup.
    name: "c_quiet",
    hook: "filter hook output priority 0",
    rules: [`icmp type destination-unreachable ct status dnat ct reply ip saddr ${balancerAddress} drop`],
  },
  ...routingChains,
  ...clientChains,
];

const noRules: BalancerRules = { frontends: new Map(), lost: new Set() };

/** The nft input that changes the balancer. Without `from` it replaces all rules. */
export function balanceText(from: BalancerRules | undefined, to: BalancerRules): string {
  if (!from) return tableText(table, sets, balancerChains) + balanceText(noRules, to);
  return [
    frontendsText(table, from.frontends, to.frontends),
    setText("lost", from.lost, to.lost),
    setText("avoided", from.avoided, to.avoided),
    ...sourceSetNames.map((name) => setText(name, from[name], to[name])),
    setText("gateways", from.gateways, to.gateways),
    ...clientSetNames.map((name) => setText(name, from.clients?.[name], to.clients?.[name])),
  ].join("");
}

function setText(name: string, from: ReadonlySet<string> = new Set(), to: ReadonlySet<string> = new Set()): string {
  const set = `${table} ${name}`;
  return elementsText("delete", set, without(from, to)) + elementsText("add", set, without(to, from));
}

/**
 * Makes an interface accept the frames for its *proxy addresses*, the addresses of local tasks that no container has.
 * Those frames carry the MAC addresses of the tasks.
 */
export function interfaceText(device: string): string {
  const hook = `filter hook ingress device "${device}" priority 0`;
  const rules = ["meta pkttype other fib daddr type local meta pkttype set host"];
  return tableText(`netdev ${device}`, [], [{ name: "c_take", hook, rules }]);
}
