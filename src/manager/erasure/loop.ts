// Plans and starts erasures for users, and repeats the attempts until each has ended.

import { exponentialMs, InvariantError, messageOf, truncate } from "../../base/index.ts";
import type { ErasurePlan } from "../../docker/index.ts";
import { Erasure } from "../../gen/skep/v1/erasure.ts";
import { deepEqual, parseCopyName } from "../../model/index.ts";
import { isLeadershipLost, LeaderLoop, type RowChange, requireWritable } from "../../store/index.ts";
import { type RequestHooks, requireUnlocked, Writes } from "../control/index.ts";
import { Attempt, type AttemptModules, askerOf, isDown, type Outcome } from "./attempt.ts";
import { partsOf } from "./parts.ts";
import { planErasure } from "./plan.ts";

/** Erasures that run at the same time. */
const attemptsMax = 4;
const listMs = 10_000;
/** An error counts once it has lasted this long. After an election, for example, all nodes are away for a moment. */
const errorWaitMs = 45_000;
/** @limit Stacks: time that `stack erase` waits for tasks to stop */
const tasksWaitMs = 5 * 60_000;
const retryMs = 1_000;
const backoff = { firstMs: 10_000, maxMs: 10 * 60_000 };
const errorsMax = 20;
const errorLengthMax = 400;

interface Progress {
  /** The monotonic time of the next attempt. */
  nextMs: number;
  /** Since when attempts have been incomplete for the same kind of cause: tasks that have yet to stop, or errors. */
  failure?: { readonly isForTasks: boolean | undefined; readonly sinceMs: number };
  /** The attempts since the erasure began to wait. */
  waits: number;
}

/** An *erasure* deletes all that the swarm has of a stack: its services, data, images, backups and history. */
export class Eraser extends LeaderLoop<AttemptModules & { readonly hooks: RequestHooks }> {
  readonly tables = ["erasure", "node"] as const;
  readonly #writes = new Writes(this.modules);
  readonly #jobs = this.newJobs(attemptsMax);
  readonly #progress = new Map<string, Progress>();

  async plan(stack: string, signal: AbortSignal): Promise<ErasurePlan> {
    const { parts, listings } = await this.#survey(stack, signal);
    return planErasure(this.modules.store, stack, parts, listings);
  }

  /** A repeat makes the next attempt due at once. */
  async start(requestId: string, stack: string, signal: AbortSignal): Promise<void> {
    const { parts } = await this.#survey(stack, signal);
    await this.#writes.once(requestId, (tx) => {
      const row = tx.table("erasure").get(stack);
      if (row === undefined) requireUnlocked(tx, stack);
      const nodeIds = [...tx.table("node").all()].map(({ id }) => id);
      const next = row ?? Erasure.fromPartial({ id: stack, parts: partsOf(tx, stack, parts), nodeIds });
      tx.put("erasure", { ...next, isWaiting: false, errors: [] });
      return stack;
    });
    this.#progress.delete(stack);
    this.wakeup.notify();
  }

  /** A node that returns or leaves ends the wait for it. */
  override onChanges(changes: readonly RowChange[]): void {
    for (const change of changes) {
      const hasReturned =
        change.table === "node" && change.previous && isDown(change.previous) && !(change.row && isDown(change.row));
      if (hasReturned) this.#progress.clear();
      if (hasReturned || change.table === "erasure") this.wakeup.notify();
    }
  }

  async work(): Promise<number | undefined> {
    const { store, clock } = this.modules;
    for (const stack of this.#progress.keys()) if (!store.table("erasure").get(stack)) this.#progress.delete(stack);
    const waitsMs = [...store.table("erasure").all()].flatMap(({ id }) => {
      const progress = this.#progress.getOrInsertComputed(id, () => ({ nextMs: 0, waits: 0 }));
      if (progress.nextMs > clock.monotonic()) return progress.nextMs - clock.monotonic();
      this.#jobs.start(id, async (signal) => this.#note(id, progress, await this.#attempt(id, signal)));
      return [];
    });
    return waitsMs.length > 0 ? Math.min(...waitsMs) : undefined;
  }

  /** A failure of the leader's disk or of the target must not end the leadership, because the next leader would repeat it. */
  #attempt(stack: string, signal: AbortSignal): Promise<Outcome> {
    return new Attempt(stack, this.modules, signal).run().catch((error: unknown) => {
      if (signal.aborted || isLeadershipLost(error) || error instanceof InvariantError) throw error;
      return { errors: [messageOf(error)] };
    });
  }

  async #note(stack: string, progress: Progress, { errors: all, isForTasks }: Outcome): Promise<void> {
    const { store, writer, clock, log } = this.modules;
    if (!store.table("erasure").get(stack)) return log.info("stack erased", { stack });
    const nowMs = clock.monotonic();
    const sinceMs = progress.failure && progress.failure.isForTasks === isForTasks ? progress.failure.sinceMs : nowMs;
    // At first, an error is retried every second and not shown. Once it has lasted, or if only nodes that are down
    // remain, the erasure is *waiting*: the row shows its errors, and the attempts back off.
    const isWaiting = all.length === 0 || nowMs - sinceMs >= (isForTasks ? tasksWaitMs : errorWaitMs);
    progress.failure = { isForTasks, sinceMs };
    progress.nextMs = nowMs + (isWaiting ? exponentialMs(backoff, ++progress.waits) : retryMs);
    // A user may have asked for another attempt meanwhile.
    if (!isWaiting || this.#progress.get(stack) !== progress) return;
    const errors = [...new Set(all)].slice(0, errorsMax).map((text) => truncate(text, errorLengthMax));
    await writer.update((tx) => {
      const row = tx.table("erasure").get(stack);
      if (row === undefined || (row.isWaiting && deepEqual(row.errors, errors))) return;
      tx.put("erasure", { ...row, isWaiting, errors });
      // @log Skep retries. `skep stack erase` shows what is left.
      if (errors[0]) log.warn("erasing a stack failed", { stack, reason: errors[0] });
    });
  }

  /** Adds to the store's facts what only the nodes and the backup target know: the labels of volumes. */
  async #survey(stack: string, signal: AbortSignal) {
    const { store, stackBackups } = this.modules;
    requireWritable(store, "erasure", "erasing a stack");
    const stored = partsOf(store, stack, store.table("erasure").get(stack)?.parts);
    // The empty key makes each node list its data without erasing anything.
    const ask = askerOf(stack, stored, "", this.modules);
    const listing = [...store.table("node").all()].map(async (node) => {
      const answer = await ask(node, { withinMs: listMs, signal });
      return { node, answer: "kind" in answer ? undefined : answer };
    });
    const [listings, labelled] = await Promise.all([Promise.all(listing), stackBackups.findUnowned(stack, signal)]);
    const answers = listings.flatMap(({ answer }) => answer ?? []);
    const found = answers.flatMap(({ data }) => data.map((name) => parseCopyName(name)?.volume ?? name));
    const foreignVolumes = [...stored.foreignVolumes, ...answers.flatMap((answer) => answer.foreignVolumes)];
    return {
      listings,
      parts: partsOf(store, stack, { ...stored, data: [...stored.data, ...found, ...labelled], foreignVolumes }),
    };
  }
}
