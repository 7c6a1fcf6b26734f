// The real clock, for the interface in base/clock.ts.

import type { Clock } from "../clock.ts";

/** The machine's clocks and timers. */
export const systemClock: Clock = {
  now: () => Date.now(),
  monotonic: () => performance.now(),
  after(delayMs, fn) {
    // A deadline may have passed already, and Node prints a warning for a negative delay.
    let timer = setTimeout(next, Math.min(Math.max(0, delayMs), timeoutMaxMs), delayMs - timeoutMaxMs);
    function next(leftMs: number): void {
      if (leftMs <= 0) fn();
      else timer = setTimeout(next, Math.min(leftMs, timeoutMaxMs), leftMs - timeoutMaxMs);
    }
    return { cancel: () => clearTimeout(timer) };
  },
};

/** A longer setTimeout fires at once, because its delay has 32 bits (24.8 days). So longer waits are split. */
const timeoutMaxMs = 2 ** 31 - 1;
