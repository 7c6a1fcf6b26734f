// The tables of a node's load balancer. The balancer is a network namespace with a leg in each overlay network, and an
// uplink to the host. It treats virtual addresses and published ports alike: both are fronts that lead to backends.

export interface Balancer {
  /** By VXLAN network id. */
  readonly legs: ReadonlyMap<number, Leg>;
  /** Undefined: the rules are missing or altered. */
  readonly rules: BalancerRules | undefined;
}

export const noBalancer: Balancer = { legs: new Map(), rules: undefined };

/** The balancer's place in one network. */
export interface Leg {
  readonly link: LegLink;
  /** The virtual addresses of the network's services. The leg answers ARP for them. */
  readonly vips: ReadonlySet<string>;
  /**
   * Addresses of this node's tasks that no container has. The leg takes their packets. It refuses the packets unless
   * the address has a front.
   */
  readonly standIns: ReadonlySet<string>;
  /** Stand-ins for which the kernel has only a part of the entries. */
  readonly remains?: readonly string[];
}

export interface LegLink {
  /** The node's own address with the network's prefix, such as 10.0.1.251/24. Backends see it as their client. */
  readonly address: string;
  readonly mtu: number;
  /** Whether the link is complete, up, and attached to its bridge. */
  readonly isPlugged: boolean;
}

export interface BalancerRules {
  readonly fronts: Fronts;
  /** The addresses of tasks on lost nodes. Connections to them are reset. */
  readonly lost: ReadonlySet<string>;
}

/**
 * The sorted backends of each front. The front `ip/4097/10.0.1.2` leads to addresses such as `10.0.1.11`. The front
 * `tcp/8080` leads to addresses with ports, such as `10.0.0.11:80`. A front without backends is absent, and refuses.
 */
export type Fronts = ReadonlyMap<string, readonly string[]>;

export type BalancerChange =
  | { readonly kind: "add leg"; readonly vni: number; readonly link: LegLink }
  /** Removes the leg with its addresses. */
  | { readonly kind: "remove leg"; readonly vni: number }
  | {
      readonly kind: "add vip" | "remove vip" | "add stand-in" | "remove stand-in";
      readonly vni: number;
      readonly ip: string;
    }
  /**
   * Goes from one set of rules to another in one transaction. Then it ends the UDP flows to backends that left.
   * Without `from` it replaces all rules.
   */
  | { readonly kind: "balance"; readonly from: BalancerRules | undefined; readonly to: BalancerRules };

/** The front for an address in one network. */
export function addressFront(vni: number, ip: string): string {
  return `ip/${vni}/${ip}`;
}

export function parseFront(
  front: string,
): { readonly vni: number; readonly ip: string } | { readonly protocol: string; readonly port: number } {
  const [protocol = "", number, ip] = front.split("/");
  return ip === undefined ? { protocol, port: Number(number) } : { vni: Number(number), ip };
}

/** The name of a leg's end in the balancer. */
export function legName(vni: number): string {
  return `n${vni}`;
}

/** The name of a leg's end on the network's bridge. */
export function legPortName(vni: number): string {
  return `skl${vni}`;
}
