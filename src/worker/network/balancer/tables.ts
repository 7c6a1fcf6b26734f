// The tables of a node's load balancer. The balancer is a network namespace with an interface in each overlay network,
// and an uplink to the host. It treats virtual addresses and published ports alike: both are frontends that lead to
// backends.

import type { ClientSets } from "../client-address/rules.ts";
import { type SourceSets } from "./sources.ts";

export interface Balancer {
  /** By VXLAN network id. */
  readonly interfaces: ReadonlyMap<number, BalancerInterface>;
  /** Undefined: the rules are missing or altered. */
  readonly rules: BalancerRules | undefined;
}

export const noBalancer: Balancer = { interfaces: new Map(), rules: undefined };

/** The balancer's place in one network. */
export interface BalancerInterface {
  readonly link: InterfaceLink;
  /** The virtual addresses of the network's services, and its gateway. The interface answers ARP for them. */
  readonly vips: ReadonlySet<string>;
  /**
   * Addresses of this node's tasks that no container has, such as that of a task that has ended. The interface takes
   * their packets. It refuses the packets unless the address has a frontend.
   */
  readonly proxyAddresses: ReadonlySet<string>;
  /** Proxy addresses for which the kernel has either the route or the bridge entry, but not both. */
  readonly partialProxyAddresses?: readonly string[];
  /** Set when the network's tasks may leave through the uplink. */
  readonly isOutbound?: true;
  /** The other balancers of the ingress network, each with a route for the replies to its clients. Absent: none. */
  readonly senders?: ReadonlySet<string>;
  /** The IPv6 gateway with its prefix. */
  readonly gateway6?: string;
}

export interface InterfaceLink {
  /** The node's own address with the network's prefix, such as 10.0.1.251/24. Backends see it as their client. */
  readonly address: string;
  readonly mtu: number;
  /** Whether the link is complete, up, and attached to its bridge. */
  readonly isAttached: boolean;
}

export interface BalancerRules extends SourceSets {
  readonly frontends: Frontends;
  /** The addresses of tasks that are gone with their nodes. Connections to them are reset. */
  readonly lost: ReadonlySet<string>;
  /** Other former backends on Down nodes. Only pending handshakes are reset, so that clients retry. Absent: none. */
  readonly avoided?: ReadonlySet<string>;
  /** The addresses among `vips` that are gateways. Absent: none. */
  readonly gateways?: ReadonlySet<string>;
  /** Absent: the balancer is not in the ingress network. */
  readonly clients?: ClientSets;
}

/**
 * The sorted backends of each frontend. The frontend `ip/4097/10.0.1.2` leads to addresses such as `10.0.1.11`. The
 * frontend `tcp/8080` leads to addresses with ports, such as `10.0.0.11:80`. A frontend without backends is absent, and
 * refuses.
 */
export type Frontends = ReadonlyMap<string, readonly string[]>;

export type BalancerChange =
  | { readonly kind: "add interface"; readonly vni: number; readonly link: InterfaceLink }
  | { readonly kind: "set outbound"; readonly vni: number; readonly isOutbound: boolean }
  | { readonly kind: "add gateway6" | "remove gateway6"; readonly vni: number; readonly address: string }
  /** Removes the interface with its addresses. */
  | { readonly kind: "remove interface"; readonly vni: number }
  | {
      readonly kind:
        | "add vip"
        | "remove vip"
        | "add sender"
        | "remove sender"
        | "add proxy address"
        | "remove proxy address";
      readonly vni: number;
      readonly ip: string;
    }
  /**
   * Goes from one set of rules to another in one transaction. Then it ends the UDP flows to backends that left.
   * Without `from` it replaces all rules.
   */
  | { readonly kind: "balance"; readonly from: BalancerRules | undefined; readonly to: BalancerRules };

/** Stands for the uplink in a frontend for host ports (see host-ports/tables.ts). No network has this VXLAN id. */
export const uplinkVni = 0;

/** The frontend for an address in one network. */
export function addressFrontend(vni: number, ip: string): string {
  return `ip/${vni}/${ip}`;
}

export function parseFrontend(
  frontend: string,
): { readonly vni: number; readonly ip: string } | { readonly protocol: string; readonly port: number } {
  const [protocol = "", number, ip] = frontend.split("/");
  return ip === undefined ? { protocol, port: Number(number) } : { vni: Number(number), ip };
}

/** The name of an interface's end in the balancer. */
export function interfaceName(vni: number): string {
  return `n${vni}`;
}

/** The name of an interface's end on the network's bridge. */
export function interfacePortName(vni: number): string {
  return `skl${vni}`;
}
