// What only this leader remembers about the records: repeated runs, and the last search for expired snapshots.

import type { Clock } from "../../base/index.js";

/** @limit Backups: repetitions of a disturbed run until it fails */
const repeatsMax = 3;
const repeatAfterMs = 5_000;
const forgetEveryMs = 30 * 60_000;

export class Pacing {
  readonly #clock: Clock;
  readonly #repeats = new Map<string, number>();
  readonly #heldUntilMs = new Map<string, number>();
  readonly #forgotAtMs = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  isHeld(id: string): boolean {
    return this.#clock.monotonic() < (this.#heldUntilMs.get(id) ?? Number.NEGATIVE_INFINITY);
  }

  hold(id: string): void {
    this.#heldUntilMs.set(id, this.#clock.monotonic() + repeatAfterMs);
  }

  /** Counts the repetition, and holds the record for a moment. */
  mayRepeat(id: string): boolean {
    const count = (this.#repeats.get(id) ?? 0) + 1;
    if (count > repeatsMax) return false;
    this.#repeats.set(id, count);
    this.hold(id);
    return true;
  }

  ended(id: string): void {
    this.#repeats.delete(id);
    this.#heldUntilMs.delete(id);
  }

  /** Snapshots expire by the wall clock. */
  mayForget(id: string): boolean {
    const nowMs = this.#clock.now();
    if (Math.abs(nowMs - (this.#forgotAtMs.get(id) ?? 0)) < forgetEveryMs) return false;
    this.#forgotAtMs.set(id, nowMs);
    return true;
  }
}
