// Decides whether a host's memory or CPU has stayed nearly full. Pure. Shares range from 0 to 1.
//
// - Full memory kills, so it is reported within minutes. Memory that the kernel can reclaim counts as free.
// - Memory that fills again and again is one warning, which outlasts the pauses.
// - A full CPU only slows down, and backups and builds fill it. So it must stay full for longer than this host's usual
//   bursts.

import { periodsPerDay as day, periodsPerHour as hour, mean, type Series, type Verdict, windowOf } from "./series.ts";

export const fullShare = 0.9;
/** Below this share, a burst is over. */
const calmShare = { memory: 0.8, cpu: 0.7 };

const memoryBegins = [
  { share: fullShare, minutes: 10 },
  { share: 0.97, minutes: 5 },
];
const memoryEnds = [
  { share: calmShare.memory, minutes: 5 },
  { share: 0.85, minutes: 60 },
];

/**
 * `minutes` has the last hour, one share a minute. `week` has one share for each five-minute *period*, and matters only
 * for the end of a warning. Returns whether the warning begins or ends, or undefined for no change.
 */
export function memoryVerdict(minutes: Series, week: Series): Verdict {
  if (memoryBegins.some(({ share, minutes: length }) => windowOf(minutes, length)?.every((each) => each >= share)))
    return "begin";
  if (!memoryEnds.some(({ share, minutes: length }) => windowOf(minutes, length)?.every((each) => each < share)))
    return undefined;
  const bursts = burstsIn(week.slice(-3 * day), calmShare.memory, 1);
  // Memory that filled repeatedly in three days, last within a day and a half, will probably fill again.
  const recurs = bursts.length > 1 && (bursts.at(-1)?.ago ?? 0) < 1.5 * day;
  return recurs ? undefined : "end";
}

/** In periods. `unknown`: for a host without a day of history, which has not shown its nightly work. */
const cpuBurst = { min: hour, unknown: 3 * hour, max: 12 * hour };
const cpuPause = hour / 2;

export function cpuVerdict(week: Series): Verdict {
  const recent = windowOf(week, cpuPause);
  if (recent === undefined) return undefined;
  if (mean(recent) < calmShare.cpu) return "end";
  const earlier = burstsIn(week, calmShare.cpu, cpuPause);
  const current = earlier.pop();
  // A warning begins only while the CPU is full in the latest period.
  if (current === undefined || current.ago > 0) return undefined;
  const hasHistory = week.filter((share) => share !== null).length >= day;
  // The CPU must stay full for twice as long as its longest earlier burst, within the limits of `cpuBurst`.
  const usual = Math.max(hasHistory ? cpuBurst.min : cpuBurst.unknown, ...earlier.map(({ length }) => 2 * length));
  const window = windowOf(week, Math.min(usual, cpuBurst.max));
  const fullCount = window?.filter((share) => share >= fullShare).length ?? 0;
  return window && fullCount >= 0.9 * window.length ? "begin" : undefined;
}

interface Burst {
  /** The periods that were full. */
  length: number;
  /** The periods since the last of them. */
  ago: number;
}

/** Splits the full periods into bursts, oldest first. `pause` calm periods in a row separate two. */
function burstsIn(shares: Series, calm: number, pause: number): Burst[] {
  const bursts: Burst[] = [];
  let current: Burst | undefined;
  let calmFor = 0;
  for (const [at, share] of shares.entries()) {
    if (share === null) continue;
    calmFor = share < calm ? calmFor + 1 : 0;
    if (calmFor >= pause) current = undefined;
    if (share < fullShare) continue;
    if (current === undefined) bursts.push((current = { length: 0, ago: 0 }));
    current.length += 1;
    current.ago = shares.length - 1 - at;
  }
  return bursts;
}
