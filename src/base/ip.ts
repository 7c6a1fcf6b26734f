// IP addresses and subnets as numbers. ipaddr.js also reads forms that Go refuses, such as `10.1` and `010.0.0.1`, so
// this file admits only Go's.

import ipaddr from "ipaddr.js";

export interface Cidr {
  readonly bits: 32 | 128;
  readonly first: bigint;
  readonly prefix: number;
}

/** "10.0.1.9" as a number of 32 bits; undefined for other text. */
export function parseIpv4(text: string): number | undefined {
  if (!/^(0|[1-9]\d{0,2})(\.(0|[1-9]\d{0,2})){3}$/.test(text)) return undefined;
  const octets = text.split(".").map(Number);
  return octets.every((octet) => octet <= 255) ? octets.reduce((value, octet) => value * 256 + octet) : undefined;
}

/** "fd00::c" or "::ffff:10.0.1.9" as a number of 128 bits; undefined for other text. */
export function parseIpv6(text: string): bigint | undefined {
  const tail = text.slice(text.lastIndexOf(":") + 1);
  const ipv4 = parseIpv4(tail);
  // A dotted tail is parsed as two groups of zeros, and its value is added at the end.
  const hex = ipv4 === undefined ? text : `${text.slice(0, -tail.length)}0:0`;
  // Refuses a group of five digits, and a single colon at either end.
  if (!/^[\da-f:]{2,39}$/i.test(hex) || /\w{5}|^:\w|\w:$/.test(hex)) return undefined;
  // `::` must stand for at least one group.
  if (!ipaddr.IPv6.isValid(hex) || (hex.includes("::") && hex.split(/\w+/).length > 8)) return undefined;
  return ipaddr.IPv6.parse(hex).parts.reduce((value, part) => (value << 16n) + BigInt(part), 0n) + BigInt(ipv4 ?? 0);
}

export function ipv4Text(address: number): string {
  return [24, 16, 8, 0].map((shift) => (address >>> shift) & 255).join(".");
}

/** The shortest form, as the kernel's tools print it. */
export function ipv6Text(address: bigint): string {
  const parts = Array.from({ length: 8 }, (_, at) => Number(BigInt.asUintN(16, address >> BigInt(112 - 16 * at))));
  return new ipaddr.IPv6(parts).toRFC5952String();
}

/** Whether the text is an IP address. An IPv6 address may name its interface: `fe80::1%eth0`. */
export function isAddress(text: string): boolean {
  return parseIpv4(text) !== undefined || isIpv6(text);
}

export function isIpv6(text: string): boolean {
  return parseIpv6(text.replace(/%.+/, "")) !== undefined;
}

/** "10.0.1.0/24" or "fd00::/64"; host bits are dropped. Undefined for other text. */
export function parseCidr(text: string): Cidr | undefined {
  const [, address = "", length] = /^([^/]+)\/(\d{1,3})$/.exec(text) ?? [];
  const value = parseIpv4(address) ?? parseIpv6(address);
  const prefix = Number(length);
  const bits = typeof value === "number" ? 32 : 128;
  if (value === undefined || prefix > bits) return undefined;
  const hostBits = BigInt(bits - prefix);
  return { bits, first: (BigInt(value) >> hostBits) << hostBits, prefix };
}

/** Like `parseCidr`, but an address counts as a subnet of its own. */
export function parseRange(text: string): Cidr | undefined {
  return parseCidr(text.includes("/") ? text : `${text}/${text.includes(":") ? 128 : 32}`);
}

/** Whether the first address of `inner` lies in `outer`. */
export function startsIn(inner: Cidr | undefined, outer: Cidr): boolean {
  const hostBits = BigInt(outer.bits - outer.prefix);
  return inner?.bits === outer.bits && inner.first >> hostBits === outer.first >> hostBits;
}

/** `10.0.0.1` and 2377 of `10.0.0.1:2377`, `fd00::1` of `[fd00::1]:2377`. Undefined: it is no `host[:port]`. */
export function splitHostPort(text: string, defaultPort: number): { host: string; port: number } | undefined {
  if (isIpv6(text)) return { host: text, port: defaultPort };
  const [, bracketed, plain, digits] = /^(?:\[([^\]]+)\]|([^:/\s]+))(?::(\d{1,5}))?$/.exec(text) ?? [];
  const host = bracketed ?? plain;
  const port = Number(digits ?? defaultPort);
  return host !== undefined && port <= 65_535 ? { host, port } : undefined;
}

export function joinAddress(host: string, port: number): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}
