// Decides from a host's addresses and routes whether it can take part in overlay networks, and how. Pure.

import type { OverlayAbility } from "../../gen/skep/v1/objects.js";
import { lostAddressText } from "../../model/index.js";
import type { DataPath } from "./kernel.js";

/** The maximum number of routes that a host reports. A host with more routes is a router. */
const routesMax = 256;

/** The output of `ip -j`. */
export interface HostNetwork {
  readonly links: readonly {
    readonly ifname: string;
    readonly mtu: number;
    readonly addr_info: readonly { readonly local?: string }[];
  }[];
  readonly routes: readonly { readonly dst: string; readonly dev?: string }[];
  /** The source address for packets to `towards`; "" if the host cannot reach it. */
  readonly source: string;
}

export function abilityOf({ address, towards }: DataPath, { links, routes, source }: HostNetwork): OverlayAbility {
  const dataPathAddr = address || source;
  const link = links.find(({ addr_info }) => addr_info.some(({ local }) => local === dataPathAddr));
  const able = {
    missing: "",
    dataPathAddr,
    mtu: link?.mtu ?? 0,
    routes: routes.flatMap(subnetOf).slice(0, routesMax),
  };
  if (dataPathAddr === "") return { ...able, missing: `this node has no route to ${towards || "a manager"}` };
  if (dataPathAddr.includes(":"))
    return { ...able, missing: `the data-path address ${dataPathAddr} is no IPv4 address` };
  if (!link) return { ...able, missing: lostAddressText + dataPathAddr };
  return able;
}

export function unable(missing: string): OverlayAbility {
  return { missing, dataPathAddr: "", mtu: 0, routes: [] };
}

/** Leaves out the default route and the routes of Skep's own bridges. */
function subnetOf({ dst, dev = "" }: HostNetwork["routes"][number]): readonly string[] {
  if (dst === "default" || dev.startsWith("skn")) return [];
  return [dst.includes("/") ? dst : `${dst}/32`];
}
