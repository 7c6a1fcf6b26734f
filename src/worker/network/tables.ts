// Derives the tables that the kernel should have from the rows of this node.

import type { MeshPort } from "../../gen/skep/v1/dispatcher.ts";
import { ipv6Of, isEncrypted } from "../../model/index.ts";
import { mergeSources } from "./balancer/sources.ts";
import { type Balancer, noBalancer, parseFrontend } from "./balancer/tables.ts";
import { isBalancer, portFrontend, wantedBalancer } from "./balancer/wanted.ts";
import { noGateways } from "./gateway/tables.ts";
import { type IngressIsolation, type NetworkTable, portName, type Tables } from "./kernel.ts";
import type { KnownNetwork } from "./rows.ts";

/** The UDP port for VXLAN frames, if the cluster has not chosen another. */
export const defaultUdpPort = 4789;

export const noTables: Tables = {
  networks: new Map(),
  firewall: undefined,
  hasUplink: false,
  balancer: noBalancer,
  gateways: noGateways,
  isolation: undefined,
};

/**
 * Returns the VXLAN, firewall and load balancer entries for the overlay networks, as the leader has described them.
 * `withGateways` and `withTunnel` complete the tables. `local`: this host's data-path address. `successors`: maps the
 * former load balancer port of an HTTP route to its present one.
 */
export function wantedTables(
  networks: readonly KnownNetwork[],
  local: string,
  successors?: ReadonlyMap<number, number>,
): Tables {
  if (networks.length === 0) return noTables;
  const tables = new Map<number, NetworkTable>();
  const peers = new Set<string>();
  let udpPort = defaultUdpPort;
  for (const network of networks) {
    const { vni, mtu } = network.head;
    udpPort = network.head.udpPort || defaultUdpPort;
    const remote = network.index.remote(local);
    for (const host of network.index.peers(local)) peers.add(host);
    const port = {
      local,
      udpPort,
      mtu,
      isAttached: true,
      ...(isEncrypted(network.head) && { isEncrypted: true as const }),
    };
    tables.set(vni, { port, remote, ...remote6Of(network, remote) });
  }
  const ingress = networks.filter(({ head }) => head.ingress);
  const balancer = wantedBalancer(networks, local, successors);
  return {
    networks: tables,
    firewall: { udpPort, peers, ports: new Set(ingress.flatMap(portsOf)), isIntact: true },
    hasUplink: true,
    balancer,
    gateways: noGateways,
    isolation: ingress.map((network) => isolationOf(network, balancer)).at(-1),
  };
}

/** In a network with IPv6, maps the IPv6 address of each endpoint on another host to its IPv4 address. */
function remote6Of({ head }: KnownNetwork, remote: NetworkTable["remote"]): Pick<NetworkTable, "remote6"> {
  return head.subnet6 ? { remote6: new Map([...remote.keys()].map((ip) => [ipv6Of(head, ip) ?? "", ip])) } : {};
}

function portsOf(ingress: KnownNetwork): readonly string[] {
  return [...ingress.services()].flatMap(({ ports }) => ports).map(portRule);
}

/** The port's element of `FirewallRules.ports`. */
export function portRule(port: MeshPort): string {
  return port.hostIp && port.hostIp !== "0.0.0.0" ? `${portFrontend(port)}/${port.hostIp}` : portFrontend(port);
}

/** Collects what the rules that isolate the ingress network need: its subnet, and the balancers' addresses in it. */
function isolationOf(ingress: KnownNetwork, { interfaces }: Balancer): IngressIsolation {
  const balancers = [...ingress.endpoints()].filter(isBalancer).map(({ ip }) => ip);
  const { subnet, gateway, vni } = ingress.head;
  const [balancer] = interfaces.get(vni)?.link.address.split("/") ?? [];
  return {
    subnet,
    balancers: new Set([...balancers, gateway]),
    ...(balancer && { redirect: { port: portName(vni), balancer } }),
  };
}

/**
 * Adds to the `known` tables what the kernel has (`have`) for networks that this node does not remember, so that those
 * entries are not removed. A leader may still say that the node needs them.
 */
export function withUnknown(known: Tables, have: Tables): Tables {
  if (!have.firewall) return known;
  const udpPort = known.firewall?.udpPort ?? have.firewall.udpPort;
  const peers = new Set([...have.firewall.peers, ...(known.firewall?.peers ?? [])]);
  const networks = new Map([...have.networks, ...known.networks]);
  // Only a node that remembers the ingress network has `isolation`. Any other keeps the kernel's published ports.
  const ports = (known.isolation && known.firewall?.ports) || have.firewall.ports;
  return {
    networks,
    firewall: { udpPort, peers, ports, engineBridges: have.firewall.engineBridges, isIntact: true },
    hasUplink: have.hasUplink || known.hasUplink,
    balancer: have.hasUplink ? withUnknownFrontends(known, have.balancer) : known.balancer,
    gateways: {
      ...known.gateways,
      hasRouting: known.gateways.hasRouting || have.gateways.hasRouting,
      ipv6: known.gateways.ipv6 === "absent" && have.hasUplink ? have.gateways.ipv6 : known.gateways.ipv6,
    },
    isolation: known.isolation ?? have.isolation,
    tunnel: known.tunnel ?? have.tunnel,
  };
}

/** The same for the load balancer's frontends: a virtual IP in one network (`vni`), or a published port. */
function withUnknownFrontends({ networks, balancer, isolation }: Tables, have: Balancer): Balancer {
  if (!balancer.rules) return have;
  // The kernel's frontends that must stay: those of unknown networks, and all ports while the ingress one is unknown.
  const unknown = [...(have.rules?.frontends ?? [])].filter(([frontend]) => {
    const at = parseFrontend(frontend);
    return "vni" in at ? !networks.has(at.vni) : !isolation;
  });
  const addresses = [...have.interfaces].flatMap(([vni, { vips }]) => (networks.has(vni) ? [] : [...vips]));
  const gateways = new Set([
    ...addresses.filter((ip) => have.rules?.gateways?.has(ip)),
    ...(balancer.rules.gateways ?? []),
  ]);
  return {
    interfaces: new Map([...have.interfaces, ...balancer.interfaces]),
    rules: {
      ...balancer.rules,
      frontends: new Map([...unknown, ...balancer.rules.frontends]),
      ...(gateways.size > 0 && { gateways }),
      ...mergeSources([have.rules ?? {}, balancer.rules]),
      ...(!isolation && have.rules?.clients && { clients: have.rules.clients }),
    },
  };
}
