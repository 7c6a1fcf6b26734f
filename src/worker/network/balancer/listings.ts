// Reads the kernel's lists into the balancer's tables.

import { ipOf } from "../address.js";
import { grouped, without } from "../collections.js";
import { type Device, type Forwarding, isUp, type Route } from "../iproute.js";
import { bridgeName } from "../kernel.js";
import { areRulesOf, elementsIn, type Listed, type ListedRule, rulesIn } from "../nft.js";
import { turnsOf } from "./fronts.js";
import { balancerChains, balancerTable } from "./rules.js";
import { type Balancer, type BalancerRules, type Leg, legName } from "./tables.js";

export interface BalancerLists {
  /** The host's devices, and their bridge entries by device. */
  readonly links: readonly Device[];
  readonly forwarding: ReadonlyMap<string, readonly Forwarding[]>;
  /** The lists of the balancer's namespace. */
  readonly devices: readonly Device[];
  readonly routes: readonly Route[];
  readonly ruleset: readonly Listed[];
}

export function balancerOf(lists: BalancerLists): Balancer {
  const legs = new Map<number, Leg>();
  for (const port of lists.links) {
    const vni = /^skl(\d+)$/.exec(port.ifname)?.[1];
    if (vni !== undefined) legs.set(Number(vni), legOf(Number(vni), port, lists));
  }
  return { legs, rules: rulesOf(lists.ruleset) };
}

function legOf(vni: number, port: Device, { devices, routes, forwarding, ruleset }: BalancerLists): Leg {
  const name = legName(vni);
  const device = devices.find(({ ifname }) => ifname === name);
  const addresses = device?.addr_info?.filter(({ family }) => family === "inet") ?? [];
  const own = addresses.find(({ prefixlen }) => prefixlen !== 32);
  const routed = routes.filter(({ dev, protocol }) => dev === name && protocol === "static").map(({ dst }) => dst);
  const bridged = (forwarding.get(port.ifname) ?? [])
    .filter(({ state }) => state === "static")
    .flatMap(({ mac }) => ipOf(mac) ?? []);
  const isPlugged =
    port.master === bridgeName(vni) && isUp(port) && isUp(device) && ruleset.some(({ rule }) => rule?.table === name);
  const remains = [...without(routed, new Set(bridged)), ...without(bridged, new Set(routed))];
  return {
    link: { address: own ? `${own.local}/${own.prefixlen}` : "", mtu: port.mtu, isPlugged },
    vips: new Set(addresses.filter(({ prefixlen }) => prefixlen === 32).flatMap(({ local }) => local ?? [])),
    standIns: new Set(without(routed, new Set(remains))),
    ...(remains.length > 0 && { remains }),
  };
}

type Jump = readonly [key: unknown, verdict: { readonly goto?: { readonly target: string } }];

function rulesOf(ruleset: readonly Listed[]): BalancerRules | undefined {
  const rules = rulesIn(ruleset).filter(({ table }) => table === balancerTable);
  const jumps = [...elementsIn<Jump>(ruleset, "addresses"), ...elementsIn<Jump>(ruleset, "ports")];
  const byChain = grouped(rules, ({ chain }) => chain);
  const names = jumps.map(([, verdict]) => verdict.goto?.target ?? "");
  const maps = backendMapsOf(ruleset);
  const fronts = new Map(names.map((front) => [front, backendsOf(front, byChain.get(front) ?? [], maps)]));
  const fixed = rules.filter(({ chain }) => !fronts.has(chain));
  const backends = [...fronts.values()].flat();
  const turns = [...maps.values()].reduce((sum, { size }) => sum + size, 0);
  const isWhole = !backends.includes("") && backends.length === turns + fronts.size;
  if (!isWhole || !areRulesOf(balancerChains, fixed)) return undefined;
  return { fronts, lost: new Set(elementsIn<string>(ruleset, "lost")) };
}

type Turn = readonly [key: number, to: string | { readonly concat: readonly unknown[] }];
type BackendMaps = ReadonlyMap<string, ReadonlyMap<number, Turn[1]>>;

function backendMapsOf(ruleset: readonly Listed[]): BackendMaps {
  const maps = ruleset.flatMap(({ map }) => (map?.name.startsWith("backends/") ? map : []));
  return new Map(maps.map(({ name, elem = [] }) => [name, new Map(elem as readonly Turn[])]));
}

/** "" stands for a part that is missing or altered. */
function backendsOf(front: string, rules: readonly ListedRule[], maps: BackendMaps): readonly string[] {
  const { addr, port } = rules.at(-1)?.expr?.at(-1)?.dnat ?? {};
  if (typeof addr !== "string") return [""];
  const last = port === undefined ? addr : `${addr}:${port}`;
  if (rules.length === 1) return [last];
  const { map, offset } = turnsOf(front);
  const turns = maps.get(map);
  const count = rules[0]?.expr?.at(-2)?.mangle?.value?.numgen;
  if (rules.length > 2 || !turns || count?.offset !== offset || count.mod > turns.size + 1) return [""];
  const others = Array.from({ length: count.mod - 1 }, (_, turn) => turns.get(offset + turn) ?? "");
  return [...others.map((to) => (typeof to === "string" ? to : to.concat.join(":"))), last];
}
