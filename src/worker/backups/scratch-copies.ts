// Removes the temporary copy that a backup, a restore or a restore test has made, as soon as tasks need its disk space
// or when no leader asks for it any more. The node decides that alone.

import { type Clock, childController, type Log, messageOf, onAbort, SwarmError, sleep } from "../../base/index.ts";
import type { TreeSize } from "../../gen/skep/v1/transfer.ts";
import { megabytes, roomForTasks } from "../../model/index.ts";

/** The labels of such a copy's volume, by which a restarted daemon finds it. */
export const scratchLabels = { "skep.staging.scratch": "true" } as const;

const pollMs = 50;
const idlePollMs = 5_000;
/** Retention of an unused scratch copy after its node loses the leader. */
const orphanMsMax = 30_000;
/** Longer than the leader waits for a slow target between two steps. */
const idleMsMax = 30 * 60_000;

export interface ScratchCopy {
  readonly name: string;
  /** What is free on its disk. Undefined: the copy keeps its space. */
  readonly room: () => Promise<TreeSize | undefined>;
  /** What must stay free. Absent: the tasks' share of what is free at the start. */
  readonly kept?: TreeSize | undefined;
  readonly remove: (signal: AbortSignal) => Promise<void>;
}

interface Watch {
  /** Aborted with the error that the copy's steps get from then on. */
  readonly lost: AbortController;
  readonly steps: Set<Promise<unknown>>;
  usedMs: number;
  isOrphan: boolean;
}

export class ScratchCopies {
  readonly #modules: { readonly clock: Clock; readonly log: Log };
  readonly #watches = new Map<string, Watch>();
  readonly #life = new AbortController();

  constructor(modules: { readonly clock: Clock; readonly log: Log }) {
    this.#modules = modules;
  }

  get count(): number {
    return this.#watches.size;
  }

  /** Begins to watch a copy, unless it is watched. */
  async add(copy: ScratchCopy, isOrphan = false): Promise<void> {
    const { clock, log } = this.#modules;
    const free = await copy.room();
    if (this.#watches.has(copy.name)) return;
    const watch: Watch = { lost: new AbortController(), steps: new Set(), usedMs: clock.monotonic(), isOrphan };
    this.#watches.set(copy.name, watch);
    this.#watch(copy, watch, copy.kept ?? (free && roomForTasks(free))).catch((error: unknown) => {
      if (this.#life.signal.aborted) return;
      this.forget(copy.name);
      // @log Skep retries. If this recurs, fix the cause that the line gives.
      log.warn("removing a scratch copy failed", { name: copy.name, error: messageOf(error) });
    });
  }

  /** Runs a step that may use these copies, and ends it when one of them must go. */
  async during<T>(
    names: readonly string[],
    work: (signal: AbortSignal) => Promise<T>,
    parent: AbortSignal,
  ): Promise<T> {
    const watches = names.flatMap((name) => this.#watches.get(name) ?? []);
    if (watches.length === 0) return work(parent);
    for (const { lost } of watches) lost.signal.throwIfAborted();
    const step = childController(parent);
    const unlistens = watches.map(({ lost }) => onAbort(lost.signal, (reason) => step.abort(reason)));
    const running = work(step.signal);
    for (const watch of watches) {
      watch.steps.add(running);
      watch.isOrphan = false;
    }
    try {
      return await running;
    } catch (error) {
      throw step.signal.aborted ? step.signal.reason : error;
    } finally {
      for (const unlisten of unlistens) unlisten();
      for (const watch of watches) {
        watch.steps.delete(running);
        // The leader has ended the step, or has fallen silent.
        watch.isOrphan ||= parent.aborted;
        watch.usedMs = this.#modules.clock.monotonic();
      }
    }
  }

  forget(name: string): void {
    this.#watches.delete(name);
  }

  /** Orphans the copies. A backup ends with its leader. If the same leader returns, its next step keeps the copy. */
  sessionEnded(): void {
    for (const watch of this.#watches.values()) watch.isOrphan = true;
  }

  close(): void {
    this.#life.abort();
  }

  async #watch(copy: ScratchCopy, watch: Watch, kept: TreeSize | undefined): Promise<void> {
    const { clock, log } = this.#modules;
    const { signal } = this.#life;
    const remove = async (reason: SwarmError): Promise<void> => {
      watch.lost.abort(reason);
      // A restic that still ran would save a snapshot without the removed files.
      await Promise.allSettled(watch.steps);
      await copy.remove(signal);
    };
    while (this.#watches.get(copy.name) === watch) {
      if (watch.steps.size === 0 && clock.monotonic() - watch.usedMs >= (watch.isOrphan ? orphanMsMax : idleMsMax)) {
        await remove(
          new SwarmError("Aborted", `the staging copy ${copy.name} was removed, because it was no longer in use`),
        );
        return this.forget(copy.name);
      }
      const free = watch.lost.signal.aborted ? undefined : await copy.room();
      if (free && kept && (free.bytes < kept.bytes || free.files < kept.files)) {
        const left = free.bytes < kept.bytes ? megabytes(free.bytes) : `${free.files} inodes`;
        // @log The disk is filling up. A scheduled backup continues without its local copy.
        log.warn("a scratch copy gives its room to the tasks", { name: copy.name, left });
        await remove(
          new SwarmError(
            "ResourceExhausted",
            `the copy was deleted to free disk space for tasks: only ${left} were left`,
          ),
        );
      }
      await sleep(clock, free ? pollMs : idlePollMs, signal);
    }
  }
}
