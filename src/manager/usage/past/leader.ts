// Connects the history to the leader's store, its usage reports and its proxies.

import type { Clock } from "../../../base/index.ts";
import { NodeState } from "../../../gen/skep/v1/objects.ts";
import { NodeRole } from "../../../gen/skep/v1/specs.ts";
import type { RequestFacts } from "../../../model/index.ts";
import type { Store } from "../../../store/index.ts";
import type { UsageCollector } from "../collector.ts";
import { type PastUsageModules, PastUsageReader } from "./history.ts";
import type { Measured } from "./recorder.ts";
import { SwarmTime } from "./time.ts";

interface Modules extends Pick<PastUsageModules, "clock" | "signal" | "own" | "calls" | "time"> {
  readonly store: Store;
  readonly nodeId: string;
  readonly usage: UsageCollector;
  readonly requests: Pick<RequestFacts, "sumsIn">;
}

export function swarmTimeOf(
  { store, clock, self }: { readonly store: Store; readonly clock: Clock; readonly self: { readonly nodeId: string } },
  clockOffsetOf: (nodeId: string) => number | undefined,
): SwarmTime {
  const nodes = () => [...store.table("node").all()].filter(({ status }) => status?.state !== NodeState.DOWN);
  const skewOf = (id: string) => store.table("node").get(id)?.status?.clockSkew?.offsetMs ?? 0;
  const earlier = nodes().map(({ id }) => skewOf(id) - skewOf(self.nodeId));
  return new SwarmTime(clock, () => nodes().map(({ id }) => clockOffsetOf(id)), earlier);
}

export function pastUsageOf(modules: Modules): PastUsageReader {
  const { store, nodeId, usage } = modules;
  return new PastUsageReader({
    ...modules,
    peers: () => [...store.table("node").all()].filter(({ id, role }) => role === NodeRole.MANAGER && id !== nodeId),
    disksOf: (id) => usage.current({ nodeId: id }).Disks?.[id] ?? [],
    measure: (step, signal) => measure(modules, step, signal),
  });
}

async function measure({ store, usage, requests }: Modules, step: number, signal: AbortSignal): Promise<Measured> {
  const measured = await usage.completeSums(signal);
  const Services: Record<string, Measured["Services"][string]> = Object.create(null);
  const Sites: Record<string, Measured["Sites"][string]> = Object.create(null);
  for (const { id, name, hidden, oneOffOf } of store.table("service").all()) {
    const sum = measured.Services[id];
    const sums = hidden && requests.sumsIn(step, id);
    // Each `service run` has a new name.
    if (sum && oneOffOf === undefined) Services[name] = sum;
    if (sums) Sites[name] = sums;
  }
  return { ...measured, Services, Sites };
}
