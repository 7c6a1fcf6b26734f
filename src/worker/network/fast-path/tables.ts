// The tables of the fast path, one for each network: what the kernel should have, what it has, and the difference.

import { macOf } from "../../../model/index.ts";
import type { Batch } from "../batch.ts";
import { without } from "../collections.ts";
import type { Device } from "../iproute.ts";
import { bridgeName, type Tables } from "../kernel.ts";
import { elementsIn, elementsText, type Listed, noTableText, rulesIn } from "../nft.ts";
import type { KnownNetwork } from "../rows.ts";
import { vxlanBytes } from "../tunnel/tables.ts";
import { chainFor, chainsOf, declarations, setNames } from "./rules.ts";

/** The hyphen keeps Skep's firewall watcher from mistaking the removal of a bridge port's chain for a reload. */
export const tablePrefix = "skep-fast-";
/** Marks the rules. When their text changes, the mark must change, too. */
const ruleMark = "skep fast 2";

/** The headers of IP and TCP. */
const headerBytes = { ipv4: 40, ipv6: 60 };

export const listPorts: Batch = { command: ["ip", "-j", "link", "show"] };
export const listTables: Batch = { command: ["nft", "-j", "list", "ruleset", "netdev"] };

type Sets = Readonly<Record<(typeof setNames)[number], ReadonlySet<string>>>;

/** One network on the *fast path*, whose nft rules hand a frame from one device of a bridge straight to another. */
export interface FastNetwork {
  /** Set for the ingress network. */
  readonly ingressSubnet: string | undefined;
  /** The largest TCP segment that fits the paths to all peers. Absent: every packet of the network fits. */
  readonly segmentMax?: number;
  readonly sets: Sets;
}

/** By VXLAN network id. */
export type FastNetworks = ReadonlyMap<number, FastNetwork>;

/** `pathMtu`: the largest VXLAN packet that fits all paths. */
export function fastNetworks(
  networks: readonly KnownNetwork[],
  tables: Tables,
  local: string,
  pathMtu = Number.POSITIVE_INFINITY,
): FastNetworks {
  const wanted = new Map<number, FastNetwork>();
  const none = new Set<string>();
  for (const { head, index } of networks) {
    const isolation = head.ingress ? tables.isolation : undefined;
    // The ingress network gets no fast path until the rules that keep its tasks apart are wanted for this subnet.
    if (head.ingress && isolation?.subnet !== head.subnet) continue;
    // The rules use three nft sets. `own`: the MAC addresses of this node's endpoints. `balancers`: the addresses of
    // the load balancers. `relayed`: the addresses of local tasks for which this node's balancer answers.
    const own = new Set([...index.on(local)].map(({ ip }) => macOf(ip)));
    const relayed = isolation && tables.balancer.interfaces.get(head.vni)?.proxyAddresses;
    const sets = { own, balancers: isolation?.balancers ?? none, relayed: relayed ?? none };
    const mtu = pathMtu - vxlanBytes;
    // If the path to some peer is too narrow for the network's MTU, TCP is told to send smaller segments.
    const narrow = mtu < head.mtu && { segmentMax: mtu - (head.subnet6 ? headerBytes.ipv6 : headerBytes.ipv4) };
    wanted.set(head.vni, { ingressSubnet: isolation?.subnet, ...narrow, sets });
  }
  return wanted;
}

/** The transaction that turns the listed tables into the desired tables, and the number of their ports. */
export function fastPathChange(
  listed: readonly Listed[],
  links: readonly Device[],
  wanted: FastNetworks,
): { readonly text: string; readonly ports: number } {
  const have = Map.groupBy(listed, tableOf);
  const bridges = Map.groupBy(links, ({ master }) => master ?? "");
  const names = new Set([...wanted.keys()].map((vni) => `${tablePrefix}${vni}`));
  const surplus = without(have.keys(), names).filter((name) => new RegExp(`^${tablePrefix}\\d+$`).test(name));
  const texts = surplus.map((name) => noTableText(`netdev ${name}`));
  let ports = 0;
  for (const [vni, network] of wanted) {
    const hooks = hooksOf(vni, bridges.get(bridgeName(vni)) ?? []);
    ports += hooks.size;
    texts.push(tableChange(`netdev ${tablePrefix}${vni}`, have.get(`${tablePrefix}${vni}`) ?? [], network, hooks));
  }
  return { text: texts.join(""), ports };
}

function tableOf({ table, chain, set, map, rule }: Listed): string {
  return table?.name ?? (chain ?? set ?? map ?? rule)?.table ?? "";
}

interface Hook {
  readonly device: string;
  readonly target: string;
}

/**
 * One base chain for each port of the bridge, by chain name. Depending on the kernel, a chain is deleted with its
 * device, stays without one, or takes the next device of that name. The name has the device's index, so a new device
 * always gets a new chain.
 */
function hooksOf(vni: number, ports: readonly Device[]): ReadonlyMap<string, Hook> {
  return new Map(
    ports.flatMap(({ ifname: device, ifindex }) => {
      const target = chainFor(vni, device);
      return target === undefined ? [] : [[`p_${device}_${ifindex}`, { device, target }] as const];
    }),
  );
}

function tableChange(
  table: string,
  listed: readonly Listed[],
  { ingressSubnet, segmentMax, sets }: FastNetwork,
  hooks: ReadonlyMap<string, Hook>,
): string {
  const chains = chainsOf(ingressSubnet, segmentMax);
  const mark = [ruleMark, ingressSubnet, segmentMax].filter(Boolean).join(" ");
  const ruleText = (chain: string, rule: string): string => `add rule ${table} ${chain} ${rule} comment "${mark}"\n`;
  // An intact table only gets the differences. Any other table is written anew.
  const isKept = isIntact(listed, chains, mark);
  const kept = isKept ? listed : [];
  const hooked = new Set(kept.flatMap(({ chain }) => (chain && !chains.has(chain.name) ? chain.name : [])));
  const fixed = [
    `${noTableText(table)}table ${table} {\n  ${declarations.join("\n  ")}\n}\n`,
    ...[...chains.keys()].map((chain) => `add chain ${table} ${chain}\n`),
    ...[...chains].flatMap(([chain, rules]) => rules.map((rule) => ruleText(chain, rule))),
  ];
  const elements = setNames.flatMap((name) => {
    const have = new Set(elementsIn<string>(kept, name));
    const set = `${table} ${name}`;
    return [
      elementsText("delete", set, without(have, sets[name])),
      elementsText("add", set, without(sets[name], have)),
    ];
  });
  const removed = without(hooked, hooks).map(
    (chain) => `flush chain ${table} ${chain}\ndelete chain ${table} ${chain}\n`,
  );
  const added = [...hooks].flatMap(([chain, { device, target }]) => {
    if (hooked.has(chain)) return [];
    // The fast path comes after the ingress chains of other programs, so their drops still hold.
    const hook = `type filter hook ingress device "${device}" priority 1000;`;
    return [`add chain ${table} ${chain} { ${hook} }\n`, ruleText(chain, `goto ${target}`)];
  });
  return [...(isKept ? [] : fixed), ...elements, ...removed, ...added].join("");
}

/** Whether the table has all of Skep's chains and rules, and no others. */
function isIntact(listed: readonly Listed[], chains: ReadonlyMap<string, readonly string[]>, mark: string): boolean {
  const rules = rulesIn(listed);
  const byChain = Map.groupBy(rules, ({ chain }) => chain);
  const names = new Set([...chains.keys(), ...listed.flatMap(({ chain }) => chain?.name ?? [])]);
  // The chain of a bridge port, `p_DEVICE_INDEX`, has exactly one rule.
  const countOf = (name: string): number | undefined => (/^p_\w+$/.test(name) ? 1 : chains.get(name)?.length);
  return (
    rules.every(({ comment }) => comment === mark) &&
    [...names].every((name) => (byChain.get(name)?.length ?? 0) === countOf(name))
  );
}
