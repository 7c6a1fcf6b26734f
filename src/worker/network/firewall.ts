// Skep's rules in the host's firewall. The rules never change, only their sets do.

import { macOf } from "../../model/index.ts";
import { macRangeOf } from "./address.ts";
import { type Batch, nft, optional } from "./batch.ts";
import { hostGatewayChains, untrackedRule } from "./gateway/rules.ts";
import { leaveZone } from "./host-firewall/firewalld.ts";
import { lossChains, lossCounters } from "./host-firewall/losses.ts";
import { aliasSubnet } from "./host-ports/tables.ts";
import { internalPortChains } from "./internal-port-rules.ts";
import type { FirewallRules, IngressIsolation } from "./kernel.ts";
import { type BaseChain, elementsText, noTableText, tableText } from "./nft.ts";
import { peerRouteRules, peerRouteSets } from "./peer-routes.ts";
import { balancerAddress, uplinkAddress, uplinkName, uplinkSubnet } from "./uplink.ts";

/** How long iptables waits, in seconds, while another program holds its lock. */
const lockSeconds = "5";
const inputChain = "SKEP-INPUT";
const forwardChain = "SKEP-FORWARD";
const outputChain = "SKEP-OUTPUT";
const ownChains = [inputChain, forwardChain, outputChain];

export function firewallChains(udpPort: number): readonly BaseChain[] {
  // Published ports go to the load balancer's namespace. `ports` are open on all addresses, and `bound` on only one.
  const publish = ["@ports", ". ip daddr @bound"].map(
    (set) => `meta l4proto . th dport ${set} fib daddr type local dnat to ${balancerAddress}`,
  );
  return [
    {
      name: "c_guard",
      hook: "filter hook prerouting priority -310",
      rules: [
        untrackedRule,
        // Only the swarm's other nodes may send VXLAN packets.
        `udp dport ${udpPort} ip saddr != @peers drop`,
        // A container can send with the address of a peer, even of one that is still unchecked.
        ...["bridge", "veth"].map(
          (kind) => `udp dport ${udpPort} meta iifkind "${kind}" fib saddr . iif oif missing drop`,
        ),
        ...peerRouteRules(udpPort),
        `ip daddr ${uplinkSubnet} iifname != { "lo", "${uplinkName}" } drop`,
        // A task could otherwise reach a port that is published on only one address.
        `iifname "${uplinkName}" ip daddr ${balancerAddress} drop`,
      ],
    },
    {
      name: "c_pre",
      hook: "nat hook prerouting priority -101",
      rules: publish.map((rule) => `ip daddr != 127.0.0.0/8 ${rule}`),
    },
    ...internalPortChains,
    { name: "c_out", hook: "nat hook output priority -101", rules: publish },
    {
      // The balancer cannot reply to a client at 127.0.0.1, so that gets the host's address on the link between them.
      name: "c_post",
      hook: "nat hook postrouting priority 99",
      rules: [`oifname "${uplinkName}" ip saddr 127.0.0.0/8 snat to ${uplinkAddress}`],
    },
    ...hostGatewayChains,
    ...lossChains,
  ];
}

/**
 * Skep's chains in iptables, as iptables lists them. They exist because nft cannot accept a packet that another table
 * drops.
 */
export function acceptRules(udpPort: number): readonly string[] {
  return [
    // The *uplink* connects the host to the balancer, and `skn+` matches the bridges of overlay networks.
    ...[`-i ${uplinkName}`, `-o ${uplinkName}`, "-i skn+ -o skn+"].map(
      (match) => `-A ${forwardChain} ${match} -j ACCEPT`,
    ),
    `-A ${inputChain} -p udp -m udp --dport ${udpPort} -j ACCEPT`,
    // After a translation, OUTPUT still sees the device of the original address. So these rules match the destination.
    ...[uplinkSubnet, aliasSubnet].map((subnet) => `-A ${outputChain} -d ${subnet} -j ACCEPT`),
  ];
}

export const jumps = {
  input: `INPUT -j ${inputChain}`,
  forward: `FORWARD -j ${forwardChain}`,
  output: `OUTPUT -j ${outputChain}`,
} as const;

/** Uses one transaction, so that no frame is wrongly accepted or dropped in between. */
export function firewallText({
  udpPort,
  peers,
  ports,
  engineBridges = new Set(),
  uncheckedPeers = new Set(),
}: Omit<FirewallRules, "isIntact">): string {
  const sets = [
    "set peers { type ipv4_addr; }",
    "set ports { type inet_proto . inet_service; }",
    "set bound { type inet_proto . inet_service . ipv4_addr; }",
    "set engine_bridges { type ifname; }",
    ...peerRouteSets,
    ...lossCounters,
  ];
  const bridges = elementsText(
    "add",
    "ip skep engine_bridges",
    [...engineBridges].map((name) => `"${name}"`),
  );
  return [
    tableText("ip skep", sets, firewallChains(udpPort)),
    peersText("add", peers),
    elementsText("add", "ip skep unchecked", uncheckedPeers),
    portsText("add", ports),
    bridges,
  ].join("");
}

export function peersText(verb: "add" | "delete", hosts: Iterable<string>): string {
  return elementsText(verb, "ip skep peers", hosts);
}

export function portsText(verb: "add" | "delete", ports: Iterable<string>): string {
  // A port is `tcp/8080`, or `tcp/8080/127.0.0.1` for one address.
  const sets = Map.groupBy([...ports], (port) => (port.includes(".") ? "bound" : "ports"));
  const elementOf = (port: string): string => port.replaceAll("/", " . ");
  return [...sets].map(([set, all]) => elementsText(verb, `ip skep ${set}`, all.map(elementOf))).join("");
}

/**
 * A jump that exists keeps its place among the user's rules. A new jump comes last in FORWARD and OUTPUT, so packets
 * that the user drops there or in DOCKER-USER stay dropped. host-firewall/ moves it before a rule that drops everything.
 */
export function acceptBatches(udpPort: number): readonly Batch[] {
  const chains = [...ownChains.map((chain) => `:${chain} - [0:0]`), ...acceptRules(udpPort)];
  return [
    { command: ["iptables-restore", "-w", lockSeconds, "--noflush"], input: `*filter\n${chains.join("\n")}\nCOMMIT\n` },
    { ...iptables(`-I ${jumps.input}`), unless: iptables(`-C ${jumps.input}`) },
    ...[jumps.forward, jumps.output].map((jump) => ({ ...iptables(`-A ${jump}`), unless: iptables(`-C ${jump}`) })),
  ];
}

export const removeFirewall: readonly Batch[] = [
  nft(noTableText("ip skep")),
  ...leaveZone,
  ...Object.values(jumps).map((jump) => optional(iptables(`-D ${jump}`))),
  ...ownChains.flatMap((chain) => [iptables(`-F ${chain}`), iptables(`-X ${chain}`)]).map(optional),
];

/**
 * The chains that keep the tasks in the ingress network from reaching each other. They see the frames of all bridges on
 * the host, and not every kernel can match a bridge's name. So the MAC addresses tell which frames belong to that
 * network. `skl*` leads to the node's balancer, which also forwards answers from outside, and `skx*` is a VXLAN device.
 */
export function isolationChains(subnet: string): readonly BaseChain[] {
  const { first, mask } = macRangeOf(subnet);
  const rules = ["saddr", "daddr"].map(
    (end) =>
      `ip daddr ${subnet} ether ${end} & ${mask} == ${first} iifname != "skl*" ip saddr != @balancers ip daddr != @balancers drop`,
  );
  // A packet from outside the subnet has kept the address of a real client.
  const ofClient = `ip saddr != ${subnet}`;
  return [
    {
      // The balancer must see a real client's packets, or it could not return the task's replies to their sender.
      name: "c_detour",
      hook: "filter hook prerouting priority -300",
      rules: [`${ofClient} ether daddr set iifname map @detours`],
    },
    {
      name: "c_fence",
      hook: "filter hook forward priority -200",
      rules: [`${ofClient} iifname "skx*" oifname "skl*" accept`, ...rules],
    },
  ];
}

export function isolationText(isolation: IngressIsolation | undefined): string {
  if (!isolation) return noTableText("bridge skep");
  const { subnet, balancers, redirect } = isolation;
  const sets = ["set balancers { type ipv4_addr; }", "map detours { type ifname : ether_addr; }"];
  return [
    tableText("bridge skep", sets, isolationChains(subnet)),
    elementsText("add", "bridge skep balancers", balancers),
    elementsText("add", "bridge skep detours", redirect ? [`"${redirect.port}" : ${macOf(redirect.balancer)}`] : []),
  ].join("");
}

export function iptables(words: string): Batch {
  return { command: ["iptables", "-w", lockSeconds, ...words.split(" ")] };
}
