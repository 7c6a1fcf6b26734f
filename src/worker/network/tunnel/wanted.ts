// Adds the WireGuard tunnel, which encrypts overlay traffic between hosts, to the state that the kernel should have.

import { without } from "../collections.ts";
import type { NetworkTable, Tables } from "../kernel.ts";
import { type Tunnel, vxlanBytes } from "./tables.ts";

/** How this node's frames reach the other hosts. */
export interface PathPlan {
  /** The tunnel's device and peers. Undefined: no peer needs it, or this node cannot encrypt. */
  readonly tunnel: Omit<Tunnel, "udpPort" | "vnis" | "isIntact"> | undefined;
  /** The address to which each host's frames go. A missing host gets no frames. Undefined: each host's own address. */
  readonly destinations: ReadonlyMap<string, string> | undefined;
  /** The hosts that need the tunnel and cannot have it. None of their frames are accepted. */
  readonly blocked: ReadonlySet<string>;
  /** The largest VXLAN packet that fits all paths. */
  readonly mtu: number;
}

export const plainPaths: PathPlan = {
  tunnel: undefined,
  destinations: undefined,
  blocked: new Set(),
  mtu: Number.POSITIVE_INFINITY,
};

const noPeers = { mtu: 0, inner: "", isAliased: false, sealed: new Set<string>(), peers: new Map() };

/** Also drops the blocked hosts from the firewall's peers, and points each VXLAN entry at its host's destination. */
export function withTunnel(all: Tables, { tunnel, destinations, blocked }: PathPlan): Tables {
  const tables = withoutPeers(all, blocked);
  const encrypted = [...tables.networks].filter(([, { port }]) => port.isEncrypted);
  // An encrypted network needs the device and its firewall rules even without a peer.
  const needed = tunnel ?? (encrypted.length > 0 ? noPeers : undefined);
  const networks = new Map([...tables.networks].map(([vni, table]) => [vni, redirected(table, destinations)]));
  if (!needed || !tables.firewall) return { ...tables, networks };
  const mtu = Math.max(needed.mtu, ...encrypted.map(([, { port }]) => port.mtu + vxlanBytes));
  const vnis = new Set(encrypted.map(([vni]) => vni));
  return { ...tables, networks, tunnel: { ...needed, udpPort: tables.firewall.udpPort, mtu, vnis, isIntact: true } };
}

function withoutPeers(tables: Tables, hosts: ReadonlySet<string>): Tables {
  if (!tables.firewall || hosts.size === 0) return tables;
  return { ...tables, firewall: { ...tables.firewall, peers: new Set(without(tables.firewall.peers, hosts)) } };
}

/** Caches the results of `redirected`, because a comparison of two tables skips a map that is the same object. */
const redirections = new WeakMap<NetworkTable["remote"], readonly [PathPlan["destinations"], NetworkTable["remote"]]>();

function redirected(table: NetworkTable, destinations: PathPlan["destinations"]): NetworkTable {
  if (!destinations) return table;
  const [knownFor, known] = redirections.get(table.remote) ?? [];
  if (known && knownFor === destinations) return { ...table, remote: known };
  const remote = new Map<string, string>();
  for (const [ip, host] of table.remote) {
    const destination = destinations.get(host);
    if (destination !== undefined) remote.set(ip, destination);
  }
  redirections.set(table.remote, [destinations, remote]);
  return { ...table, remote };
}
