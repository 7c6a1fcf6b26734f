// Limits how often the leader retries a backup, and how often it lists a repository's snapshots. The state is only in
// memory, so a new leader starts afresh.

import type { Clock } from "../../base/index.ts";

/** @limit Backups: retries of an interrupted backup before it fails */
const repeatsMax = 3;
const repeatAfterMs = 5_000;
/** The time for which the failed upload of a restore point is retried. */
const uploadRetryMs = 15 * 60_000;
const listEveryMs = 30 * 60_000;

export class Pacing {
  readonly #clock: Clock;
  readonly #repeats = new Map<string, number>();
  readonly #uploadFailedAtMs = new Map<string, number>();
  readonly #backoffEndMs = new Map<string, number>();
  readonly #comparedAtMs = new Map<string, number>();
  readonly #forgotAtMs = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  isBackingOff(id: string): boolean {
    return this.#clock.monotonic() < (this.#backoffEndMs.get(id) ?? Number.NEGATIVE_INFINITY);
  }

  backOff(id: string): void {
    this.#backoffEndMs.set(id, this.#clock.monotonic() + repeatAfterMs);
  }

  /** Counts the repetition, and backs off for a moment. */
  mayRepeat(id: string): boolean {
    const count = (this.#repeats.get(id) ?? 0) + 1;
    if (count > repeatsMax) return false;
    this.#repeats.set(id, count);
    this.backOff(id);
    return true;
  }

  /** Backs off for a moment. A restore point's copy cannot be made again, so its upload is worth many tries. */
  mayRetryUpload(id: string): boolean {
    const nowMs = this.#clock.monotonic();
    this.backOff(id);
    return nowMs - this.#uploadFailedAtMs.getOrInsert(id, nowMs) < uploadRetryMs;
  }

  ended(id: string): void {
    this.#uploadFailedAtMs.delete(id);
    this.#repeats.delete(id);
    this.#backoffEndMs.delete(id);
  }

  /** Whether the record was compared with its repository recently. */
  wasCompared(id: string): boolean {
    return this.#isRecent(this.#comparedAtMs.get(id));
  }

  compared(id: string): void {
    this.#comparedAtMs.set(id, this.#clock.now());
  }

  /** Whether it is time to delete expired snapshots again. A true result starts the next interval. */
  mayForget(id: string): boolean {
    if (this.#isRecent(this.#forgotAtMs.get(id))) return false;
    this.#forgotAtMs.set(id, this.#clock.now());
    return true;
  }

  /** Uses the wall clock, by which snapshots expire. */
  #isRecent(atMs = 0): boolean {
    return Math.abs(this.#clock.now() - atMs) < listEveryMs;
  }
}
