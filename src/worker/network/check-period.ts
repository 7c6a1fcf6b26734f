// Keeps the repeated checks of the kernel from filling a slow processor. Their programs inherit the daemon's high
// priority, so checks without a pause would starve the engine and the containers.

/** A check takes at most this share of the time. */
const shareMax = 0.1;
/** @limit Networks: time between two checks of the kernel on a slow node */
const periodMaxMs = 120_000;

/** The time until the next check, if the last one took `tookMs`. */
export function checkPeriodMs(usualMs: number, tookMs: number): number {
  return Math.max(usualMs, Math.min(periodMaxMs, tookMs / shareMax));
}
