// Detects that the host's own firewall drops all of Skep's forwarded traffic. It compares nftables counters before and
// after all other forward chains, which works with any firewall program.
//
// A warning needs two findings: no packet of a kind passes, and another chain drops by default without accepting Skep's
// device. So a rule that blocks one client causes none.

import { parseOutput } from "../../../base/index.ts";
import type { Batch } from "../batch.ts";
import { bridgeGroup } from "../gateway/tables.ts";
import type { BaseChain } from "../nft.ts";
import { uplinkName } from "../uplink.ts";

/** Frames inside an overlay network pass the host's firewall only with br_netfilter. */
const traffic = {
  overlay: {
    match: `iifgroup ${bridgeGroup}`,
    name: "packets inside overlay networks",
    remedy: "packets from skn* to skn*",
  },
  outbound: {
    match: `iifname "${uplinkName}" ct state new`,
    name: "outbound connections of tasks",
    remedy: `packets from and to ${uplinkName}`,
  },
  published: {
    match: `oifname "${uplinkName}" ct state new`,
    name: "connections to published ports",
    remedy: `packets from and to ${uplinkName}`,
  },
} as const;

export type Traffic = keyof typeof traffic;
const kinds = Object.keys(traffic) as readonly Traffic[];

/** One packet may be between the two counters while they are read. */
const lostMin = 2;

/** Skep's own forward chains have a lower priority, so the packets that they drop do not count. */
const priorities = { entered: -9, passed: 1_000 } as const;

export const lossCounters: readonly string[] = Object.keys(priorities).flatMap((stage) =>
  kinds.map((kind) => `counter ${kind}_${stage} {}`),
);

export const lossChains: readonly BaseChain[] = Object.entries(priorities).map(([stage, priority]) => ({
  name: `c_${stage}`,
  hook: `filter hook forward priority ${priority}`,
  rules: kinds.map((kind) => `${traffic[kind].match} counter name ${kind}_${stage} accept`),
}));

export const listCounters: Batch = { command: ["nft", "-j", "list", "counters", "table", "ip", "skep"], mayFail: true };

/** Packets by the name of their counter. */
export type Counts = ReadonlyMap<string, number>;

export function countsIn(listing: string): Counts {
  type Listed = { readonly nftables: readonly { readonly counter?: { name: string; packets: number } }[] } | undefined;
  const counters = (parseOutput("nft", listing) as Listed)?.nftables.flatMap(({ counter }) => counter ?? []) ?? [];
  return new Map(counters.map(({ name, packets }) => [name, packets]));
}

/** The traffic of which no packet passes. `lost` is the last result, and it holds until a packet passes. */
export function lostTraffic(before: Counts, now: Counts, lost: readonly Traffic[]): readonly Traffic[] {
  // A repair makes new counters.
  const isReset = [...now].some(([name, count]) => count < (before.get(name) ?? 0));
  const added = (name: string): number => (now.get(name) ?? 0) - (isReset ? 0 : (before.get(name) ?? 0));
  return kinds.filter(
    (kind) => added(`${kind}_passed`) <= 0 && (added(`${kind}_entered`) >= lostMin || lost.includes(kind)),
  );
}

/** The device that a rule for this traffic names. */
export function deviceOf(kind: Traffic): string {
  return kind === "overlay" ? "skn*" : uplinkName;
}

/** `chains`: the names of the chains that may be the cause. */
export function lossWarning(kind: Traffic, chains: readonly string[]): string {
  const { name, remedy } = traffic[kind];
  return `the host's firewall drops all ${name}: accept ${remedy} in ${chains.join(" and ")}`;
}
