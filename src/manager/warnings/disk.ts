// Decides whether a disk will be full within three days at its recent rate. Pure.
//
// - A temporary copy does not raise the lowest usage of a longer time. So each window counts with its most free space.
// - A restore or a large image is one step. So the space must shrink from each window to the next, and the smallest of
//   these steps is the rate.
// - Space that is freed daily, as by log rotation, is not growth. So the rate is at most the loss since yesterday.
// - A few hours say nothing about three days. So the shortest windows look only one day ahead.
// - A nightly copy needs its space too. So the forecast starts from the least free space of the last day.

import { periodsPerDay as day, periodsPerHour as hour, longStepMs, type Series, windowOf } from "./series.ts";

export const diskDays = 3;
/**
 * Three forecasts: each looks back over `count` windows of `length`, and warns if the disk fills within `horizon`. All
 * times here, including `hour` and `day`, are numbers of five-minute periods.
 */
const scales = [
  { length: hour, count: 6, horizon: day },
  { length: 6 * hour, count: 4, horizon: 3 * day },
  { length: day, count: diskDays, horizon: 3 * day },
];
/** The warning ends when the disk would last for `horizon` at the rate of each of these recent spans. */
const ending = { spans: [6 * hour, day], horizon: 7 * day };
/** A full disk stops filling, but its warning must stay open. */
const endingFreeShare = 0.05;

export interface Forecast {
  readonly fullInMs: number;
  readonly bytesPerDay: number;
}

/** `free`: the free bytes of the last three days. Undefined: the warning stays as it is. */
export function diskVerdict(free: Series, totalBytes: number): Forecast | "end" | undefined {
  const now = free.at(-1);
  if (now === null || now === undefined) return undefined;
  const [soonest] = scales
    .flatMap((scale) => forecastOf(free, now, scale) ?? [])
    .sort((a, b) => a.fullInMs - b.fullInMs);
  if (soonest) return soonest;
  const losses = ending.spans.flatMap((span) => {
    const loss = lossOver(free, span);
    return loss === undefined ? [] : loss / span;
  });
  const least = leastOf(free, day);
  const isCalm = losses.length > 0 && losses.every((rate) => rate * ending.horizon <= least);
  return isCalm && now >= endingFreeShare * totalBytes ? "end" : undefined;
}

function forecastOf(free: Series, now: number, { length, count, horizon }: (typeof scales)[number]) {
  let rate = Number.POSITIVE_INFINITY;
  for (let ago = 0, later = now; ago < count * length; ago += length) {
    const most = mostOf(free, length, ago);
    if (most === undefined) return undefined;
    rate = Math.min(rate, (most - later) / length);
    later = most;
  }
  const dailyLoss = lossOver(free, day);
  if (dailyLoss !== undefined) rate = Math.min(rate, dailyLoss / Math.min(day, count * length));
  // With less than a day of history, a nightly cleanup may still free the space, so the forecast is only half a day.
  const periodsMax = dailyLoss === undefined ? day / 2 : horizon;
  // The least free space is taken without the oldest window, which may show the disk before a cleanup.
  const periods = leastOf(free, Math.min(day, (count - 1) * length)) / rate;
  return rate > 0 && periods <= periodsMax ? { fullInMs: periods * longStepMs, bytesPerDay: rate * day } : undefined;
}

/** Compares the last half hour with the half hour that ended `span` periods before. */
function lossOver(free: Series, span: number): number | undefined {
  const [now, before] = [0, span].map((ago) => mostOf(free, hour / 2, ago));
  return now === undefined || before === undefined ? undefined : before - now;
}

function mostOf(free: Series, length: number, ago: number): number | undefined {
  const values = windowOf(free, length, ago);
  return values && Math.max(...values);
}

function leastOf(free: Series, length: number): number {
  return Math.min(...free.slice(-length).filter((bytes) => bytes !== null));
}
