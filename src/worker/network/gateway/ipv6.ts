// Sets up outbound IPv6 for overlay networks. The load balancer's namespace masquerades it to one private address, and
// the host masquerades that address again. The host's end of their link has only a link-local address.

import { type Batch, inBalancer, lines, nft, optional, type Plan } from "../batch.ts";
import { isSameSet } from "../collections.ts";
import {
  areRulesOf,
  type BaseChain,
  elementsIn,
  elementsText,
  noTableText,
  parseListed,
  rulesIn,
  tableText,
} from "../nft.ts";
import { writeSysctls } from "../sysctls.ts";
import { balancerUplink, uplinkName } from "../uplink.ts";
import { bridgeChains, engineBridgesRule, lastHopRule, outboundRule, untrackedRule } from "./rules.ts";
import { uplinkMark } from "./tables.ts";

export const uplinkAddress6 = "fe80::202:1";
export const balancerAddress6 = "fd73:6b65:7000::2";
/** Containers see the host's own connections to their published ports as coming from this address. */
export const hostSource6 = "fd73:6b65:7000::1";

const hostTable = "ip6 skep";
const hostChains: readonly BaseChain[] = [
  { name: "c_untracked", hook: "filter hook prerouting priority -310", rules: [untrackedRule] },
  ...bridgeChains(engineBridgesRule),
  { name: "c_outbound", hook: "nat hook postrouting priority 98", rules: [`ip6 saddr ${balancerAddress6} masquerade`] },
];

const gatewayTable = "ip6 gateway";
const gatewayChains: readonly BaseChain[] = [
  {
    name: "c_way",
    hook: "filter hook prerouting priority -90",
    rules: [lastHopRule("ip6 hoplimit"), `iifname "n*" meta mark set ${uplinkMark}`],
  },
  { name: "c_post", hook: "nat hook postrouting priority 100", rules: [`oifname "${balancerUplink}" masquerade`] },
  {
    name: "c_forward",
    hook: "filter hook forward priority 0",
    // The host sends only the clients of published ports (host-ports/rules.ts).
    rules: ["ct direction reply accept", outboundRule, `iifname "${balancerUplink}" accept`, "drop"],
  },
];

/** Newer engines set the policy of FORWARD to DROP. */
const chain = "SKEP-FORWARD";
const jump = `FORWARD -j ${chain}`;
const accepts = [`-i ${uplinkName}`, `-o ${uplinkName}`, "-i skn+ -o skn+"].map(
  (match) => `-A ${chain} ${match} -j ACCEPT`,
);

const forwarding = "ipv6/conf/all/forwarding";
const hostRoute = `${balancerAddress6} dev ${uplinkName}`;
const defaultRoute = `default via ${uplinkAddress6} dev ${balancerUplink}`;
const markRule = `pref 10 fwmark ${uplinkMark} lookup ${uplinkMark}`;

/** The commands that set up IPv6. The engine turns on the host's forwarding when it creates a network with IPv6. */
export function setIpv6(engineBridges: Iterable<string> = []): Plan {
  const bridges = elementsText(
    "add",
    `${hostTable} engine_bridges`,
    [...engineBridges].map((name) => `"${name}"`),
  );
  return [
    writeSysctls(0, `ipv6/conf/${uplinkName}/disable_ipv6`),
    ...lines("ip", [`addr replace ${uplinkAddress6}/64 dev ${uplinkName} nodad`, `route replace ${hostRoute}`]),
    nft(tableText(hostTable, ["set engine_bridges { type ifname; }"], hostChains) + bridges),
    {
      command: ["ip6tables-restore", "-w", "5", "--noflush"],
      input: `*filter\n:${chain} - [0:0]\n${accepts.join("\n")}\nCOMMIT\n`,
    },
    { ...ip6tables(`-A ${jump}`), unless: ip6tables(`-C ${jump}`) },
    ...[
      nft(tableText(gatewayTable, [], gatewayChains)),
      writeSysctls(1, forwarding),
      optional(ip6(`rule add ${markRule}`)),
      ...lines("ip", [
        `addr replace ${balancerAddress6}/128 dev ${balancerUplink} nodad`,
        `route replace ${defaultRoute}`,
        `route replace ${defaultRoute} table ${uplinkMark}`,
      ]),
    ].map(inBalancer),
  ];
}

/** The balancer's part may stay, because it leads nowhere without the host's part. */
export const removeIpv6: Plan = [
  nft(noTableText(hostTable)),
  ...[`-D ${jump}`, `-F ${chain}`, `-X ${chain}`].map(ip6tables),
  ...lines("ip", [`route del ${hostRoute}`, `addr del ${uplinkAddress6}/64 dev ${uplinkName}`]),
].map(optional);

/** A host runs these commands only while its uplink has `uplinkAddress6`. */
export const ipv6ListCommands = {
  hostRules: optional({ command: ["nft", "-j", "list", "table", ...hostTable.split(" ")] }),
  filter: optional(ip6tables("-S")),
  hostRoute: optional(ip6(`route show ${hostRoute}`)),
  gatewayRules: optional(inBalancer({ command: ["nft", "-j", "list", "table", ...gatewayTable.split(" ")] })),
  routes: optional(inBalancer(ip6("route show table all"))),
  forwarding: optional(inBalancer({ command: ["cat", `/proc/sys/net/${forwarding}`] })),
  markRule: optional(inBalancer(ip6(`rule show ${markRule}`))),
} as const satisfies Readonly<Record<string, Batch>>;

/** `engineBridges`: those in the rules for IPv4. */
export function isIpv6Intact(
  listings: Readonly<Record<keyof typeof ipv6ListCommands, string>>,
  engineBridges: ReadonlySet<string> = new Set(),
): boolean {
  const host = parseListed(listings.hostRules);
  const filter = listings.filter.split("\n");
  const routes = listings.routes.split("\n");
  return (
    areRulesOf(hostChains, rulesIn(host)) &&
    isSameSet(new Set(elementsIn<string>(host, "engine_bridges")), engineBridges) &&
    areRulesOf(gatewayChains, rulesIn(parseListed(listings.gatewayRules))) &&
    [...accepts, `-A ${jump}`].every((line) => filter.includes(line)) &&
    routes.filter((line) => line.startsWith(defaultRoute)).length === 2 &&
    routes.some((line) => line.startsWith(`local ${balancerAddress6} `)) &&
    listings.forwarding.trim() === "1" &&
    [listings.hostRoute, listings.markRule].every((text) => text.trim() !== "")
  );
}

function ip6(words: string): Batch {
  return { command: ["ip", "-6", ...words.split(" ")] };
}

function ip6tables(words: string): Batch {
  return { command: ["ip6tables", "-w", "5", ...words.split(" ")] };
}
