// Reads a host's links and routes. Pure.
import { type Cidr, parseRange, startsIn } from "../../base/index.ts";
import { isPrivateAddress } from "../../model/index.ts";
import type { Context, Host, Route, SystemFacts } from "./facts.ts";

/** Whether every address of `inner` lies in `outer`. Each is a subnet or an address. */
export function contains(outer: string, inner: string): boolean {
  const big = parseRange(outer);
  const small = parseRange(inner);
  return big !== undefined && small !== undefined && big.prefix <= small.prefix && startsIn(small, big);
}

export function overlaps(a: string, b: string): boolean {
  return contains(a, b) || contains(b, a);
}

export function prefixOf(subnet: string): Cidr["prefix"] {
  return parseRange(subnet)?.prefix ?? 0;
}

/** `skep0` leads to the tasks, `skn…` are the bridges of overlay networks, and `skw0` is the WireGuard tunnel. */
export function isSkepDevice(name: string): boolean {
  return /^(skep0$|skn|skw0$)/.test(name);
}

export function isEngineBridge(name: string): boolean {
  return /^(docker0|docker_gwbridge|br-[\da-f]{12})$/.test(name);
}

export function routeTo({ routes = [] }: SystemFacts, address: string): Route | undefined {
  return routes.filter(({ to }) => contains(to, address)).sort((a, b) => prefixOf(b.to) - prefixOf(a.to))[0];
}

/** The host's own address for packets to `peer`, or else to the internet; "" if it has none. */
export function addressFacing(host: SystemFacts, peer = "0.0.0.0"): string {
  const real = host.links.filter(({ name }) => name !== "lo" && !isSkepDevice(name) && !isEngineBridge(name));
  const route = routeTo(host, peer);
  const link = real.find(({ name }) => name === route?.device);
  return (link && route?.source) ?? (link ?? real[0])?.addresses[0] ?? "";
}

/** The MTU of the device that carries overlay traffic; 0 if it is unknown. */
export function mtuOf(host: Host): number {
  const linkWith = (address: string) => host.links.find(({ addresses }) => addresses.includes(address));
  return (linkWith(host.dataPathAddress) ?? linkWith(addressFacing(host)))?.mtu ?? 0;
}

/** Whether the host uses a public address, so that its traffic with the other hosts goes through the tunnel. */
export function isPublic({ dataPathAddress, address }: Host): boolean {
  return ![dataPathAddress, address].every((each) => each === "" || isPrivateAddress(each));
}

export function needsTunnel(host: Host, { trafficEncryption }: Context): boolean {
  return trafficEncryption === "always" || (trafficEncryption !== "off" && isPublic(host));
}
