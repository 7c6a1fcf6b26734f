// The skeleton of every control loop on the leader. It reads all rows once, follows the store's commits, and runs its
// work when it is woken.

import { type Clock, childController, type Log, type Metrics, SwarmError, sleep, Wake } from "../base/index.ts";
import { UnknownOutcome } from "./log.ts";
import type { TableName } from "./schema.ts";
import type { Store, Writer } from "./store.ts";
import { impliedServiceChanges } from "./volumes/kept.ts";
import type { Reader, RowChange } from "./watch.ts";

/** How long a loop waits after a failed write before it reads all rows again. */
const retryMs = 100;

export interface WriterModules {
  readonly store: Store;
  readonly writer: Writer;
  readonly clock: Clock;
}

/** The modules that the leader gives to each of its parts. */
export interface LoopModules extends WriterModules {
  readonly log: Log;
  readonly metrics: Metrics;
}

export interface ControlLoop {
  readonly tables: readonly TableName[];
  readonly wakeup: Wake;
  /**
   * Reads all applied rows, one a step: at the start, and after events or writes were lost. Other code may run between
   * two steps, so rows come and go, `onChanges` is called and `work` continues. A table's iterator allows that: it
   * passes every row that is there throughout, in its state at that moment. A rebuild may be given up and begun again.
   */
  rebuild(): Iterable<unknown>;
  /**
   * Notes what was committed, and wakes the loop if there is something to do. Synchronous and cheap. `rebuild` may have
   * seen newer rows: a change only hints where to look.
   */
  onChanges(changes: readonly RowChange[]): void;
  /**
   * Does the work that was noted, also during a rebuild. The loop calls it after each wake-up, never twice at once. It
   * must read the rows again after each await, and yield (`Store.turns`) while there is much to do.
   */
  work(signal: AbortSignal): Promise<void>;
}

/**
 * Runs a loop until `signal` is aborted (rejects with its reason) or its work fails, NotLeader included. A write with
 * an unknown outcome is not a failure, nor is a full queue: the loop rebuilds and works again.
 */
export async function runControlLoop(
  store: Store,
  clock: Clock,
  loop: ControlLoop,
  signal: AbortSignal,
): Promise<void> {
  const loopAbort = childController(signal);
  // A service's resolved spec also depends on the rows of its retained volumes.
  const tables = loop.tables.includes("service") ? [...loop.tables, "volume" as const] : loop.tables;
  const batches = store.watch({ tables }, loopAbort.signal);
  const rebuild = new Rebuild(store, loop);
  try {
    await Promise.race([
      followChanges(store, batches, loop, rebuild),
      runWorker(clock, loop, rebuild, loopAbort.signal),
      rebuild.run(loopAbort.signal),
    ]);
  } finally {
    loopAbort.abort(new Error("the loop ended"));
  }
}

/** Reads all rows again on each request. A rebuild that is under way begins again. */
class Rebuild {
  readonly #store: Store;
  readonly #loop: ControlLoop;
  readonly #wakeup = new Wake();
  #isDue = true;

  constructor(store: Store, loop: ControlLoop) {
    this.#store = store;
    this.#loop = loop;
    this.#wakeup.notify();
  }

  request(): void {
    this.#isDue = true;
    this.#wakeup.notify();
  }

  async run(signal: AbortSignal): Promise<never> {
    for (;;) {
      await this.#wakeup.wait(signal);
      if (!this.#isDue) continue;
      await this.#store.turns.run(this.#steps(), signal);
      this.#loop.wakeup.notify();
    }
  }

  *#steps(): Generator<void, void> {
    while (this.#isDue) {
      this.#isDue = false;
      for (const _ of this.#loop.rebuild()) {
        yield;
        if (this.#isDue) break;
      }
    }
  }
}

async function followChanges(store: Store, batches: Reader, loop: ControlLoop, rebuild: Rebuild): Promise<void> {
  for await (const batch of batches) {
    if (batch.resync) rebuild.request();
    const changes = [...batch.changes, ...impliedServiceChanges(store, batch.changes)].filter(({ table }) =>
      loop.tables.includes(table),
    );
    if (changes.length > 0) loop.onChanges(changes);
  }
}

async function runWorker(clock: Clock, loop: ControlLoop, rebuild: Rebuild, signal: AbortSignal): Promise<never> {
  for (;;) {
    await loop.wakeup.wait(signal);
    try {
      await loop.work(signal);
    } catch (error) {
      if (!mayRetry(error)) throw error;
      await sleep(clock, retryMs, signal);
      rebuild.request();
    }
  }
}

function mayRetry(error: unknown): boolean {
  return error instanceof UnknownOutcome || (error instanceof SwarmError && error.kind === "ResourceExhausted");
}
