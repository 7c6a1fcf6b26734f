// Lengthens the interval between checks of the kernel's network state on a slow host. The checks' programs inherit the
// daemon's high priority, so without a pause they would starve the engine and the containers.

/** A check takes at most this share of the time. */
const shareMax = 0.1;
/** Interval between checks of the kernel on a slow node. */
const periodMaxMs = 120_000;

export class CheckPeriod {
  readonly #usualMs: number;
  #tookMs: readonly [last: number, before: number] = [0, 0];

  constructor(usualMs: number) {
    this.#usualMs = usualMs;
  }

  /** The time until the next check. One slow check does not count, because the daemon may have been frozen. */
  get ms(): number {
    return Math.max(this.#usualMs, Math.min(periodMaxMs, Math.min(...this.#tookMs) / shareMax));
  }

  record(tookMs: number): void {
    this.#tookMs = [tookMs, this.#tookMs[0]];
  }
}
