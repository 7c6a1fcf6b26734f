// Reads the kernel's lists into the balancer's tables.

import { ipOf } from "../address.ts";
import { clientSetsIn, sendersIn } from "../client-address/rules.ts";
import { without } from "../collections.ts";
import { outboundGroup } from "../gateway/tables.ts";
import { type Device, type Forwarding, isUp, type Route, type RoutingRule } from "../iproute.ts";
import { bridgeName } from "../kernel.ts";
import { areRulesOf, elementsIn, elementText, type Listed, type ListedRule, rulesIn } from "../nft.ts";
import { backendKeysOf } from "./frontends.ts";
import { balancerChains, balancerTable } from "./rules.ts";
import { sourceSets } from "./sources.ts";
import { type Balancer, type BalancerInterface, type BalancerRules, interfaceName } from "./tables.ts";

/** The number of `proto static`. */
const staticProtocol = "4";

export interface BalancerLists {
  /** The host's devices, and their bridge entries by device. */
  readonly links: readonly Device[];
  readonly forwarding: ReadonlyMap<string, readonly Forwarding[]>;
  /** The lists of the balancer's namespace. */
  readonly devices: readonly Device[];
  readonly routes: readonly Route[];
  readonly routing: readonly RoutingRule[];
  readonly ruleset: readonly Listed[];
}

export function balancerOf(lists: BalancerLists): Balancer {
  const interfaces = new Map<number, BalancerInterface>();
  for (const port of lists.links) {
    // `skl4097` is the host's end of the balancer's interface in the network with the VXLAN ID 4097.
    const vni = /^skl(\d+)$/.exec(port.ifname)?.[1];
    if (vni !== undefined) interfaces.set(Number(vni), interfaceOf(Number(vni), port, lists));
  }
  return { interfaces, rules: rulesOf(lists.ruleset) };
}

function interfaceOf(
  vni: number,
  port: Device,
  { devices, routes, routing, forwarding, ruleset }: BalancerLists,
): BalancerInterface {
  const name = interfaceName(vni);
  const device = devices.find(({ ifname }) => ifname === name);
  const addresses = device?.addr_info?.filter(({ family }) => family === "inet") ?? [];
  // The interface's own address has the network's prefix. The /32 addresses are virtual IPs.
  const own = addresses.find(({ prefixlen }) => prefixlen !== 32);
  const routed = routes
    .filter(({ dev, protocol }) => dev === name && protocol === staticProtocol)
    .map(({ dst }) => dst);
  const bridged = (forwarding.get(port.ifname) ?? [])
    .filter(({ state }) => state === "static")
    .flatMap(({ mac }) => ipOf(mac) ?? []);
  const isAttached =
    port.master === bridgeName(vni) && isUp(port) && isUp(device) && ruleset.some(({ rule }) => rule?.table === name);
  // A *proxy address* is a local task's address that the balancer answers for. It needs a route and a bridge entry.
  const partialProxyAddresses = [...without(routed, new Set(bridged)), ...without(bridged, new Set(routed))];
  const gateway6 = device?.addr_info?.find(({ family, local }) => family === "inet6" && !local?.startsWith("fe80:"));
  const senders = sendersIn(name, routes, routing);
  return {
    link: { address: own ? `${own.local}/${own.prefixlen}` : "", mtu: port.mtu, isAttached },
    vips: new Set(addresses.filter(({ prefixlen }) => prefixlen === 32).flatMap(({ local }) => local ?? [])),
    proxyAddresses: new Set(without(routed, new Set(partialProxyAddresses))),
    ...(partialProxyAddresses.length > 0 && { partialProxyAddresses }),
    ...(device?.group === String(outboundGroup) && { isOutbound: true }),
    ...(senders.size > 0 && { senders }),
    ...(gateway6 && { gateway6: `${gateway6.local}/${gateway6.prefixlen}` }),
  };
}

type Jump = readonly [key: unknown, verdict: { readonly goto?: { readonly target: string } }];

/** Undefined: the rules are missing or altered. A *frontend* is a virtual IP or a port, and has one chain. */
function rulesOf(ruleset: readonly Listed[]): BalancerRules | undefined {
  const rules = rulesIn(ruleset).filter(({ table }) => table === balancerTable);
  const jumps = [...elementsIn<Jump>(ruleset, "addresses"), ...elementsIn<Jump>(ruleset, "ports")];
  const byChain = Map.groupBy(rules, ({ chain }) => chain);
  const names = jumps.map(([, verdict]) => verdict.goto?.target ?? "");
  const maps = backendMapsOf(ruleset);
  const frontends = new Map(
    names.map((frontend) => [frontend, backendsOf(frontend, byChain.get(frontend) ?? [], maps)]),
  );
  const fixed = rules.filter(({ chain }) => !frontends.has(chain));
  const backends = [...frontends.values()].flat();
  const entries = [...maps.values()].reduce((sum, { size }) => sum + size, 0);
  // A frontend's last backend is in its rule, and all others are in a map. Any further map entry is a stray.
  const isIntact = !backends.includes("") && backends.length === entries + frontends.size;
  if (!isIntact || !areRulesOf(balancerChains, fixed)) return undefined;
  const gateways = new Set(elementsIn<string>(ruleset, "gateways"));
  const avoided = new Set(elementsIn<string>(ruleset, "avoided"));
  const clients = clientSetsIn(ruleset);
  return {
    frontends,
    lost: new Set(elementsIn<string>(ruleset, "lost")),
    ...(avoided.size > 0 && { avoided }),
    ...(gateways.size > 0 && { gateways }),
    ...sourceSets((name) => elementsIn(ruleset, name).map(elementText)),
    ...(clients && { clients }),
  };
}

type BackendEntry = readonly [key: number, to: string | { readonly concat: readonly unknown[] }];
type BackendMaps = ReadonlyMap<string, ReadonlyMap<number, BackendEntry[1]>>;

function backendMapsOf(ruleset: readonly Listed[]): BackendMaps {
  const maps = ruleset.flatMap(({ map }) => (map?.name.startsWith("backends/") ? map : []));
  return new Map(maps.map(({ name, elem = [] }) => [name, new Map(elem as readonly BackendEntry[])]));
}

/** "" stands for a part that is missing or altered. */
function backendsOf(frontend: string, rules: readonly ListedRule[], maps: BackendMaps): readonly string[] {
  const { addr, port } = rules.at(-1)?.expr?.at(-1)?.dnat ?? {};
  if (typeof addr !== "string") return [""];
  const last = port === undefined ? addr : `${addr}:${port}`;
  if (rules.length === 1) return [last];
  const { map, offset } = backendKeysOf(frontend);
  const entries = maps.get(map);
  // With several backends, the first rule has a round-robin counter: `numgen inc mod BACKENDS offset FIRST_KEY`.
  const count = rules[0]?.expr?.at(-2)?.mangle?.value?.numgen;
  if (rules.length > 2 || !entries || count?.offset !== offset || count.mod > entries.size + 1) return [""];
  const others = Array.from({ length: count.mod - 1 }, (_, position) => entries.get(offset + position) ?? "");
  return [...others.map((to) => (typeof to === "string" ? to : to.concat.join(":"))), last];
}
