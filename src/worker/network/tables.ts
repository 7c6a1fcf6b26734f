// Derives the tables that the kernel should have from the rows of this node.

import { ipv6Of, isEncrypted } from "../../model/index.js";
import { type Balancer, noBalancer, parseFront } from "./balancer/tables.js";
import { isBalancer, portFront, wantedBalancer } from "./balancer/wanted.js";
import type { Fence, NetworkTable, Tables } from "./kernel.js";
import type { KnownNetwork } from "./rows.js";
import { wantedTunnel } from "./tunnel/tables.js";

/** The UDP port for VXLAN frames, if the cluster has not chosen another. */
export const defaultUdpPort = 4789;

export const noTables: Tables = {
  networks: new Map(),
  guard: undefined,
  hasUplink: false,
  balancer: noBalancer,
  fence: undefined,
};

/** `local`: this host's data-path address. */
export function wantedTables(networks: readonly KnownNetwork[], local: string): Tables {
  if (networks.length === 0) return noTables;
  const tables = new Map<number, NetworkTable>();
  const peers = new Set<string>();
  let udpPort = defaultUdpPort;
  for (const network of networks) {
    const { vni, mtu } = network.head;
    udpPort = network.head.udpPort || defaultUdpPort;
    const far = network.index.far(local);
    for (const host of network.index.peers(local)) peers.add(host);
    const port = {
      local,
      udpPort,
      mtu,
      isPlugged: true,
      ...(isEncrypted(network.head) && { isEncrypted: true as const }),
    };
    tables.set(vni, { port, far, ...far6Of(network, far) });
  }
  const ingress = networks.filter(({ head }) => head.ingress);
  return {
    networks: tables,
    guard: { udpPort, peers, ports: new Set(ingress.flatMap(portsOf)), isWhole: true },
    hasUplink: true,
    balancer: wantedBalancer(networks, local),
    fence: ingress.map(fenceOf).at(-1),
    tunnel: wantedTunnel(networks, local, udpPort),
  };
}

function far6Of({ head }: KnownNetwork, far: NetworkTable["far"]): Pick<NetworkTable, "far6"> {
  return head.subnet6 ? { far6: new Map([...far.keys()].map((ip) => [ipv6Of(head, ip) ?? "", ip])) } : {};
}

function portsOf(ingress: KnownNetwork): readonly string[] {
  return [...ingress.services()]
    .flatMap(({ ports }) => ports)
    .map((port) => (port.hostIp && port.hostIp !== "0.0.0.0" ? `${portFront(port)}/${port.hostIp}` : portFront(port)));
}

function fenceOf(ingress: KnownNetwork): Fence {
  const balancers = [...ingress.endpoints()].filter(isBalancer).map(({ ip }) => ip);
  return { subnet: ingress.head.subnet, balancers: new Set(balancers) };
}

/**
 * Adds to these tables the kernel's entries for networks that this node does not remember. A leader may still name
 * them.
 */
export function withUnknown(known: Tables, have: Tables): Tables {
  if (!have.guard) return known;
  const udpPort = known.guard?.udpPort ?? have.guard.udpPort;
  const peers = new Set([...have.guard.peers, ...(known.guard?.peers ?? [])]);
  const networks = new Map([...have.networks, ...known.networks]);
  const ports = (known.fence && known.guard?.ports) || have.guard.ports;
  return {
    networks,
    guard: { udpPort, peers, ports, isWhole: true },
    hasUplink: have.hasUplink || known.hasUplink,
    balancer: have.hasUplink ? withUnknownFronts(known, have.balancer) : known.balancer,
    fence: known.fence ?? have.fence,
    tunnel: known.tunnel ?? have.tunnel,
  };
}

function withUnknownFronts({ networks, balancer, fence }: Tables, have: Balancer): Balancer {
  if (!balancer.rules) return have;
  const unknown = [...(have.rules?.fronts ?? [])].filter(([front]) => {
    const at = parseFront(front);
    return "vni" in at ? !networks.has(at.vni) : !fence;
  });
  return {
    legs: new Map([...have.legs, ...balancer.legs]),
    rules: { ...balancer.rules, fronts: new Map([...unknown, ...balancer.rules.fronts]) },
  };
}
