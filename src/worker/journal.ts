// Writes the worker's local state to disk, in batches and in order. If the disk is full, the batch is retried until
// there is space, and its writers are told that it is not stored yet.

import { type Clock, InvariantError, type Log, messageOf, ProblemLog, sleep } from "../base/index.ts";
import type { LocalChange, LocalState } from "./state.ts";

/** Time between two tries to write a batch that failed. */
const retryMs = 1_000;
/**
 * A write that takes longer counts as failed until it ends.
 * @limit Nodes: time that a disk can stall before it counts as unusable
 */
const stallMs = 20_000;

interface PendingWrite {
  readonly change: LocalChange;
  /** Called once the change is stored. */
  readonly stored: (() => void) | undefined;
  /** Called whenever the disk does not take the change, until it returns true. */
  refused: (() => boolean) | undefined;
}

export interface JournalModules {
  readonly state: LocalState;
  readonly clock: Clock;
  readonly log: Log;
  /** Called after a bug; nothing is written afterwards. */
  readonly onBug: (error: unknown) => void;
  /** Called when `error` has changed. */
  readonly onWriteErrorChange?: (() => void) | undefined;
}

export class Journal {
  readonly #modules: JournalModules;
  readonly #problemLog: ProblemLog;
  readonly #stopping = new AbortController();
  #pending: PendingWrite[] = [];
  #isWriting = false;
  /** The last write failed. */
  #isFailing = false;
  #error: string | undefined;
  #flushWaiters: (() => void)[] = [];

  constructor(modules: JournalModules) {
    this.#modules = modules;
    const texts = {
      level: "error",
      // @log The disk is full. Containers keep running, and the node still reports them. It gets no new tasks.
      failureMessage: "writing task state to disk failed",
      recoveryMessage: "writing task state to disk recovered",
    } as const;
    this.#problemLog = new ProblemLog(texts, modules.log);
  }

  /** Why the disk takes no writes; undefined: it takes them. */
  get error(): string | undefined {
    return this.#error;
  }

  write(change: LocalChange, stored?: () => void, refused?: () => boolean): void {
    this.#pending.push({ change, stored, refused });
    if (!this.#isWriting) void this.#writeLoop();
  }

  /** Resolves when everything written so far is stored, or the disk does not take it. */
  flushed(): Promise<void> {
    if (!this.#isWriting || this.#isFailing) return Promise.resolve();
    return new Promise((resolve) => this.#flushWaiters.push(resolve));
  }

  /** From now on a write that fails is not tried again. One that waits is tried once more. */
  end(): void {
    this.#isFailing = false;
    this.#stopping.abort(new Error("the worker is stopping"));
  }

  async #writeLoop(): Promise<void> {
    this.#isWriting = true;
    // All changes of the same turn of the event loop go into one batch.
    await Promise.resolve();
    while (this.#pending.length > 0) {
      const batch = this.#pending;
      this.#pending = [];
      try {
        await this.#store(batch);
      } catch (error) {
        if (error instanceof InvariantError) return this.#modules.onBug(error);
        if (!(await this.#retry(batch, error))) break;
        continue;
      }
      this.#isFailing = false;
      this.#problemLog.recovered();
      this.#setError(undefined);
      for (const { stored } of batch) stored?.();
    }
    this.#isWriting = false;
    this.#resolveFlushWaiters();
  }

  async #store(batch: readonly PendingWrite[]): Promise<void> {
    const { state, clock } = this.#modules;
    // The wait is counted in steps, so that a frozen daemon does not blame its disk.
    const check = (waitedMs: number): void => {
      if (waitedMs >= stallMs) this.#refuse([...batch, ...this.#pending], `no response for ${stallMs / 1000} s`);
      timer = clock.after(retryMs, () => check(waitedMs + retryMs));
    };
    let timer = clock.after(retryMs, () => check(retryMs));
    try {
      await state.write(batch.map(({ change }) => change));
    } finally {
      timer.cancel();
    }
  }

  #refuse(writes: readonly PendingWrite[], error: string): void {
    // The first cause stays, because the texts of later tries name other files.
    this.#setError(this.#error ?? error);
    for (const write of writes) if (write.refused?.()) write.refused = undefined;
  }

  #setError(error: string | undefined): void {
    if (error === this.#error) return;
    this.#error = error;
    this.#modules.onWriteErrorChange?.();
  }

  /** Puts the batch back and waits; false when another try would be useless. */
  async #retry(batch: readonly PendingWrite[], error: unknown): Promise<boolean> {
    const { signal } = this.#stopping;
    this.#problemLog.failed({ error: messageOf(error) });
    if (signal.aborted) return false;
    this.#pending = [...batch, ...this.#pending];
    this.#refuse(this.#pending, messageOf(error));
    this.#isFailing = true;
    this.#resolveFlushWaiters();
    await sleep(this.#modules.clock, retryMs, signal).catch(() => undefined);
    return true;
  }

  #resolveFlushWaiters(): void {
    for (const resolve of this.#flushWaiters.splice(0)) resolve();
  }
}
