// Runs functions in the next turn of the event loop, or in a later one if that turn is full.

/**
 * After this many milliseconds of a turn, the remaining functions wait for the next one. Each of them brings work of
 * its own.
 */
export const turnMs = 5;

/** Runs `fn` after the current code, before anything else in this process. */
export function atOnce(fn: () => void): void {
  queueMicrotask(fn);
}

/** Runs `fn` after everything that can run now, including finished I/O. So there is one write of the log per turn. */
export const nextTurn = timeSliced({ nowMs: () => performance.now(), schedule: setImmediate });

interface Loop {
  readonly nowMs: () => number;
  /**
   * Calls `fn` later in this turn of the loop or, if called from within such a function, in the next one. The order is
   * kept.
   */
  readonly schedule: (fn: () => void) => void;
}

/** Runs each function by itself and in order. A turn begins new ones only within `turnMs`. */
export function timeSliced({ nowMs, schedule }: Loop): (fn: () => void) => void {
  const due: (() => void)[] = [];
  let turnStartMs: number | undefined;
  const endTurn = (): void => {
    turnStartMs = undefined;
  };
  const run = (): void => {
    if (turnStartMs === undefined) {
      turnStartMs = nowMs();
      schedule(endTurn);
    } else if (nowMs() - turnStartMs >= turnMs) return schedule(run);
    due.shift()?.();
  };
  return (fn) => {
    due.push(fn);
    schedule(run);
  };
}
