// Writes to the local state, one batch at a time and in order. Changes that come meanwhile go into the next batch. If
// the disk is full, the batch waits for room.

import { type Clock, InvariantError, type Log, messageOf, ProblemLog, sleep } from "../base/index.js";
import type { LocalChange, LocalState } from "./state.js";

/** Time between two tries to write a batch that failed. */
const retryMs = 1_000;

interface PendingWrite {
  readonly change: LocalChange;
  /** Called once the change is stored. */
  readonly stored: (() => void) | undefined;
  /** Called at most once, if the disk does not take the change. */
  refused: (() => void) | undefined;
}

export interface JournalModules {
  readonly state: LocalState;
  readonly clock: Clock;
  readonly log: Log;
  /** Called after a bug; nothing is written afterwards. */
  readonly onBug: (error: unknown) => void;
}

export class Journal {
  readonly #modules: JournalModules;
  readonly #problemLog: ProblemLog;
  readonly #stopping = new AbortController();
  #pending: PendingWrite[] = [];
  #isWriting = false;
  /** The last write failed. */
  #isFailing = false;
  #flushWaiters: (() => void)[] = [];

  constructor(modules: JournalModules) {
    this.#modules = modules;
    const texts = {
      level: "error",
      // @log The disk is full. Containers continue, but Skep replaces tasks only when there is space.
      failureMessage: "writing task state to disk failed: status reports are delayed",
      recoveryMessage: "writing task state to disk recovered",
    } as const;
    this.#problemLog = new ProblemLog(texts, modules.log);
  }

  write(change: LocalChange, stored?: () => void, refused?: () => void): void {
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
        await this.#modules.state.write(batch.map(({ change }) => change));
      } catch (error) {
        if (error instanceof InvariantError) return this.#modules.onBug(error);
        if (!(await this.#retry(batch, error))) break;
        continue;
      }
      this.#isFailing = false;
      this.#problemLog.recovered();
      for (const { stored } of batch) stored?.();
    }
    this.#isWriting = false;
    this.#resolveFlushWaiters();
  }

  /** Puts the batch back and waits; false when another try would be useless. */
  async #retry(batch: readonly PendingWrite[], error: unknown): Promise<boolean> {
    const { signal } = this.#stopping;
    this.#problemLog.failed({ error: messageOf(error) });
    if (signal.aborted) return false;
    this.#pending = [...batch, ...this.#pending];
    for (const write of this.#pending) {
      write.refused?.();
      write.refused = undefined;
    }
    this.#isFailing = true;
    this.#resolveFlushWaiters();
    await sleep(this.#modules.clock, retryMs, signal).catch(() => undefined);
    return true;
  }

  #resolveFlushWaiters(): void {
    for (const resolve of this.#flushWaiters.splice(0)) resolve();
  }
}
