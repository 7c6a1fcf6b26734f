// Turns the slots of a series into the means and peaks of longer periods. Pure.

import type { PastFigures, PastPeriods } from "../../../docker/index.ts";
import { type PastRange, usagePeriodMs } from "../../../model/index.ts";
import { fileSlots, keptMs, minuteRing, minutesKeptMs, monthRing, positionOf, type Slots } from "./rings.ts";
import type { FigureOf, Kind } from "./series.ts";

const stepsMs = [1, 2, 5, 10, 15, 30, 60, 120, 180, 240, 360, 720, 1440].map((minutes) => minutes * 60_000);
const monthSlotMs = monthRing.ticksPerSlot * usagePeriodMs;

/** Periods begin at a multiple of their length. The first and the last may reach beyond the range. */
export function periodsOf({ sinceMs, untilMs, stepMs, points = 1 }: PastRange, nowMs: number): PastPeriods {
  const fromMs = Math.max(sinceMs, nowMs - keptMs);
  const toMs = Math.min(untilMs, nowMs);
  const countOf = (step: number) => (toMs > fromMs ? Math.ceil(toMs / step) - Math.floor(fromMs / step) : 0);
  // A step that is not a multiple of five minutes needs one-minute slots, which only the last day has. The step must
  // also be at least `stepMs`, or else yield at most `points` periods.
  const fits = (step: number) =>
    (step % monthSlotMs === 0 || Math.floor(fromMs / step) * step >= minutesSinceMs(nowMs)) &&
    (stepMs === undefined ? countOf(step) <= points : step >= stepMs);
  const step = stepsMs.find(fits) ?? Math.max(...stepsMs);
  const first = Math.floor(fromMs / step);
  return {
    Times: Array.from({ length: countOf(step) }, (_, at) => ((first + at) * step) / 1000),
    StepSeconds: step / 1000,
  };
}

/** `names`: all figures of the kind, or none. `hasGap`: a slot before the last minute is missing or incomplete. */
export function figuresIn<K extends Kind>(
  file: Slots,
  names: readonly FigureOf<K>[],
  { Times, StepSeconds }: PastPeriods,
  nowMs: number,
): { readonly figures: PastFigures<FigureOf<K>>; readonly hasGap: boolean } {
  const nowTick = nowMs / usagePeriodMs;
  const firstTick = (nowMs - keptMs) / usagePeriodMs;
  const minutesTick = minutesSinceMs(nowMs) / usagePeriodMs;
  const ticks = Times.map(() => 0);
  const sums = new Float64Array(Times.length * names.length);
  const peaks = new Float64Array(sums.length);
  let hasGap = false;
  // A tick is 10 s. The file has two ring buffers: five-minute slots for 30 days, and one-minute slots for the last
  // day. Each period adds up its slots, from the finer ring where that has them.
  for (const [period, time] of Times.entries()) {
    const endTick = Math.min(((time + StepSeconds) * 1000) / usagePeriodMs, nowTick);
    for (let tick = (time * 1000) / usagePeriodMs, ring = monthRing; tick < endTick; tick += ring.ticksPerSlot) {
      if (tick >= minutesTick) ring = minuteRing;
      if (tick < firstTick) continue;
      const at = positionOf(ring, tick);
      const count = file.ticksAt(at, tick / ring.ticksPerSlot);
      hasGap ||= count < ring.ticksPerSlot && tick < nowTick - 2 * minuteRing.ticksPerSlot;
      if (count === 0) continue;
      ticks[period] = (ticks[period] ?? 0) + count;
      for (let figure = 0, to = period * names.length; figure < names.length; figure++, to++) {
        sums[to] = (sums[to] ?? 0) + file.sumAt(at, figure);
        peaks[to] = Math.max(peaks[to] ?? 0, file.peakAt(at, figure));
      }
    }
  }
  const columns = (values: Float64Array, isSum: boolean) =>
    Object.fromEntries(
      names.map((name, figure) => [
        name,
        ticks.map((count, period) =>
          count === 0 ? null : shortened((values[period * names.length + figure] ?? 0) / (isSum ? count : 1)),
        ),
      ]),
    );
  const MeasuredSeconds = ticks.map((count) => (count * usagePeriodMs) / 1000);
  const figures = { ...columns(sums, true), Peaks: columns(peaks, false), MeasuredSeconds };
  return { figures: figures as unknown as PastFigures<FigureOf<K>>, hasGap };
}

/** How many of a file's first slots `figuresIn` needs. */
export function slotsFor({ Times: [first = Infinity] }: PastPeriods, nowMs: number): number {
  return first * 1000 >= minutesSinceMs(nowMs) ? minuteRing.slots : fileSlots;
}

/** Drops the digits that a 32-bit float does not have. */
export function shortened(value: number): number {
  if (value < 1e-12) return 0;
  const digits = 5 - Math.floor(Math.log10(value));
  const scale = 10 ** Math.abs(digits);
  return digits > 0 ? Math.round(value * scale) / scale : Math.round(value / scale) * scale;
}

/** From this time on, reads use the ring of minutes. */
function minutesSinceMs(nowMs: number): number {
  return Math.floor((nowMs - minutesKeptMs) / monthSlotMs - 2) * monthSlotMs;
}
