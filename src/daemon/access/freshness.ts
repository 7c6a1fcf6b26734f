// Tracks when a quorum last confirmed that this manager's store is current. A manager with an older store rejects
// client credentials, because it could have missed a revocation.

import { type Clock, SwarmError } from "../../base/index.ts";

/**
 * A request waits if the last confirmation is older.
 * @limit Access: time until a revocation takes effect on every manager
 */
const confirmedForMs = 1_000;
/** @limit Access: time without a leader before a manager rejects credentials and closes their connections */
const cutOffMs = 5_000;

export const cutOffText =
  "this manager cannot verify credentials, because it cannot reach a leader: try another manager";

export interface FreshnessModules {
  readonly clock: Clock;
  /** Resolves once the store has everything that any manager acknowledged before the call. Rejects in bounded time. */
  readonly readIndex: () => Promise<unknown>;
}

interface Waiter extends PromiseWithResolvers<void> {
  /** Only a round that began at this time or later counts. */
  readonly sinceMs: number;
}

export class Freshness {
  readonly #modules: FreshnessModules;
  readonly #waiters = new Set<Waiter>();
  /** The start of the last round that succeeded. */
  #confirmedAtMs = Number.NEGATIVE_INFINITY;
  /** The start of the first round since the last success. */
  #askingSinceMs: number | undefined;

  constructor(modules: FreshnessModules) {
    this.#modules = modules;
  }

  /** While true, the owner must keep calling `ask`. */
  get isAsking(): boolean {
    return this.#askingSinceMs !== undefined || this.#waiters.size > 0;
  }

  get isCutOff(): boolean {
    return this.#askingSinceMs !== undefined && this.#modules.clock.monotonic() - this.#askingSinceMs >= cutOffMs;
  }

  /** Undefined: the store was confirmed within `ageMaxMs`. The promise rejects if this manager is cut off. */
  confirm(ageMaxMs = confirmedForMs): Promise<void> | undefined {
    const sinceMs = this.#modules.clock.monotonic() - ageMaxMs;
    if (this.#confirmedAtMs > sinceMs) return undefined;
    const waiter = { ...Promise.withResolvers<void>(), sinceMs };
    this.#waiters.add(waiter);
    if (this.isCutOff) this.refuseWaiters();
    else if (this.#askingSinceMs === undefined) this.ask();
    return waiter.promise;
  }

  /** Begins a round. Rounds may overlap, because one that was sent to a lost leader takes long to fail. */
  ask(): void {
    const { clock, readIndex } = this.#modules;
    if (this.isCutOff) this.refuseWaiters();
    const startedAtMs = clock.monotonic();
    this.#askingSinceMs ??= startedAtMs;
    readIndex().then(
      () => this.#onConfirmed(startedAtMs),
      () => undefined,
    );
  }

  refuseWaiters(): void {
    for (const { reject } of this.#waiters)
      reject(new SwarmError("Unavailable", cutOffText, { code: "credential-refused" }));
    this.#waiters.clear();
  }

  #onConfirmed(startedAtMs: number): void {
    this.#confirmedAtMs = Math.max(this.#confirmedAtMs, startedAtMs);
    this.#askingSinceMs = undefined;
    for (const waiter of this.#waiters) {
      if (waiter.sinceMs > startedAtMs) continue;
      this.#waiters.delete(waiter);
      waiter.resolve();
    }
    if (this.#waiters.size > 0) this.ask();
  }
}
