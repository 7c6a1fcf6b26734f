// IPv6 in overlay networks. A container has the same host number in both subnets, so IPv6 addresses need no rows.

import { type Cidr, ipv4Text, ipv6Text, parseCidr, parseIpv4, parseIpv6, startsIn } from "../../base/index.ts";
import type { IpamConfig, NetworkSpec } from "../../gen/skep/v1/specs.ts";
import { parseSubnet, subnetSize } from "./subnet.ts";

export interface DualSubnet {
  readonly subnet: string;
  readonly subnet6?: string | undefined;
}

/** 10.0.1.12 in 10.0.1.0/24 is fd00::c in fd00::/64. Undefined: the network has no IPv6. */
export function ipv6Of({ subnet, subnet6 }: DualSubnet, ip: string): string | undefined {
  if (!subnet6) return undefined;
  const four = parseSubnet(subnet);
  const six = parseSubnet6(subnet6);
  const address = parseIpv4(ip);
  if (!four || !six || address === undefined) return undefined;
  return ipv6Text(six.first + BigInt(address - four.first));
}

/** The reverse of `ipv6Of`. Undefined: no container can have this address. */
export function ipv4ForIpv6({ subnet, subnet6 = "" }: DualSubnet, ip6: string): string | undefined {
  const four = parseSubnet(subnet);
  const six = parseSubnet6(subnet6);
  const address = parseIpv6(ip6);
  if (!four || !six || address === undefined) return undefined;
  const host = address - six.first;
  return host >= 0n && host < subnetSize(four) ? ipv4Text(four.first + Number(host)) : undefined;
}

/** "fd00::/64"; host bits are dropped. Undefined for other text. */
export function parseSubnet6(text: string): Cidr | undefined {
  return text.includes(":") ? parseCidr(text) : undefined;
}

export function subnet6Text({ first, prefix }: Pick<Cidr, "first" | "prefix">): string {
  return `${ipv6Text(first)}/${prefix}`;
}

export function subnets6Overlap(a: string, b: string): boolean {
  const one = parseSubnet6(a);
  const other = parseSubnet6(b);
  if (one === undefined || other === undefined) return false;
  return startsIn(one, other) || startsIn(other, one);
}

/** The subnet that the user chose, otherwise a private /64 that follows from the network's random id. */
export function subnet6Of(id: string, spec: NetworkSpec | undefined): string | undefined {
  if (!spec?.ipv6) return undefined;
  const idHash = id
    .split("")
    .reduce((sum, letter) => BigInt.asUintN(56, sum * 131n + BigInt(letter.charCodeAt(0))), 0n);
  const asked = parseSubnet6(ipv6Config(spec)?.subnet ?? "");
  // The 64 bits of the prefix are 0xfd, which marks a unique local address, and 56 bits of the hash.
  const derived = { first: (0xfdn << 120n) | (idHash << 64n), prefix: 64 };
  return subnet6Text(asked ?? derived);
}

export function ipv4Config(spec: NetworkSpec | undefined): IpamConfig | undefined {
  return spec?.ipam.find((config) => !isIpv6Config(config));
}

export function ipv6Config(spec: NetworkSpec | undefined): IpamConfig | undefined {
  return spec?.ipam.find(isIpv6Config);
}

export function isIpv6Config({ subnet }: IpamConfig): boolean {
  return subnet.includes(":");
}
