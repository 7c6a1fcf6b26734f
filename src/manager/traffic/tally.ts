// Adds up the readings of one task's traffic, to tell whether the *canaries* (an update's first tasks) get any. Pure.

import type { TaskTraffic } from "../../gen/skep/v1/dispatcher.ts";

/** A canary's received bytes are ignored for this long, because the first samples include its startup traffic. */
const canarySampledAfterMs = 20_000;
/** A shorter time between two readings gives no rate, because one poll would look like a burst. */
const rateWindowMinMs = 1_800;

export interface Tally {
  readonly isCanary: boolean;
  /** False: its count began later than that of the canaries, so it has missed polls. */
  readonly isFromStart: boolean;
  readonly requests: number;
  /** The lowest and the highest requests a second between two readings. Undefined before the second reading. */
  readonly rates: Range | undefined;
  /** Why the newest round has no count of the task, with the node's name. */
  readonly failure: string | undefined;
  /** Received bytes a second, from the usage samples. They stand in for a missing count. */
  readonly bytes: { readonly sum: number; readonly samples: number; readonly peak: number };
  readonly last: TaskTraffic | undefined;
}

interface Range {
  readonly low: number;
  readonly high: number;
}

export interface Reading {
  readonly isCanary: boolean;
  /** Whether the task started after the canaries. */
  readonly isLate: boolean;
  /** The time since this leader's first round. */
  readonly watchedMs: number;
  /** The node's request counter for the task, or a string that says why the node has none. */
  readonly count: TaskTraffic | string;
  readonly bytesPerSecond: number | undefined;
}

export function tallied(before: Tally | undefined, reading: Reading): Tally {
  const { isCanary, isLate, watchedMs, count, bytesPerSecond: rate } = reading;
  const known = before ?? { isCanary, isFromStart: !isLate, ...nothing };
  const { sum, samples, peak } = known.bytes;
  const isSampled = rate !== undefined && (!isCanary || watchedMs >= canarySampledAfterMs);
  const bytes = isSampled ? { sum: sum + rate, samples: samples + 1, peak: Math.max(peak, rate) } : known.bytes;
  if (typeof count === "string") return { ...known, bytes, failure: count };
  // A container that starts again within its task has a new counter.
  const last = count.isNew || count.requests < (known.last?.requests ?? 0) ? undefined : known.last;
  const added = count.requests - (last?.requests ?? 0);
  // `readMs` is the node's monotonic clock. After its daemon restarts, a negative window gives no rate.
  const windowMs = last === undefined ? 0 : count.readMs - last.readMs;
  return {
    isCanary,
    // `isNew`: the node began to count with this reading. After the first round, that means earlier requests were
    // missed.
    isFromStart: known.isFromStart && !(count.isNew && watchedMs > 0),
    requests: known.requests + added,
    rates: windowMs >= rateWindowMinMs ? widened(known.rates, (1000 * added) / windowMs) : known.rates,
    failure: undefined,
    bytes,
    last: count,
  };
}

const nothing = { requests: 0, rates: undefined, bytes: { sum: 0, samples: 0, peak: 0 }, last: undefined };

function widened(range: Range | undefined, value: number): Range {
  return { low: Math.min(range?.low ?? value, value), high: Math.max(range?.high ?? value, value) };
}
