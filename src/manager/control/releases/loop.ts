// Does what must not depend on a CLI: carries out rollbacks, frees the locks of silent deploys, finds the results of
// releases that nobody waits for, and forgets removed stacks.

import { type Counter, invariant, type Random, SwarmError, truncate } from "../../../base/index.ts";
import type { Release, RollbackStep, StackLock } from "../../../gen/skep/v1/releases.ts";
import { lockLeaseMs } from "../../../model/index.ts";
import {
  ChangeTooLarge,
  isDataStep,
  LeaderLoop,
  type LoopModules,
  NotLeader,
  type RowChange,
  releasesOf,
  type Transaction,
  UnknownOutcome,
} from "../../../store/index.ts";
import { guardedFor } from "../access/confinement/guard.ts";
import { dropUnusedPreview } from "../previews/open.ts";
import { evictedProjects, forgetRemovedStacks } from "../projects/removed.ts";
import { type Forgotten, logForgotten } from "../projects/room.ts";
import { conclusionOf, nextOfRollback, type ServiceEvaluator } from "./progress.ts";
import { abortLock, concludeRelease, endLock, recordWrite } from "./record.ts";
import { Stack } from "./stack.ts";
import { applyStep, refusalText } from "./steps.ts";

const checkEveryMs = 500;
const errorLengthMax = 500;
/** A refused step is repeated for this long, because the allocator frees a port a moment after the step before. */
const refusalWaitMs = 5_000;
/** The time that a rollback waits for its services after a step. */
const stepWaitMaxMs = 60 * 60_000;
const overdue = { result: "failed", error: "the services did not converge within an hour" } as const;

interface ReleaseLoopModules extends LoopModules {
  readonly random: Random;
  /** Makes an evaluator for the present state. */
  readonly evaluate: () => ServiceEvaluator;
}

export class ReleaseLoop extends LeaderLoop<ReleaseLoopModules> {
  readonly tables = ["stackLock", "release", "service", "network", "config"] as const;
  /** The stacks that have a lock, or whose newest release has no result yet. */
  readonly #open = new Set<string>();
  /** When this leader first saw each version of a lock. So a new leader grants the whole lease again. */
  readonly #seenAtMs = new WeakMap<StackLock, number>();
  readonly #ended: Counter;
  #mayHaveRemovedStacks = true;

  constructor(modules: ReleaseLoopModules) {
    super(modules);
    this.#ended = modules.metrics.counter(
      "skep_stack_releases_total",
      "Releases of stacks that have ended, by their result.",
      ["result"],
    );
  }

  override *rebuild(): Iterable<unknown> {
    const { store } = this.modules;
    this.#mayHaveRemovedStacks = true;
    for (const { id } of store.table("stackLock").all()) yield this.#open.add(id);
    for (const { stack, result } of store.table("release").all()) yield result === "deploying" && this.#open.add(stack);
  }

  override onChanges(changes: readonly RowChange[]): void {
    const { store } = this.modules;
    for (const change of changes) {
      if (change.table === "release") this.#logResult(change.row, change.previous);
      // A deleted row, or any change of a network, may have taken away the last object of a stack.
      else if (change.table === "network" || change.row === undefined) this.#mayHaveRemovedStacks = true;
      if (change.table === "stackLock") this.#open.add(change.id);
      if (change.table === "release" && change.row?.result === "deploying") this.#open.add(change.row.stack);
    }
    if (this.#mayHaveRemovedStacks && store.table("release").size + store.table("project").size > 0)
      this.wakeup.notify();
    else if (this.#open.size > 0) this.wakeWithin(checkEveryMs);
  }

  async work(): Promise<number | undefined> {
    const { store } = this.modules;
    if (this.#mayHaveRemovedStacks) await this.#forgetRemovedStacks();
    for (const name of [...this.#open]) {
      const lock = store.table("stackLock").get(name);
      if (lock) await (lock.rollback ? this.#rollBack(lock) : this.#expire(lock));
      await this.#evaluate(name);
    }
    return this.#open.size > 0 ? checkEveryMs : undefined;
  }

  #logResult(row: Release | undefined, before: Release | undefined): void {
    if (row === undefined || before?.result !== "deploying" || row.result === "deploying") return;
    this.#ended.add(1, { result: row.result });
    this.modules.log.info("release ended", { stack: row.stack, release: row.number, result: row.result });
  }

  async #forgetRemovedStacks(): Promise<void> {
    const { store, writer, log } = this.modules;
    this.#mayHaveRemovedStacks = false;
    const evicted = evictedProjects(store);
    while (forgetRemovedStacks(store).length > 0)
      await writer.update((tx) => forgetRemovedStacks(tx).forEach((write) => write(tx)));
    for (const { project, isValued } of evicted) {
      if (store.table("project").get(project)) continue;
      // @log The swarm has too many projects that are down or removed. This one has lost its releases, builds and hostnames, and a removal of its volumes no longer knows which were external.
      if (isValued) log.warn("no room to remember a project", { project });
      else log.info("removed project forgotten", { project });
    }
  }

  #unchangedMs(lock: StackLock): number {
    const nowMs = this.modules.clock.monotonic();
    return nowMs - this.#seenAtMs.getOrInsertComputed(lock, () => nowMs);
  }

  async #expire(lock: StackLock): Promise<void> {
    const { writer, log, clock } = this.modules;
    if (this.#unchangedMs(lock) < lockLeaseMs) return;
    // @log The CLI of a deploy was killed, or lost its connection. `skep stack history` shows what it had changed.
    log.warn("a silent deploy loses the lock of its stack", { stack: lock.id });
    await writer.update((tx) => {
      if (tx.table("stackLock").get(lock.id) !== lock) return;
      abortLock(tx, lock);
      dropUnusedPreview(tx, lock.id, clock.now());
    });
  }

  /** Stores the result of a release that no longer has its lock. */
  async #evaluate(name: string): Promise<void> {
    const { store, writer, evaluate } = this.modules;
    const lock = store.table("stackLock").get(name);
    const [release] = releasesOf(store, name);
    if (lock === undefined && release?.result !== "deploying") this.#open.delete(name);
    // A lock that names a release belongs to a deploy or rollback in progress, which stores the result itself.
    if (lock?.release || release?.result !== "deploying") return;
    const conclusion = conclusionOf(new Stack(store, name), release, evaluate());
    if (conclusion === undefined) return;
    await writer.update((tx) => {
      if (tx.table("release").get(release.id) === release)
        concludeRelease(tx, release, conclusion.result, conclusion.error);
    });
  }

  async #rollBack(lock: StackLock): Promise<void> {
    const { store, evaluate } = this.modules;
    const stack = new Stack(store, lock.id);
    const release = stack.release(lock.release);
    const steps = lock.rollback?.steps ?? [];
    invariant(release !== undefined, "a rollback has its release", { stack: lock.id });
    // The lock is rewritten by each step, so its age is the time since the last one. Restoring a volume (a data step)
    // has no time limit here.
    const isOverdue = this.#unchangedMs(lock) >= stepWaitMaxMs && !steps.some(isDataStep);
    const next = isOverdue ? overdue : nextOfRollback(stack, release, steps, evaluate());
    if ("result" in next) return this.#whileHeld(lock, (tx, held) => endLock(tx, held, next.result, next.error));
    for (const step of next) {
      const refusal = await this.#apply(lock, step);
      if (refusal === undefined) continue;
      // The step may need a port that an earlier step has yet to free. So try the first step of the stored list, whose
      // order worked in a dry run. The rollback fails only if that one keeps being refused too.
      const latest = store.table("stackLock").get(lock.id) ?? lock;
      const [first = step] = latest.rollback?.steps ?? [];
      const error = isSameStep(first, step) ? refusal : await this.#apply(lock, first);
      if (error !== undefined && this.#unchangedMs(latest) >= refusalWaitMs)
        await this.#whileHeld(lock, (tx, held) => endLock(tx, held, "failed", error));
      return;
    }
  }

  /** Makes the step and takes it off the list, in one transaction. Resolves with the refusal, if there is one. */
  async #apply(lock: StackLock, step: RollbackStep): Promise<string | undefined> {
    try {
      let forgotten: Forgotten = [];
      await this.#whileHeld(lock, (tx, held) => {
        const { rights, credentialId = "", steps = [] } = held.rollback ?? {};
        if (!steps.some((each) => isSameStep(each, step))) return;
        if (credentialId && !tx.table("credential").get(credentialId))
          throw new SwarmError("Unauthenticated", "the credential that requested the rollback was revoked");
        const rest = {
          ...held,
          rollback: { rights, credentialId, steps: steps.filter((each) => !isSameStep(each, step)) },
        };
        tx.author = held.origin?.author;
        tx.put("stackLock", rest);
        // A rollback that a deployer requested may write only what that deployer's credential allows.
        const guarded = rights ? guardedFor(rights, credentialId, tx) : tx;
        forgotten = recordWrite(tx, rest, () => applyStep(guarded, lock.id, step, this.modules));
      });
      logForgotten(this.modules.log, step.name, forgotten);
      return undefined;
    } catch (error) {
      if (!isRefusal(error)) throw error;
      return truncate(refusalText(step, error), errorLengthMax);
    }
  }

  /** Writes nothing if a user has cancelled the rollback meanwhile. */
  #whileHeld({ id, token }: StackLock, write: (tx: Transaction, held: StackLock) => void): Promise<void> {
    return this.modules.writer.update((tx) => {
      const held = tx.table("stackLock").get(id);
      if (held?.token === token) write(tx, held);
    });
  }
}

const isSameStep = (a: RollbackStep, b: RollbackStep): boolean => a.action === b.action && a.id === b.id;

/** Whether control has refused a write. The store's own failures pass with time. */
function isRefusal(error: unknown): error is SwarmError {
  if (error instanceof NotLeader || error instanceof UnknownOutcome) return false;
  return error instanceof ChangeTooLarge || (error instanceof SwarmError && error.kind !== "ResourceExhausted");
}
