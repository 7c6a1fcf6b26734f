// Reads the lists of `ip`, `bridge`, `nft` and `iptables` into tables. Entries of other programs are skipped.

import { isInnerAddress, macOf } from "../../model/index.ts";
import { ipOf } from "./address.ts";
import { balancerOf } from "./balancer/listings.ts";
import { type Batch, listInBalancer, listTable } from "./batch.ts";
import { isSameSet } from "./collections.ts";
import { acceptRules, firewallChains, iptables, isolationChains, jumps } from "./firewall.ts";
import { gatewaysOf } from "./gateway/listings.ts";
import { hostPortListCommands, hostPortsIn, reservedIn } from "./host-ports/rules.ts";
import {
  type Device,
  type Forwarding,
  isUp,
  type Neighbour,
  parseList,
  type Route,
  type RoutingRule,
} from "./iproute.ts";
import {
  bridgeName,
  type FirewallRules,
  type IngressIsolation,
  type NetworkTable,
  portName,
  type Tables,
  type VxlanPort,
} from "./kernel.ts";
import { areRulesOf, elementsIn, elementText, parseListed, rulesIn } from "./nft.ts";
import { tunnelName } from "./tunnel/tables.ts";
import { balancerAddress, balancerUplink, uplinkAddress, uplinkName } from "./uplink.ts";
import { listAliases, parseVxlanSettings, type VxlanSettings } from "./vxlan-settings.ts";

export const listCommands = {
  links: { command: ["ip", "-N", "-j", "addr", "show"] },
  vxlan: listAliases,
  forwarding: { command: ["bridge", "-j", "fdb", "show"] },
  neighbours: { command: ["ip", "-j", "neigh", "show", "nud", "permanent"] },
  firewall: listTable("ip skep"),
  isolation: listTable("bridge skep"),
  filter: iptables("-S"),
  balancerDevices: listInBalancer("ip", "-N", "-j", "addr", "show"),
  balancerRoutes: listInBalancer("ip", "-N", "-j", "-4", "route", "show", "table", "all"),
  balancerRouting: listInBalancer("ip", "-N", "-j", "-4", "rule", "show"),
  balancerRules: listInBalancer("nft", "-j", "list", "ruleset"),
  ...hostPortListCommands,
} as const satisfies Readonly<Record<string, Batch>>;

/** The standard output of each command; "" where there is nothing to list. */
export type Listings = Readonly<Record<keyof typeof listCommands, string>>;

export function tablesOf(listings: Listings): Tables {
  const links = parseList<Device>(listings.links);
  const forwarding = Map.groupBy(parseList<Forwarding>(listings.forwarding), ({ ifname }) => ifname);
  const neighbours = Map.groupBy(parseList<Neighbour>(listings.neighbours), ({ dev }) => dev);
  const settings = parseVxlanSettings(listings.vxlan);
  const ports = links.flatMap((link) => portOf(link, settings.get(link.ifname)));
  const networks = ports.map(([vni, port]): [number, NetworkTable] => {
    const name = portName(vni);
    return [vni, networkOf(port, forwarding.get(name) ?? [], neighbours.get(name) ?? [])];
  });
  const devices = parseList<Device>(listings.balancerDevices);
  const routes = parseList<Route>(listings.balancerRoutes);
  const routing = parseList<RoutingRule>(listings.balancerRouting);
  const hostPorts = hostPortsIn(listings);
  const reserved = reservedIn(links);
  const detached = links.filter(isDetached).map(({ ifname }) => ifname);
  return {
    networks: new Map(networks),
    firewall: firewallOf(listings),
    // The *uplink* is the link between the host and the load balancer's network namespace.
    hasUplink:
      hasAddress(links, uplinkName, uplinkAddress) &&
      hasAddress(devices, balancerUplink, balancerAddress) &&
      routes.some(({ dst, table }) => dst === "default" && table === undefined),
    balancer: balancerOf({ links, forwarding, devices, routes, routing, ruleset: parseListed(listings.balancerRules) }),
    gateways: gatewaysOf(links, routes, routing),
    isolation: isolationOf(listings.isolation),
    ...(hostPorts && { hostPorts }),
    ...(reserved.length > 0 && { reserved }),
    ...(detached.length > 0 && { detached }),
  };
}

/**
 * Whether a container's veth device has lost its bridge. It cannot be a new one, because the engine attaches a device
 * to its bridge before it moves the other end into the container.
 */
function isDetached({ ifname, master, link_netnsid }: Device): boolean {
  return /^veth[0-9a-f]{7}$/.test(ifname) && master === undefined && link_netnsid !== undefined;
}

function hasAddress(devices: readonly Device[], name: string, address: string): boolean {
  const device = devices.find(({ ifname }) => ifname === name);
  return isUp(device) && (device?.addr_info ?? []).some(({ local }) => local === address);
}

/** Parses a VXLAN port. A port with unknown settings equals no wanted port, so it is replaced. */
function portOf(
  device: Device,
  settings: VxlanSettings = { local: "", udpPort: 0 },
): readonly (readonly [number, VxlanPort])[] {
  // `skx4097` is the VXLAN device, or *port*, of the network with that VXLAN ID.
  const vni = Number(/^skx(\d+)$/.exec(device.ifname)?.[1] ?? Number.NaN);
  if (Number.isNaN(vni)) return [];
  return [[vni, { ...settings, mtu: device.mtu, isAttached: device.master === bridgeName(vni) && isUp(device) }]];
}

function networkOf(port: VxlanPort, forwarding: readonly Forwarding[], neighbours: readonly Neighbour[]): NetworkTable {
  // An entry that should use the WireGuard tunnel and does not counts as missing, so it is replaced.
  const entries = forwarding.filter(
    ({ dst, viaIf }) => dst === undefined || viaIf === tunnelName || !(port.isEncrypted || isInnerAddress(dst)),
  );
  const families = Map.groupBy(neighbours, ({ dst }) => (dst.includes(":") ? "ipv6" : "ipv4"));
  const remote6 = families.get("ipv6")?.map(({ dst, lladdr = "" }) => [dst, ipOf(lladdr) ?? ""] as const);
  return { port, remote: remoteOf(entries, families.get("ipv4") ?? []), ...(remote6 && { remote6: new Map(remote6) }) };
}

/**
 * The host of each remote address. An address needs three entries: its host, the bridge port towards it, and the ARP
 * answer. If one is missing, its host is "".
 */
function remoteOf(forwarding: readonly Forwarding[], neighbours: readonly Neighbour[]): ReadonlyMap<string, string> {
  const hosts = new Map<string, string>();
  const bridged = new Set<string>();
  for (const { mac, dst, master, state } of forwarding) {
    if (dst !== undefined) hosts.set(mac, dst);
    else if (master !== undefined && state === "static") bridged.add(mac);
  }
  const remote = new Map<string, string>();
  for (const { dst: ip, lladdr = "" } of neighbours) {
    const mac = macOf(ip);
    remote.set(ip, lladdr === mac && bridged.has(mac) ? (hosts.get(mac) ?? "") : "");
  }
  // A MAC address encodes its IP address, so forwarding entries without an ARP entry can be listed as incomplete.
  for (const mac of [...hosts.keys(), ...bridged]) {
    const ip = ipOf(mac);
    if (ip !== undefined && !remote.has(ip)) remote.set(ip, "");
  }
  return remote;
}

function firewallOf({ firewall, filter }: Listings): FirewallRules | undefined {
  const listed = parseListed(firewall);
  const lines = filter.split("\n").filter((line) => /SKEP-(INPUT|FORWARD|OUTPUT)/.test(line));
  if (listed.length === 0 && lines.length === 0) return undefined;
  const rules = rulesIn(listed);
  const matches = rules.flatMap(({ expr = [] }) => expr.flatMap(({ match }) => match ?? []));
  // The first rule that tests a destination port is the one for VXLAN.
  const udpPort = Number(matches.find(({ left }) => left?.payload?.field === "dport")?.right) || 0;
  const accepts = new Set(lines.filter((line) => line.startsWith("-A SKEP-")));
  const isIntact =
    areRulesOf(firewallChains(udpPort), rules) &&
    isSameSet(accepts, new Set(acceptRules(udpPort))) &&
    Object.values(jumps).every((jump) => lines.includes(`-A ${jump}`));
  const ports = ["ports", "bound"]
    .flatMap((set) => elementsIn(listed, set))
    .map((port) => elementText(port).replaceAll(" . ", "/"));
  const engineBridges = new Set(elementsIn<string>(listed, "engine_bridges"));
  const peers = new Set(elementsIn<string>(listed, "peers"));
  const uncheckedPeers = new Set(elementsIn<string>(listed, "unchecked"));
  return {
    udpPort,
    peers,
    ...(uncheckedPeers.size > 0 && { uncheckedPeers }),
    ports: new Set(ports),
    ...(engineBridges.size > 0 && { engineBridges }),
    isIntact,
  };
}

function isolationOf(listing: string): IngressIsolation | undefined {
  const listed = parseListed(listing);
  if (listed.length === 0) return undefined;
  const rules = rulesIn(listed);
  // The first rule tests the ingress subnet. If any rule is missing or altered, the subnet is given as "".
  const { prefix } = (rules[0]?.expr?.[0]?.match?.right ?? {}) as { readonly prefix?: { addr: string; len: number } };
  const subnet =
    prefix && areRulesOf(isolationChains(`${prefix.addr}/${prefix.len}`), rules) ? `${prefix.addr}/${prefix.len}` : "";
  // The one entry of `detours` redirects the frames from the ingress network's VXLAN device to this node's balancer.
  const [[port, mac] = []] = elementsIn<readonly [string, string]>(listed, "detours");
  const redirect = port && { port, balancer: ipOf(mac ?? "") ?? "" };
  return { subnet, balancers: new Set(elementsIn<string>(listed, "balancers")), ...(redirect && { redirect }) };
}
