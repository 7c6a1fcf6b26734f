// The control loop of all services. It queues what a committed change concerns and reconciles it. Later it does so
// again when a delay is over.

import { newId, type Random, type Timer } from "../../base/index.ts";
import type { Task } from "../../gen/skep/v1/objects.ts";
import { LeaderLoop, type LoopModules, type RowChange } from "../../store/index.ts";
import { ChangeFilter } from "./change-filter.ts";
import { MassFailureLog } from "./mass-failure-log.ts";
import { type ReconcileResult, reconcile } from "./reconcile.ts";
import { SlotCaches, type SlotCachesOptions } from "./slot-caches.ts";
import { StopWaits } from "./stop-wait.ts";
import { WorkQueue } from "./work-queue.ts";

/** After this long a reconcile begins no further work. */
const reconcileMs = 3;
/**
 * The maximum number of slots, and services, for one reconcile. Unfinished work goes back into the queue, which costs
 * time.
 */
const batchMax = 500;

export interface OrchestratorModules extends Omit<LoopModules, "metrics"> {
  readonly random: Random;
}

export class Orchestrator extends LeaderLoop<OrchestratorModules> {
  readonly tables = ["service", "task", "node", "volume", "cluster"] as const;
  /**
   * One timer for each slot or service that must be reconciled later. The times come from the store, so a new leader
   * sets the same timers.
   */
  readonly #timers = new Map<string, Timer>();
  readonly #changeFilter: ChangeFilter;
  readonly #stopWaits: StopWaits;
  readonly #caches: SlotCaches;
  readonly #massFailureLog: MassFailureLog;
  #queue = new WorkQueue();

  constructor(options: SlotCachesOptions, modules: OrchestratorModules) {
    super(modules);
    this.#changeFilter = new ChangeFilter(modules.store);
    this.#stopWaits = new StopWaits(modules.clock);
    this.#caches = new SlotCaches(options);
    this.#massFailureLog = new MassFailureLog(modules.clock, modules.log);
  }

  override async run(signal: AbortSignal): Promise<void> {
    this.#caches.follow(this.modules.store, signal);
    try {
      await super.run(signal);
    } finally {
      for (const timer of this.#timers.values()) timer.cancel();
      this.#timers.clear();
    }
  }

  override *rebuild(): Iterable<void> {
    this.#caches.clear();
    yield* this.#changeFilter.rebuild(() => this.#queue);
    yield* this.#stopWaits.rebuild(this.modules.store);
  }

  override onChanges(changes: readonly RowChange[]): void {
    this.#changeFilter.enqueue(this.#queue, changes);
    this.#stopWaits.note(changes);
    this.#massFailureLog.note(changes);
    this.#caches.catchUp();
    if (!this.#queue.isEmpty) this.wakeup.notify();
  }

  async work(signal: AbortSignal): Promise<void> {
    const { store, writer, clock, random } = this.modules;
    while (!this.#queue.isEmpty) {
      const queue = this.#queue.take(batchMax);
      // Read before the transaction gets its time. So no task of an update is older than the update's start.
      const inputs = {
        nowMs: clock.now(),
        newId: () => newId(random),
        // The rest of a wait of `maxMs` for this task, such as for it to stop. The first call begins the wait.
        waitLeftMs: (task: Task, maxMs: number) => this.#stopWaits.leftMs(task, maxMs),
        ageMs: (task: Task, atMs: number) => this.#stopWaits.ages.of(task.id, atMs),
      };
      const result = await writer.update((tx) => {
        const endMs = clock.monotonic() + reconcileMs;
        return reconcile(tx, queue, { ...inputs, isLate: () => clock.monotonic() >= endMs }, this.#caches);
      });
      this.#queue.addAll(result.remaining);
      this.#requeue(result);
      // Other work has its turn in between, even if nothing was written.
      if (!this.#queue.isEmpty) await store.turns.next(signal);
    }
  }

  #requeue(result: ReconcileResult): void {
    for (const [key, { ref, afterMs }] of result.slotRequeues)
      this.#setTimer(`slot ${key}`, afterMs, () => this.#queue.addSlot(ref));
    for (const [id, afterMs] of result.serviceRequeues)
      this.#setTimer(`service ${id}`, afterMs, () => this.#queue.addRecount(id));
  }

  /** Replaces the timer of `key`. */
  #setTimer(key: string, afterMs: number | undefined, act: () => void): void {
    this.#timers.get(key)?.cancel();
    this.#timers.delete(key);
    if (afterMs === undefined) return;
    const fire = (): void => {
      this.#timers.delete(key);
      act();
      this.wakeup.notify();
    };
    this.#timers.set(key, this.modules.clock.after(afterMs, fire));
  }
}
