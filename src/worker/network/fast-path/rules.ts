// The nft rules of the fast path, which hands a frame from one port of a network's bridge straight to another port.
// The frame then skips the bridge and the host's firewall hooks. Every frame that no rule takes passes the bridge.
//
// No rule names a destination. The kernel learns from the frames which port has a MAC address, and soon forgets it. So
// the rules stay right without a daemon: when a container is replaced, or an address moves.

import { interfacePortName } from "../balancer/tables.ts";
import { portName } from "../kernel.ts";

/**
 * Frames for a device that was just removed are lost until its entry expires. A container needs longer than this to
 * come back with the same address.
 */
const learnedMs = 200;
/**
 * Busy local or remote addresses of one network on a node's fast path; others use the bridge.
 * The kernel collects expired entries once a second, so a busy address takes six entries.
 */
const busyMax = 1_000;
const learned = `flags dynamic,timeout; timeout ${learnedMs}ms; size ${busyMax * 6};`;

/** The sets that the daemon fills. None of them lists the tasks of other nodes. */
export const setNames = ["own", "balancers", "relayed"] as const;

export const declarations: readonly string[] = [
  // The MAC addresses of this node's endpoints. A task on another node cannot claim them.
  "set own { type ether_addr; }",
  "set balancers { type ipv4_addr; }",
  // The addresses of local tasks that no container has, and that this node's balancer answers for.
  "set relayed { type ipv4_addr; }",
  // Kernels before 6.5 cannot test whether a map has a key, so `heard` repeats the keys of `local`.
  `set heard { type ether_addr; ${learned} }`,
  `map local { type ether_addr : iface_index; ${learned} }`,
  `map remote { type ether_addr : iface_index; ${learned} }`,
  // A balancer answers for a relayed address with its own MAC address, so only the IP address can be learned.
  `map local_relays { type ipv4_addr : iface_index; ${learned} }`,
  `map remote_relays { type ipv4_addr : iface_index; ${learned} }`,
];

/**
 * These rules record the port at which a sender's MAC address was seen. That frame itself passes the bridge, so the
 * bridge's own entry never ages. Skep's MAC addresses begin with 02:42.
 */
const learnLocal = "ether saddr @own add @local { ether saddr : iif } add @heard { ether saddr }";
const learnRemote =
  "ether saddr != @own ether saddr & ff:ff:00:00:00:00 == 02:42:00:00:00:00 add @remote { ether saddr : iif }";
const toLocal = "fwd to ether daddr map @local";
const toRemote = "fwd to ether daddr map @remote";
/**
 * With br_netfilter, the bridge holds a fragment until it has the whole datagram. So all fragments must take the same
 * way as the one that teaches an address. IPv6's fragment header has the number 44.
 */
const bridgeFragments = ["ip frag-off & 0x3fff != 0 accept", "ip6 nexthdr 44 accept"];

/** The rules by their chain. A frame from another node never goes back out, so no frame can circle. */
export function chainsOf(
  ingressSubnet: string | undefined,
  segmentMax?: number,
): ReadonlyMap<string, readonly string[]> {
  const chains = ingressSubnet === undefined ? overlayChains : ingressChains(ingressSubnet);
  // Without this rule the kernel asks the sender for smaller packets by ICMP, which a client's firewall may drop.
  const clamp = segmentMax === undefined ? [] : [`tcp flags syn tcp option maxseg size set ${segmentMax}`];
  const c_peer = [...clamp, ...(chains.c_peer ?? [])];
  const ofPorts = Object.entries({ ...chains, c_peer }).map(
    ([name, rules]) => [name, [...bridgeFragments, ...rules]] as const,
  );
  return new Map<string, readonly string[]>([["c_send", [toLocal, toRemote]], ...ofPorts]);
}

// A sender that is already known takes the fast path. Otherwise its frame teaches its port, and passes the bridge.
const fromLocal = [...["ip", "ip6"].map((type) => `ether type ${type} ether saddr @heard goto c_send`), learnLocal];

/** The chains for frames from a container, from the node's load balancer, and from other nodes through VXLAN. */
const overlayChains = {
  c_task: fromLocal,
  c_balancer: fromLocal,
  c_peer: [learnRemote, ...["ip", "ip6"].map((type) => `ether type ${type} ${toLocal}`)],
};

/**
 * The chains of the fast path. These rules take only packets that the bridge's isolation would pass unchanged
 * (`isolationChains`). So the bridge still filters each packet between two tasks, and leads the packets of real clients
 * through the balancer.
 */
function ingressChains(subnet: string): Readonly<Record<string, readonly string[]>> {
  const heard = "ether type ip ether saddr @heard";
  return {
    c_task: [`${heard} ip daddr @balancers goto c_send`, `${heard} ip daddr != ${subnet} goto c_send`, learnLocal],
    c_balancer: [
      "ip saddr @relayed ip daddr @balancers add @local_relays { ip saddr : iif }",
      `${heard} ether daddr != @own fwd to ip daddr map @remote_relays`,
      `${heard} goto c_send`,
      learnLocal,
    ],
    c_peer: [
      learnRemote,
      `ether type ip ip saddr @balancers ${toLocal}`,
      "ether type ip ip saddr @balancers fwd to ip daddr map @local_relays",
      `ether type ip ip saddr ${subnet} ip daddr @balancers add @remote_relays { ip saddr : iif } ${toLocal}`,
    ],
  };
}

/** The chain for the frames from a port of the network's bridge. Undefined: neither Skep nor the engine made the port. */
export function chainFor(vni: number, device: string): string | undefined {
  if (device === portName(vni)) return "c_peer";
  if (device === interfacePortName(vni)) return "c_balancer";
  return /^veth[0-9a-f]{7}$/.test(device) ? "c_task" : undefined;
}
