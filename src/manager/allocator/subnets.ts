// Decides what a network gets once, before any task joins it: VXLAN id, subnet, gateway and largest packet. Pure.

import type { Network, NetworkAllocation, Node } from "../../gen/skep/v1/objects.ts";
import {
  addressesWithin,
  defaultAddressPool,
  defaultSubnetSize,
  encryptionBytes,
  ingressVxlanId,
  ipv4Config,
  ipv4Text,
  ipv6MtuMin,
  overlayMtuOf,
  overlayUnsupportedReason,
  parseSubnet,
  requestedMtu,
  requestedVxlanId,
  type Subnet,
  subnet6Of,
  subnetLast,
  subnetSize,
  subnets6Overlap,
  subnetsOverlap,
  subnetText,
  tunnelledMtuOf,
  vxlanBytes,
} from "../../model/index.ts";

/** The largest packet on an Ethernet of 1,500 bytes. It is used until a node has said what its network carries. */
const defaultMtu = 1_450;
/** The ingress network has an address for each node and each task with a port. So it is large if the pool is large. */
const largeIngress = { prefix: 20, poolPrefixMax: 16 };

export interface SubnetContext {
  /**
   * The swarm's address pools, such as "10.0.0.0/8", and the size of the subnets cut from them. Empty and 0 mean
   * Docker's.
   */
  readonly pools: readonly string[];
  readonly subnetSize: number;
  /** All other networks, with removed ones that still have containers. */
  readonly networks: readonly Network[];
  readonly nodes: readonly Node[];
  /** As in the cluster's spec. */
  readonly trafficEncryption?: string | undefined;
}

export type Allocated =
  | { readonly kind: "given"; readonly allocation: NetworkAllocation }
  /** `reason`: a clause that follows the network's name. */
  | { readonly kind: "none"; readonly reason: string };

export function allocationOf(network: Network, context: SubnetContext): Allocated {
  const asked = ipv4Config(network.spec);
  const taken = context.networks.flatMap(({ name, allocation }) => {
    const subnet = parseSubnet(allocation?.subnet ?? "");
    return subnet ? [{ ...subnet, name }] : [];
  });
  const subnet = asked
    ? parseSubnet(asked.subnet)
    : freeSubnet(taken, context, network.spec?.ingress ? ingressSubnet : defaultSubnet);
  if (subnet === undefined) {
    const pools = poolsOf(context).join(", ");
    return unallocated(`has no subnet: other networks and the nodes' routes have exhausted the address pool ${pools}`);
  }
  const holder = taken.find((other) => subnetsOverlap(other, subnet));
  if (holder)
    return unallocated(
      `is waiting for the subnet ${subnetText(subnet)}: containers are still attached to network ${holder.name}`,
    );
  const vni = vniOf(network, context.networks);
  if (vni === undefined)
    return unallocated("is waiting for its vxlan id: containers are still attached to the network that had it");
  const gateway = asked?.gateway || ipv4Text(subnet.first + 1);
  return withIpv6(network, context, { vni, subnet: subnetText(subnet), gateway, mtu: mtuOf(network, context) });
}

function withIpv6({ id, spec }: Network, { networks }: SubnetContext, allocation: NetworkAllocation): Allocated {
  const subnet6 = subnet6Of(id, spec);
  if (subnet6 === undefined) return { kind: "given", allocation };
  const holder = networks.find((other) => subnets6Overlap(other.allocation?.subnet6 ?? "", subnet6));
  if (holder)
    return unallocated(`is waiting for the subnet ${subnet6}: containers are still attached to network ${holder.name}`);
  const { mtu } = allocation;
  if (mtu < ipv6MtuMin)
    return unallocated(`needs an MTU of ${ipv6MtuMin} bytes for IPv6, but one node supports only ${mtu}`);
  return { kind: "given", allocation: { ...allocation, subnet6 } };
}

function unallocated(reason: string): Allocated {
  return { kind: "none", reason };
}

function poolsOf({ pools }: SubnetContext): readonly string[] {
  return pools.length > 0 ? pools : defaultAddressPool;
}

/** The VXLAN id the user chose, otherwise the lowest free one. */
function vniOf({ spec }: Network, networks: readonly Network[]): number | undefined {
  const taken = new Set(networks.map(({ allocation }) => allocation?.vni));
  const asked = spec && requestedVxlanId(spec);
  if (asked !== undefined) return taken.has(asked) ? undefined : asked;
  if (spec?.ingress && !taken.has(ingressVxlanId)) return ingressVxlanId;
  // An id that another network asked for is reserved, even if that network did not get it yet.
  for (const other of networks) if (other.spec && !other.allocation) taken.add(requestedVxlanId(other.spec));
  let vni = ingressVxlanId + 1;
  while (taken.has(vni)) vni += 1;
  return vni;
}

/** A subnet in the pools that overlaps no network and no route of a node. */
function freeSubnet(
  taken: readonly Subnet[],
  context: SubnetContext,
  choose: typeof defaultSubnet,
): Subnet | undefined {
  const prefix = context.subnetSize || defaultSubnetSize;
  const asked = context.networks.flatMap(({ spec, allocation }) =>
    allocation ? [] : subnetsIn(ipv4Config(spec)?.subnet),
  );
  const routes = context.nodes.flatMap(({ description }) => description?.overlay?.routes.flatMap(subnetsIn) ?? []);
  for (const pool of poolsOf(context).flatMap(subnetsIn)) {
    const hosts = context.nodes.flatMap((node) =>
      addressesWithin(pool, node).flatMap((text) => subnetsIn(`${text}/32`)),
    );
    // A route over the whole pool, such as one to all private addresses, does not say which parts of the pool are in
    // use.
    const narrow = routes.filter((route) => route.first > pool.first || subnetLast(route) < subnetLast(pool));
    const found = choose(pool, prefix, [...taken, ...asked, ...hosts, ...narrow]);
    if (found) return found;
  }
  return undefined;
}

function subnetsIn(text = ""): readonly Subnet[] {
  const subnet = parseSubnet(text);
  return subnet ? [subnet] : [];
}

/** Skips the first subnet of the pool, as Docker does. In a small pool the ingress network needs it. */
function defaultSubnet(pool: Subnet, prefix: number, taken: readonly Subnet[]): Subnet | undefined {
  return firstFree(pool, prefix, pool.prefix < prefix ? [{ first: pool.first, prefix }, ...taken] : taken);
}

/** Chooses the ingress subnet. A large one comes from the pool's end, because users and hosts prefer its start. */
function ingressSubnet(pool: Subnet, prefix: number, taken: readonly Subnet[]): Subnet | undefined {
  const isLarge = pool.prefix <= largeIngress.poolPrefixMax;
  const large = isLarge ? lastFree(pool, Math.min(prefix, largeIngress.prefix), taken) : undefined;
  return large ?? firstFree(pool, prefix, taken);
}

function lastFree(pool: Subnet, prefix: number, taken: readonly Subnet[]): Subnet | undefined {
  // Flips the address space, so that the search for the first free subnet finds the last.
  const mirrored = (subnet: Subnet): Subnet => ({ first: 2 ** 32 - 1 - subnetLast(subnet), prefix: subnet.prefix });
  const found = firstFree(mirrored(pool), prefix, taken.map(mirrored));
  return found && mirrored(found);
}

function firstFree(pool: Subnet, prefix: number, taken: readonly Subnet[]): Subnet | undefined {
  const size = subnetSize({ first: 0, prefix });
  let { first } = pool;
  for (const other of [...taken].sort((a, b) => a.first - b.first)) {
    if (other.first >= first + size) break;
    const last = subnetLast(other);
    if (last >= first) first = Math.ceil((last + 1) / size) * size;
  }
  return first + size - 1 <= subnetLast(pool) ? { first, prefix } : undefined;
}

/**
 * The largest packet that every node can carry. As in Docker, the user's option names the path between the nodes, so
 * the headers are taken from it.
 */
function mtuOf({ spec }: Network, { nodes, trafficEncryption }: SubnetContext): number {
  const capable = nodes.filter((node) => overlayUnsupportedReason(node) === "");
  const known = capable.map(overlayMtuOf).filter((mtu) => mtu > 0);
  const least = known.length > 0 ? Math.min(...known) : defaultMtu;
  const headers = Math.max(
    vxlanBytes(),
    ...capable.map(({ description }) => vxlanBytes(description?.overlay?.dataPathAddr)),
  );
  const asked = (spec && requestedMtu(spec)) || Number.POSITIVE_INFINITY;
  // A node that encrypts its traffic sends it through a WireGuard tunnel, whose headers need space too.
  const tunnelled = capable.flatMap((node) => tunnelledMtuOf(node, trafficEncryption) ?? []);
  // The tunnel carries larger packets too, in fragments. So it never makes a network too narrow for IPv6.
  const inTunnel = Math.max(Math.min(...tunnelled), spec?.ipv6 ? ipv6MtuMin : 0);
  return Math.min(Math.min(least, asked - headers) - encryptionBytes(spec), inTunnel);
}
