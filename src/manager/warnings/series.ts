// Types and arithmetic for the time series that the warnings evaluate. A series has equal periods, oldest first, and
// null for a gap.

import type { PastRange } from "../../model/index.ts";

export type Series = readonly (number | null)[];

/** The length of a period in the series of days. The series of the last hour have one period a minute. */
export const longStepMs = 5 * 60_000;
export const periodsPerHour = 12;
export const periodsPerDay = 24 * periodsPerHour;

/** Undefined: the warning stays as it is, open or not. */
export type Verdict = "begin" | "end" | undefined;

/** A window with more gaps than this decides nothing. */
const gapShareMax = 0.2;

/** The values of `length` periods that end `ago` periods before the newest. Undefined: too many are missing. */
export function windowOf(series: Series, length: number, ago = 0): readonly number[] | undefined {
  const end = Math.max(0, series.length - ago);
  const values = series.slice(Math.max(0, end - length), end).filter((value) => value !== null);
  return values.length >= length * (1 - gapShareMax) ? values : undefined;
}

export function sum(values: Series): number {
  return values.reduce<number>((total, value) => total + (value ?? 0), 0);
}

export function mean(values: readonly number[]): number {
  return sum(values) / values.length;
}

/** A period is in the history at the latest this long after it has ended. */
export const settledMs = 25_000;

/** The last `count` whole periods, from this manager's own copy of the history. It omits one that is not written yet. */
export function rangeOf(nowMs: number, stepMs: number, count: number): PastRange {
  const untilMs = Math.floor((nowMs - settledMs) / stepMs) * stepMs;
  return { sinceMs: untilMs - count * stepMs, untilMs, stepMs, isLocal: true };
}
