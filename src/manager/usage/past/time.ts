// Gives the history its timestamps. They follow the median of the nodes' clocks, so that a leader with a wrong clock
// does no damage. For example, with three nodes:
//
// 1. The leader's clock jumps two hours ahead. The time goes on from the monotonic clock, and the jump is a *candidate*.
// 2. Heartbeats show that the two others are two hours behind the leader. The candidate is dropped.
// 3. Had all three jumped, the candidate would have lasted for 30 seconds, and then become the time.

import type { Clock } from "../../../base/index.ts";

/** Smaller changes are ignored, so that the samples keep their even spacing. */
const toleranceMs = 5_000;
/** Within this time, the nodes' heartbeats show whether it was only the leader's clock that jumped. */
const doubtMs = 30_000;

export class SwarmTime {
  readonly #clock: Clock;
  readonly #offsets: () => readonly (number | undefined)[];
  /** The swarm's time at the monotonic time 0. */
  #originMs: number | undefined;
  #candidate: { readonly originMs: number; readonly sinceMs: number } | undefined;
  #offsetMs: number;

  /**
   * `offsets` returns the clock of each node minus the leader's, or undefined for one that is not measured yet. Until
   * enough are, `earlier` counts: the same figures from the previous leader.
   */
  constructor(clock: Clock, offsets: () => readonly (number | undefined)[], earlier: readonly number[] = []) {
    this.#clock = clock;
    this.#offsets = offsets;
    this.#offsetMs = median(earlier);
  }

  /** The swarm's time minus the leader's clock, as the latest heartbeats have it. */
  get offsetMs(): number {
    this.#offsetMs = this.#measuredOffsetMs() ?? this.#offsetMs;
    return this.#offsetMs;
  }

  /** The time of samples, which follows a jump of the clocks only when that has lasted. It reads no node's offset. */
  get nowMs(): number {
    return this.#originMs === undefined ? this.#clock.now() + this.#offsetMs : this.#originMs + this.#clock.monotonic();
  }

  get isCertain(): boolean {
    return this.#originMs !== undefined && this.#candidate === undefined;
  }

  /** Compares the clocks. Call it for each sample. */
  check(): void {
    const offsetMs = this.#measuredOffsetMs();
    if (offsetMs === undefined) return;
    const nowMs = this.#clock.monotonic();
    const originMs = this.#clock.now() + offsetMs - nowMs;
    const isNear = (other = Infinity) => Math.abs(originMs - other) < toleranceMs;
    if (!isNear(this.#candidate?.originMs)) this.#candidate = { originMs, sinceMs: nowMs };
    if (this.#originMs === undefined || nowMs - (this.#candidate?.sinceMs ?? nowMs) >= doubtMs)
      this.#originMs = originMs;
    if (isNear(this.#originMs)) this.#candidate = undefined;
  }

  /** Undefined: the nodes that are not measured could still change the median. */
  #measuredOffsetMs(): number | undefined {
    const offsets = this.#offsets();
    // The lowest and the highest median that the missing measurements allow must nearly agree.
    const offsetMs = median(offsets.map((each) => each ?? -Infinity));
    return median(offsets.map((each) => each ?? Infinity)) - offsetMs < doubtMs ? offsetMs : undefined;
  }
}

/** Of two middle values, the one that is nearer to the leader's clock. */
function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b || 0);
  const lower = sorted[(sorted.length - 1) >> 1] ?? 0;
  const upper = sorted[sorted.length >> 1] ?? 0;
  return Math.abs(lower) <= Math.abs(upper) ? lower : upper;
}
