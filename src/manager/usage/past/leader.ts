// Connects the history to the leader's store, its usage reports and its proxies.

import type { Clock } from "../../../base/index.ts";
import { NodeState } from "../../../gen/skep/v1/objects.ts";
import { NodeRole } from "../../../gen/skep/v1/specs.ts";
import { plusRequests, type RequestFacts } from "../../../model/index.ts";
import { anyManager, type Store } from "../../../store/index.ts";
import type { UsageCollector } from "../collector.ts";
import { type PastUsageModules, PastUsageReader } from "./history.ts";
import type { Measured } from "./recorder.ts";
import { SwarmTime } from "./time.ts";

interface Modules extends Pick<PastUsageModules, "clock" | "signal" | "own" | "calls" | "time" | "nodeId"> {
  readonly store: Store;
  readonly usage: UsageCollector;
  readonly requests: Pick<RequestFacts, "sumsIn">;
}

/** By ID: the services behind the built-in proxy, and the last sampling step (of 10 s) in which each was. */
type Sites = Map<string, { readonly name: string; readonly step: number }>;

export function swarmTimeOf(
  { store, clock, self }: { readonly store: Store; readonly clock: Clock; readonly self: { readonly nodeId: string } },
  clockOffsetOf: (nodeId: string) => number | undefined,
): SwarmTime {
  const nodes = () => [...store.table("node").all()].filter(({ status }) => status?.state !== NodeState.DOWN);
  const skewOf = (id: string) => store.table("node").get(id)?.status?.clockSkew?.offsetMs ?? 0;
  // Until the nodes' clocks are measured again, the offsets that the previous leader stored stand in.
  const earlier = nodes().map(({ id }) => skewOf(id) - skewOf(self.nodeId));
  return new SwarmTime(clock, () => nodes().map(({ id }) => clockOffsetOf(id)), earlier);
}

export function pastUsageOf(modules: Modules): PastUsageReader {
  const { store } = modules;
  const sites: Sites = new Map();
  return new PastUsageReader({
    ...modules,
    managers: () => [...store.table("node").by("manager", anyManager)].filter(({ role }) => role === NodeRole.MANAGER),
    measure: (step, signal) => measure(modules, sites, step, signal),
  });
}

async function measure({ store, usage, requests }: Modules, sites: Sites, step: number, signal: AbortSignal) {
  const measured = await usage.completeSums(signal);
  const Services: Record<string, Measured["Services"][string]> = Object.create(null);
  const Sites: Record<string, Measured["Sites"][string]> = Object.create(null);
  for (const { id, name, hidden, oneOffOf } of store.table("service").all()) {
    const sum = measured.Services[id];
    // One-off services are left out: each `service run` has a new name, and would start a series of its own.
    if (sum && oneOffOf === undefined) Services[name] = sum;
    // `hidden` is the internal port through which the proxies reach the service, so it has a site.
    if (hidden) sites.set(id, { name, step });
  }
  for (const [id, site] of sites) {
    // The last requests of a removed service fall into the next two steps.
    if (site.step < step - 2) sites.delete(id);
    const sums = requests.sumsIn(step, id);
    if (sums && (site.step === step || sums.requests > 0)) Sites[site.name] = plusRequests(sums, Sites[site.name]);
  }
  return { ...measured, Services, Sites };
}
