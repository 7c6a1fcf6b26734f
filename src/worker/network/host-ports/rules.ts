// Writes the host's rules and routes for host ports, and reads them back.
//
// `table inet skep_ports` blocks the engine's rules from before a start until Skep has seen the container run. The
// engine's proxy still takes IPv6 clients, and its connections go to the alias in 169.254.208.0/20, too. The host's
// routes for all this have the protocol 202.

import { isInSubnet, parseIpv4, parseSubnet, type Subnet } from "../../../model/index.ts";
import { type Batch, lines, listTable, nft, optional, type Plan } from "../batch.ts";
import { without } from "../collections.ts";
import { balancerAddress6, hostSource6 } from "../gateway/ipv6.ts";
import type { Device } from "../iproute.ts";
import {
  areRulesOf,
  type BaseChain,
  elementsIn,
  elementsText,
  elementText,
  noTableText,
  parseListed,
  rulesIn,
  tableText,
} from "../nft.ts";
import { balancerAddress, uplinkName } from "../uplink.ts";
import { aliasSubnet, elementSets, type HostPorts, type HostPortsChange } from "./tables.ts";

const table = "inet skep_ports";
/** Marks Skep's routes among the routes of the uplink. */
const routeProtocol = "202";

// The host has no route into an overlay network. So each container with host ports gets an *alias*: a link-local
// address that the load balancer's namespace translates to the container's. The *uplink* leads to that namespace.
const port = "inet_proto . inet_service";
const addressAndPort = "ipv4_addr . inet_service";
const sets = [
  // A published port → the container's alias and port. `bound` is for a port that is published on one host address.
  `map ports { type ${port} : ${addressAndPort}; }`,
  `map bound { type ${port} . ipv4_addr : ${addressAndPort}; }`,
  // The ports on which the engine's proxy, docker-proxy, may listen.
  `set proxied { type ${port}; }`,
  // The containers' own ports and addresses, to which the engine sends clients.
  `set targets { type ${port} . ipv4_addr; }`,
  `set targets6 { type ${port} . ipv6_addr; }`,
  "map aliases { type ipv4_addr : ipv4_addr; }",
  // The aliases for the services' fixed addresses that the host itself must reach.
  "map fixed { type ipv4_addr : ipv4_addr; }",
  // The protocols in which the proxy has had a client within the last 3 s.
  "set proxying { type inet_proto; flags dynamic, timeout; timeout 3s; size 8; }",
];

const key = "meta l4proto . th dport";
const publish = [`${key} . ip daddr map @bound`, `${key} map @ports`].map(
  (lookUp) => `meta nfproto ipv4 fib daddr type local dnat ip addr . port to ${lookUp}`,
);
const toBalancer = `oifname "${uplinkName}"`;

const proxyChain: BaseChain = {
  // A client that gets here, such as an IPv6 client, has reached the engine's proxy.
  name: "c_proxy",
  hook: "filter hook input priority 10",
  rules: ["ct state new", "meta l4proto udp"].map(
    (match) => `${match} ${key} @proxied update @proxying { meta l4proto }`,
  ),
};

const chains: readonly BaseChain[] = [
  {
    // Only this host may address an alias directly. Other clients must use a published port.
    name: "c_guard",
    hook: "filter hook prerouting priority -300",
    rules: [`ip daddr ${aliasSubnet} fib daddr ${toBalancer} drop`],
  },
  {
    // Sends the clients of a published port to the container's alias, before the engine's own NAT rule can act.
    name: "c_pre",
    hook: "nat hook prerouting priority -102",
    rules: publish.map((rule) => `ip daddr != 127.0.0.0/8 ${rule}`),
  },
  proxyChain,
  {
    // The proxy's connections look like those of other programs, which want the real host with the container's address.
    // So only root's connections go to the container, and only just after the proxy got a client.
    name: "c_out",
    hook: "nat hook output priority -102",
    rules: [
      ...publish,
      `${key} . ip daddr @targets meta l4proto @proxying meta skuid 0 dnat ip to ip daddr map @aliases`,
      "dnat ip to ip daddr map @fixed",
    ],
  },
  {
    // Drops the packets that would reach the wrong host, or a port that is not published.
    name: "c_stray",
    hook: "filter hook postrouting priority 0",
    rules: [
      "ct state established,related,untracked accept",
      // The engine's rule acts until Skep knows that the container runs. The client tries again.
      `ct status dnat ${key} . ip daddr @targets drop`,
      // The routes to containers serve only their published ports.
      `${toBalancer} ip daddr != { ${balancerAddress}, ${aliasSubnet} } drop`,
      `${toBalancer} ct status dnat ${key} . ip6 daddr @targets6 accept`,
      `${toBalancer} fib saddr type local ${key} . ip6 daddr @targets6 accept`,
      `${toBalancer} ip6 daddr != ${balancerAddress6} drop`,
    ],
  },
  {
    // The proxy may have only a link-local address.
    name: "c_post",
    hook: "nat hook postrouting priority 97",
    rules: [`${toBalancer} fib saddr type local ${key} . ip6 daddr @targets6 snat ip6 to ${hostSource6}`],
  },
];

export function hostPortsPlan({ from, to }: HostPortsChange): Plan {
  const before = from?.routes ?? new Set<string>();
  const after = to?.routes ?? new Set<string>();
  const routes = (verb: string, ips: readonly string[]) =>
    lines(
      "ip",
      ips.map((ip) => `route ${verb} ${routeText(ip)} dev ${uplinkName} proto ${routeProtocol}`),
    );
  // A route without its rules would be open, and a rule without its route would lead to the default gateway.
  return [
    ...routes("del", without(before, after)).map(optional),
    ...(to && !from?.isIntact
      ? [nft(tableText(table, sets, chains) + elementsText("add", `${table} targets`, to.targets))]
      : []),
    ...routes("replace", without(after, before)),
    nft(to ? elementsOf(to) : noTableText(table)),
  ];
}

/**
 * The table for the time between a boot and the daemon. The engine restarts standalone containers then, and would send
 * their clients to a real host with the container's address. The text fails if the daemon's table exists.
 */
export function bootText(ports: HostPorts): string {
  const rules = [`${key} . ip daddr @targets`, `${key} . ip6 daddr @targets6`].flatMap((isTarget) => [
    `ct status dnat ${isTarget} drop`,
    // After a drop, the engine's proxy would try again when `proxying` has expired.
    ...["meta l4proto tcp reject with tcp reset", "drop"].map(
      (end) => `ct state new ${isTarget} meta l4proto @proxying meta skuid 0 ${end}`,
    ),
  ]);
  const closed = ["output", "forward"].map((hook) => ({
    name: `c_${hook}`,
    hook: `filter hook ${hook} priority 0`,
    rules,
  }));
  return [
    `create table ${table}\n`,
    tableText(table, sets, [proxyChain, ...closed]),
    ...(["proxied", "targets", "targets6"] as const).map((set) =>
      elementsText("add", `${table} ${set}`, [...ports[set]].sort()),
    ),
  ].join("");
}

function elementsOf(to: HostPorts): string {
  const textOf = (set: (typeof elementSets)[number]): string => {
    const kind = sets.some((each) => each.startsWith(`map ${set} `)) ? "map" : "set";
    return `flush ${kind} ${table} ${set}\n${elementsText("add", `${table} ${set}`, to[set])}`;
  };
  return elementSets.map(textOf).join("");
}

/**
 * The route to a container. The proxy needs some route to the container's IPv4 address before the rules can act. The
 * kernel uses the table `default` only when the host has no other route. For IPv6 it has no such table.
 */
function routeText(ip: string): string {
  if (ip.includes(":")) return `${ip} via ${balancerAddress6} onlink`;
  return `${ip} via ${balancerAddress}${isAlias(ip) ? "" : " table default"}`;
}

export function isAlias(ip: string): boolean {
  const subnet = parseSubnet(aliasSubnet);
  return subnet !== undefined && isInSubnet(parseIpv4(ip) ?? 0, subnet);
}

/**
 * The host's own addresses and subnets within the range of aliases. A subnet that covers the whole range, such as
 * 169.254.0.0/16, is ignored, because it would leave no alias.
 */
export function reservedIn(links: readonly Device[]): readonly Subnet[] {
  const around = (ip: string, prefix: number): readonly Subnet[] => {
    const at = parseIpv4(ip) ?? 0;
    const first = at - (at % 2 ** (32 - prefix));
    return isAlias(ip) && prefix > (parseSubnet(aliasSubnet)?.prefix ?? 0) ? [{ first, prefix }] : [];
  };
  return links
    .flatMap(({ addr_info = [] }) => addr_info)
    .flatMap(({ local = "", address = local, prefixlen = 32 }) => [
      ...around(local, 32),
      ...around(address, prefixlen),
    ]);
}

export const hostPortListCommands = {
  hostPorts: listTable(table),
  // With `table all`, ip lists both families.
  hostPortRoutes: { command: ["ip", "route", "show", "table", "all", "proto", routeProtocol] },
} as const satisfies Readonly<Record<string, Batch>>;

export function hostPortsIn(
  listings: Readonly<Record<keyof typeof hostPortListCommands, string>>,
): HostPorts | undefined {
  const listed = parseListed(listings.hostPorts);
  const ours = listings.hostPortRoutes.split("\n").filter((line) => line.includes(` dev ${uplinkName} `));
  if (listed.length === 0 && ours.length === 0) return undefined;
  const elements = (set: string) => new Set(elementsIn(listed, set).map(elementText));
  return {
    ports: elements("ports"),
    bound: elements("bound"),
    proxied: elements("proxied"),
    targets: elements("targets"),
    targets6: elements("targets6"),
    aliases: elements("aliases"),
    fixed: elements("fixed"),
    routes: new Set(ours.map((line) => line.slice(0, line.indexOf(" ")))),
    isIntact: areRulesOf(chains, rulesIn(listed)),
  };
}
