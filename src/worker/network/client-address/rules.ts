// The balancer's rules and routes for connections that keep their client's address. Host ports always keep it.
//
// Ports in the set `kept` are not masqueraded. A connection is marked with its sender's address, and a routing rule for
// each sender returns the replies. A conntrack zone for each sender keeps equal client ports apart. For a task with
// only the ingress network, the map `detours` on the bridge leads the packets through its balancer.
//
// A masqueraded client appears to be in the task's subnet, which programs such as Postfix trust. So a connection from
// outside to a target in the set `strict` gets a reserved source address instead, if it cannot keep its own.

import { macOf, parseIpv4, unknownClientAddress } from "../../../model/index.ts";
import { outboundGroup, uplinkMark } from "../gateway/tables.ts";
import { aliasSubnet } from "../host-ports/tables.ts";
import type { Route, RoutingRule } from "../iproute.ts";
import { type BaseChain, elementsIn, elementText, type Listed } from "../nft.ts";
import { balancerUplink, uplinkSubnet } from "../uplink.ts";

/** The nft sets. An element is written as nft takes it. */
export interface ClientSets {
  /** `tcp . 8080`: the ports whose clients are not masqueraded. */
  readonly kept: ReadonlySet<string>;
  /** `MAC : mark` for each other balancer. */
  readonly senders: ReadonlySet<string>;
  /** The quoted name of the interface in the ingress network. */
  readonly ingress: ReadonlySet<string>;
}

export const clientSetNames = ["kept", "senders", "ingress"] as const;

export const clientSetTypes: readonly string[] = [
  "set kept { type inet_proto . inet_service; }",
  "map senders { type ether_addr : mark; }",
  "set ingress { type ifname; }",
  "set strict { type inet_proto . inet_service . ipv4_addr; }",
];

/** Marks the first packet of a connection that is not masqueraded. A higher mark is the address of a sender. */
const keepMark = 2;
/** Marks the first packet of a connection whose client must be hidden. It is never the mark of a connection. */
const outsideMark = 3;
/** The routing rules of the senders follow the rule for the uplink. Packets without a mark skip them. */
export const senderPriority = { skip: 15, sender: 20 } as const;

export const clientChains: readonly BaseChain[] = [
  {
    // One client port can come through several nodes at once. Each sender has a zone, so the connections stay apart.
    name: "c_zone",
    hook: "filter hook prerouting priority -300",
    rules: [
      // A *sender* is the balancer of the node that the client reached. A source outside the ingress subnet is a client
      // that a sender has passed on. `@ll,80,16` is the last two bytes of the sender's MAC address.
      "iifname @ingress fib saddr . iif oif missing meta mark set ether saddr map @senders ct original zone set @ll,80,16",
    ],
  },
];

const toStrict = "meta l4proto . th dport . ip daddr @strict";

export const clientRules = {
  /**
   * For the first packet before its translation, while it has its published port. Marks the connection if it comes from
   * a sender, or from the host to a kept port or to a host port's alias address.
   */
  from: [
    `meta mark > ${keepMark} ct mark set meta mark`,
    `iifname "${balancerUplink}" meta l4proto . th dport @kept ct mark set ${keepMark}`,
    `iifname "${balancerUplink}" ip daddr ${aliasSubnet} ct mark set ${keepMark}`,
  ],
  /**
   * After the translation. The client is kept only if the route to it leads through the host, because a task would not
   * send its replies to the gateway if the client is in an overlay subnet.
   */
  way: [
    `ct state new ct mark >= ${keepMark} ip saddr != ${uplinkSubnet} fib saddr oifname "${balancerUplink}" meta mark set ${keepMark}`,
    `ct mark ${keepMark} ct mark set ${uplinkMark}`,
    ...[`"${balancerUplink}"`, "@ingress"].map(
      (from) => `ct state new meta mark 0 iifname ${from} ${toStrict} meta mark set ${outsideMark}`,
    ),
  ],
  /** The connection of a sender to a task that has only the ingress network is not translated. */
  forward: `ct mark > ${keepMark} oifname @ingress accept`,
  /** Only the tasks of an outbound network have the balancer as their default gateway. */
  keep: `meta mark ${keepMark} oifgroup ${outboundGroup} accept`,
  /** Gives a client of a strict target the reserved address, if `keep` has not accepted it. */
  hide: `meta mark { ${keepMark}, ${outsideMark} } ${toStrict} snat to ${unknownClientAddress}`,
  /** A sender's connection that could not keep its client's address. */
  masquerade: `ct mark > ${keepMark} masquerade`,
} as const;

export function senderElement(ip: string): string {
  return `${macOf(ip)} : ${parseIpv4(ip)}`;
}

/** Undefined: all sets are empty. */
export function clientSetsIn(ruleset: readonly Listed[]): ClientSets | undefined {
  const elements = (set: string) => new Set(elementsIn(ruleset, set).map(elementText));
  const ingress = new Set(elementsIn<string>(ruleset, "ingress").map((name) => `"${name}"`));
  const sets = { kept: elements("kept"), senders: elements("senders"), ingress };
  return clientSetNames.some((name) => sets[name].size > 0) ? sets : undefined;
}

/** The lines for `ip`. A sender's address, as a number, is the mark of its replies and the id of its routing table. */
export function senderLines(ip: string, device: string): Readonly<Record<"rule" | "route", string>> {
  const id = parseIpv4(ip);
  return {
    rule: `pref ${senderPriority.sender} fwmark ${id} lookup ${id}`,
    route: `default via ${ip} dev ${device} onlink table ${id}`,
  };
}

/** The senders that have both their rule and their route. */
export function sendersIn(
  device: string,
  routes: readonly Route[],
  rules: readonly RoutingRule[],
): ReadonlySet<string> {
  const tables = new Set(rules.filter(({ priority }) => priority === senderPriority.sender).map(({ table }) => table));
  const complete = routes.filter(({ dev, dst, table }) => dev === device && dst === "default" && tables.has(table));
  return new Set(complete.flatMap(({ gateway }) => gateway ?? []));
}
