// Adds up the samples of services by stack and by day.

import { append, millis } from "../../../base/index.ts";
import type { PastPeriods } from "../../../docker/index.ts";
import { type PastRange, stackOf } from "../../../model/index.ts";
import { specOf, type View } from "../../../store/index.ts";
import type { PastUsageReader } from "../past/history.ts";
import { dayMs, type Figures } from "./days.ts";

/** The finest step that all 30 days have. */
const stepMs = 300_000;

/**
 * Samples are stored by service name, and an owner is one of the services that have had that name. For example, the
 * stacks `a` and `a_b` can both have a service `a_b_c`, one after the other.
 */
export interface Owner {
  readonly stack: string;
  readonly createdMs: number;
}

export type Samples = Pick<PastUsageReader, "keys" | "gaps" | "service" | "requests">;

/** By the name of a service, the oldest first. */
export function ownersOf(view: View): ReadonlyMap<string, readonly Owner[]> {
  const owners = new Map<string, Owner[]>();
  for (const { name, isNode, stack = "", createdMs } of view.table("tombstone").all())
    if (!isNode) append(owners, name, { stack, createdMs });
  for (const service of view.table("service").all())
    append(owners, service.name, {
      stack: stackOf(specOf(view, service)) ?? "",
      createdMs: millis(service.meta?.createdAt),
    });
  for (const each of owners.values()) each.sort((a, b) => a.createdMs - b.createdMs);
  return owners;
}

/** By the day's number, and then by the stack. */
export async function sumSamples(samples: Samples, view: View, range: PastRange, signal: AbortSignal) {
  const owners = ownersOf(view);
  const days = new Map<number, Map<string, Partial<Figures>>>();
  const add = (
    name: string,
    past: PastPeriods & { MeasuredSeconds: readonly number[] },
    rates: Partial<Record<keyof Figures, Rate>>,
  ) => {
    for (const [at, time] of past.Times.entries()) {
      const seconds = past.MeasuredSeconds[at] ?? 0;
      const all = owners.get(name) ?? [];
      // A period belongs to the last service that was created with this name before the period ended.
      const { stack = "" } = all.findLast(({ createdMs }) => createdMs < time * 1000 + stepMs) ?? all[0] ?? {};
      if (seconds === 0 || stack === "") continue;
      const sums = days.getOrInsertComputed(Math.floor((time * 1000) / dayMs), () => new Map()).getOrInsert(stack, {});
      for (const [figure, [means, scale = 1]] of Object.entries(rates) as [keyof Figures, Rate][])
        sums[figure] = (sums[figure] ?? 0) + (means[at] ?? 0) * seconds * scale;
    }
  };
  const namesOf = async (kind: "service" | "site") =>
    (await samples.keys(kind)).filter((name) => owners.get(name)?.some(({ stack }) => stack));
  for (const name of await namesOf("service")) {
    signal.throwIfAborted();
    const past = await samples.service(name, { ...range, stepMs });
    const traffic = { rxBytes: [past.RxBytesPerSecond], txBytes: [past.TxBytesPerSecond] } as const;
    add(name, past, { cpuMs: [past.NanoCPUs, 1e-6], memoryByteHours: [past.MemoryBytes, 1 / 3_600], ...traffic });
  }
  for (const name of await namesOf("site")) {
    signal.throwIfAborted();
    const past = await samples.requests(name, { ...range, stepMs });
    add(name, past, { requests: [past.RequestsPerSecond], errors: [past.ErrorsPerSecond] });
  }
  return days;
}

/** A figure's mean in each period, and the factor that turns mean × seconds into the unit of the total. */
type Rate = readonly [means: readonly (number | null)[], scale?: number];

/** The seconds of the range in which a service or a site may lack samples. */
export async function missingSecondsIn(samples: Samples, range: PastRange): Promise<number> {
  const gaps = [...(await samples.gaps(range, "service")), ...(await samples.gaps(range, "site"))];
  let missingMs = 0;
  let endMs = range.sinceMs;
  for (const { sinceMs, untilMs } of gaps.sort((a, b) => a.sinceMs - b.sinceMs)) {
    missingMs += Math.max(0, Math.min(untilMs, range.untilMs) - Math.max(sinceMs, endMs));
    endMs = Math.max(endMs, untilMs);
  }
  return Math.ceil(missingMs / 1000);
}
