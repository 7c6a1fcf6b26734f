// Tells the leader whether this host supports overlay networks, and with which address and MTU. It also lists the
// host's routes, which new subnets must avoid. Pure: the input is the output of `ip -j`.
//
// The *data-path address* is the address from which the host sends VXLAN packets, as with Docker's `--data-path-addr`.
// For example, a cloud host advertises 203.0.113.1, and has 10.0.0.5 on eth0:
//
// 1. No interface has 203.0.113.1, so that address belongs to a NAT router. The data-path address is 10.0.0.5.
// 2. The result has eth0's MTU and the route 10.0.0.0/24, and `missing` is empty.
// 3. Suppose that peers have reached this node at 192.168.7.2 instead, on a VPN that the manager is on too. If the VPN
//    is still down after a reboot, the node keeps that address. `missing` then says that no interface has it.

import { isIpv6, type Log, listSome, parseCidr } from "../../base/index.ts";
import type { OverlayAbility } from "../../gen/skep/v1/objects.ts";
import { isPrivateAddress, ownAddressesMax, privateRangeOf, subnet6Text } from "../../model/index.ts";
import type { DataPath } from "./kernel.ts";

/** @limit Networks: routes of a host that new subnets avoid, private ones first; the node logs the others */
const routesMax = 256;
/** Routes that one line of the log names. */
const loggedMax = 20;

/** The output of `ip -j`. */
export interface HostNetwork {
  readonly links: readonly Link[];
  readonly routes: readonly { readonly dst: string; readonly dev?: string; readonly prefsrc?: string }[];
  /** The source address for packets to `towards`; "" if the host cannot reach it. */
  readonly source: string;
}

interface Link {
  readonly ifname: string;
  readonly mtu: number;
  readonly addr_info: readonly {
    readonly local?: string;
    readonly prefixlen?: number;
    readonly scope?: string;
    readonly temporary?: boolean;
  }[];
}

export function abilityOf(dataPath: DataPath, host: HostNetwork): OverlayAbility {
  const dataPathAddr = dataPathAddressOf(dataPath, host);
  const link = linkWith(dataPathAddr, host);
  const first = [dataPathAddr, dataPath.advertised ?? ""].filter((address) => linkWith(address, host));
  const able = {
    missing: "",
    dataPathAddr,
    mtu: link?.mtu ?? 0,
    routes: routesOf(host).slice(0, routesMax),
    own: { addresses: [...new Set([...first, ...addressesOf(host)])].slice(0, ownAddressesMax) },
  };
  if (dataPathAddr === "") return { ...able, missing: `this node has no route to ${dataPath.towards || "a manager"}` };
  return !link && dataPathAddr === dataPath.inUse
    ? { ...able, missing: `no network device has the data-path address ${dataPathAddr}` }
    : able;
}

/** Reports the routes and addresses that `abilityOf` leaves out, once for each change. */
export class Surplus {
  readonly #log: Log;
  #routes = "";
  #addresses = 0;

  constructor(log: Log) {
    this.#log = log;
  }

  note(host: HostNetwork): void {
    const routes = listSome(routesOf(host).slice(routesMax), loggedMax);
    if (routes !== "" && routes !== this.#routes)
      // @log A new overlay network can get a subnet that overlaps these routes, and hide their hosts from its tasks. If they are in the swarm's address pool, create networks with `--subnet`.
      this.#log.warn("too many host routes for new subnets to avoid", { routes });
    this.#routes = routes;
    const addresses = new Set(addressesOf(host)).size;
    if (addresses > ownAddressesMax && addresses !== this.#addresses)
      this.#log.info("peers try only the first addresses of this host", { addresses, tried: ownAddressesMax });
    this.#addresses = addresses;
  }
}

function addressesOf({ links }: HostNetwork): readonly string[] {
  return links.filter(({ ifname }) => !isContainerDevice(ifname)).flatMap(lastingAddresses);
}

/** If they do not all fit, the private ones come first, because an address pool is nearly always private. */
function routesOf({ links, routes }: HostNetwork): readonly string[] {
  const subnets6 = links.filter(({ ifname }) => !isContainerDevice(ifname)).flatMap(subnets6Of);
  const all = [...new Set([...routes.flatMap(subnetOf), ...subnets6])];
  if (all.length <= routesMax) return all;
  return [...all.filter(isPrivateAddress), ...all.filter((route) => !isPrivateAddress(route))];
}

/**
 * The IPv4 address from which this host sends frames. An address that is on no device belongs to a router with NAT,
 * unless other nodes have sent their frames there. A host without IPv4 keeps its IPv6 address.
 */
function dataPathAddressOf({ address, inUse = "", manager = "" }: DataPath, host: HostNetwork): string {
  // `inUse` is the address to which other nodes send already. If it is the configured one, it stays.
  if (address === inUse && address !== "") return address;
  const route = host.routes.find(({ dst }) => dst === "default");
  const ofRoute = host.links.filter(({ ifname }) => ifname === route?.dev).flatMap(lastingAddresses);
  // A manager reaches its own address through the loopback device.
  const source = address === "" || !host.source.startsWith("127.") ? host.source : "";
  const own = [address, source, route?.prefsrc ?? "", ...ofRoute].filter((each) => linkWith(each, host));
  const found = own.find((each) => !isIpv6(each)) ?? own[0] ?? address;
  // A VPN or a second device may come up after the daemon. Until then, the route to the manager leads to the internet.
  const range = privateRangeOf(inUse);
  return range && range === privateRangeOf(manager) && range !== privateRangeOf(found) ? inUse : found;
}

/** Whether the device belongs to Skep, the engine or local virtual machines. Other hosts do not reach its address. */
export function isContainerDevice(name: string): boolean {
  return /^(lo$|skep0$|sk[lnwx]\d|docker|br-[\da-f]{12}$|veth|virbr|lx[cd]br|cni|podman)/.test(name);
}

function lastingAddresses({ addr_info }: Link): readonly string[] {
  return addr_info.flatMap(({ local, scope = "global", temporary }) =>
    local && scope === "global" && !temporary ? local : [],
  );
}

function subnets6Of({ addr_info }: Link): readonly string[] {
  return addr_info.flatMap(({ local = "", prefixlen, scope = "global", temporary }) => {
    const subnet = isIpv6(local) && scope === "global" && !temporary && parseCidr(`${local}/${prefixlen}`);
    return subnet ? subnet6Text(subnet) : [];
  });
}

function linkWith(address: string, { links }: HostNetwork): Link | undefined {
  return links.find(({ addr_info }) => addr_info.some(({ local }) => local === address));
}

export function unable(missing: string): OverlayAbility {
  return { missing, dataPathAddr: "", mtu: 0, routes: [] };
}

/** Leaves out the default route and the routes of Skep's own bridges and tunnel. */
function subnetOf({ dst, dev = "" }: HostNetwork["routes"][number]): readonly string[] {
  if (dst === "default" || /^sk[nw]/.test(dev)) return [];
  return [dst.includes("/") ? dst : `${dst}/32`];
}
