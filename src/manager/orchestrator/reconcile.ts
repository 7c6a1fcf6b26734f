// One pass of the orchestrator: reconciles the queued services and slots with their specs, in one transaction. Work
// that exceeds the transaction's budget of reads and writes stays queued for the next pass.

import type { Task } from "../../gen/skep/v1/objects.ts";
import { activityOf, isGlobal, isJob, replicasMax, tasksMax } from "../../model/index.ts";
import { slotKeyOf, type Transaction } from "../../store/index.ts";
import { applyStep, removeStep, type Step } from "./action.ts";
import { decideCanaries } from "./canary/canaries.ts";
import { awaitsUpdate, reconcileAllNodes, reconcileNode } from "./global/nodes.ts";
import { scaleSidecars, superviseSlot } from "./groups/sidecars.ts";
import { runJob } from "./jobs/replicated.ts";
import { lastReturnMs, pace } from "./replacement/pace.ts";
import { scale } from "./replicated/scale.ts";
import { type ReconcileInputs, type ServiceContext, serviceContextOf } from "./service-context.ts";
import type { SlotCache, SlotScan } from "./slot-cache.ts";
import type { SlotCaches } from "./slot-caches.ts";
import type { SlotRef } from "./slot-ref.ts";
import { update } from "./update/update.ts";
import { WorkQueue } from "./work-queue.ts";

/**
 * The maximum number of changes in one transaction; the next one makes the rest. An entry of the store holds 2,000
 * changes and 1 MiB.
 */
export const changesMax = 500;
/**
 * The maximum number of rows that one transaction reads. Other services and slots wait for the next one, so that other
 * work gets a turn.
 */
export const rowsMax = 1_000;

/** A service that got no new slots, because the swarm is full, is reconciled again after this time. */
const fullRetryMs = 10_000;

/** The maximum number of slots whose state is worked out in one transaction. */
const preparedMax = 500;

export interface ReconcileResult {
  /** The work beyond the budget. */
  readonly remaining: WorkQueue;
  /** The number of changes written. */
  readonly written: number;
  /** When to reconcile again, in milliseconds from now; undefined where nothing is due. */
  readonly slotRequeues: ReadonlyMap<string, { readonly ref: SlotRef; readonly afterMs: number | undefined }>;
  readonly serviceRequeues: ReadonlyMap<string, number | undefined>;
}

/**
 * Reconciles everything in `queue`. Apart from its writes to `tx` and the contents of `caches` it is pure, so it may
 * run twice.
 */
export function reconcile(
  tx: Transaction,
  queue: WorkQueue,
  inputs: ReconcileInputs,
  caches: SlotCaches,
): ReconcileResult {
  const run = new Reconciliation(tx, inputs, caches);
  for (const id of queue.deletedServices) run.deleteTasksOf(id);
  for (const ref of queue.slots.values()) if (!queue.services.has(ref.serviceId)) run.reconcileSlot(ref);
  for (const id of queue.recounts) if (!queue.services.has(id) && !queue.scans.has(id)) run.recount(id);
  for (const [id, scan] of queue.scans) run.reconcileService(id, scan);
  for (const id of queue.services) run.reconcileService(id);
  return run;
}

class Reconciliation implements ReconcileResult {
  readonly remaining = new WorkQueue();
  readonly slotRequeues = new Map<string, { readonly ref: SlotRef; readonly afterMs: number | undefined }>();
  readonly serviceRequeues = new Map<string, number | undefined>();
  written = 0;
  readonly #tx: Transaction;
  readonly #inputs: ReconcileInputs;
  readonly #caches: SlotCaches;
  /**
   * Services with slots that are left for the next reconcile. Scaling and updates of these services wait for it, too.
   */
  readonly #withDeferredSlots = new Set<string>();
  /** When to scale a service again: the swarm is full, or replacements are deferred. */
  readonly #rescaleAfterMs = new Map<string, number>();
  #lastReturnMs: number | undefined;
  #rowsRead = 0;

  constructor(tx: Transaction, inputs: ReconcileInputs, caches: SlotCaches) {
    this.#tx = tx;
    this.#inputs = inputs;
    this.#caches = caches;
  }

  /** If the service was deleted, all its tasks go. */
  deleteTasksOf(id: string): void {
    if (this.#tx.table("service").get(id) !== undefined) return;
    const steps = [...this.#tx.table("task").by("service", id)].map(removeStep);
    if (!this.#apply(steps)) this.remaining.deletedServices.add(id);
  }

  reconcileSlot(ref: SlotRef): void {
    if (this.#isBudgetSpent) return this.#requeue(ref);
    const context = this.#context(ref.serviceId);
    if (context === undefined) return;
    const done = this.#supervise(context, ref, this.#tasksOf(ref)) && this.#apply(this.#completeSlot(context, ref));
    if (!done) this.#requeue(ref);
    else if (isGlobal(context.spec) && awaitsUpdate(context, ref, this.#tasksOf(ref)))
      this.remaining.addService(ref.serviceId);
  }

  /** For a service whose tasks changed, after their slots were reconciled: scales it, then updates it. */
  recount(id: string): void {
    const mayContinue = !this.#isBudgetSpent && !this.#withDeferredSlots.has(id) && this.#isPrepared(id);
    // The slots of a global service are its nodes, and each is reconciled by itself.
    const done = mayContinue && (this.#isGlobalOrDeleted(id) || this.#scale(id)) && this.#update(id);
    if (!done) this.remaining.addRecount(id);
  }

  /** Restarts come first, then scaling, then updates: each sees the writes of the one before. */
  reconcileService(id: string, resumed?: SlotScan): void {
    this.serviceRequeues.set(id, undefined);
    if (this.#isBudgetSpent) return resumed ? this.remaining.addScan(id, resumed) : this.remaining.addService(id);
    const context = this.#context(id);
    if (context === undefined) return;
    const left = this.#superviseSlots(context, resumed);
    if (left) this.remaining.addScan(id, left);
    else if (!this.#scale(id)) {
      // The budget ran out while scaling. A recount does not scale a global service, so that needs a whole pass.
      if (isGlobal(context.spec)) this.remaining.addService(id);
      else this.remaining.addRecount(id);
    } else if (!this.#update(id)) this.remaining.addRecount(id);
  }

  #requeue(ref: SlotRef): void {
    this.remaining.addSlot(ref);
    this.#withDeferredSlots.add(ref.serviceId);
  }

  /** Works out the slots' states in slices, too. False: some are still missing. */
  #isPrepared(id: string): boolean {
    const context = this.#context(id);
    return context === undefined || this.#prepared(this.#cache(context));
  }

  #prepared(cache: SlotCache): boolean {
    const { isDone, prepared } = cache.prepare(preparedMax);
    this.#rowsRead += prepared;
    return isDone;
  }

  #isGlobalOrDeleted(id: string): boolean {
    const context = this.#context(id);
    return context === undefined || isGlobal(context.spec);
  }

  /**
   * For a global service: creates, stops or updates the task of the slot's node. A sidecar follows its owner instead.
   */
  #completeSlot(context: ServiceContext, ref: SlotRef): readonly Step[] {
    return isGlobal(context.spec) && !context.group?.followsOwner && activityOf(context.service).hasTasks
      ? reconcileNode(context, ref, this.#tasksOf(ref))
      : [];
  }

  /**
   * Reconciles one slot after the other, and works out their states. Returns where the next reconcile must continue.
   */
  #superviseSlots(context: ServiceContext, resumed: SlotScan | undefined): SlotScan | undefined {
    const cache = this.#cache(context);
    const scan = resumed?.cache === cache ? resumed : cache.scan();
    // The scan may pause when the budget is spent, unless its cache has changed since the last pause. Without a cache
    // that is kept, the work would begin again each time.
    const mayWait = resumed === undefined || resumed.cache === cache;
    for (let at = scan.at; at < scan.slots.length; at++) {
      if (mayWait && this.#isBudgetSpent) return { ...scan, at };
      const slot = scan.slots[at];
      if (slot === undefined || slot.tasks.length === 0) continue;
      this.#rowsRead += slot.tasks.length;
      if (!this.#supervise(context, slot.ref, slot.tasks)) return { ...scan, at };
    }
    return !mayWait || this.#isPrepared(context.service.id) ? undefined : { ...scan, at: scan.slots.length };
  }

  #scale(id: string): boolean {
    const context = this.#context(id);
    if (context === undefined || !activityOf(context.service).hasTasks) return true;
    if (isGlobal(context.spec)) this.#rowsRead += this.#tx.table("node").size;
    const { size } = this.#tx.table("task");
    const cache = this.#cache(context);
    if (size >= tasksMax && !hasAllReplicas(context, cache)) this.#rescaleAfter(id, fullRetryMs);
    const before = this.written;
    if (!this.#apply(scaleSteps(context, cache, size < tasksMax))) return false;
    // After most nodes have failed at once, replacements are deferred, and `pace` starts them a few at a time.
    if (!cache.hasDeferred) return true;
    const { live } = (this.written > before ? this.#cache(context) : cache).slots();
    this.#lastReturnMs ??= lastReturnMs(context.nodes());
    const { steps, requeueAfterMs } = pace(context, live, this.#lastReturnMs);
    if (requeueAfterMs !== undefined) this.#rescaleAfter(id, requeueAfterMs);
    return this.#apply(steps);
  }

  #rescaleAfter(id: string, afterMs: number): void {
    const earliestMs = Math.min(afterMs, this.#rescaleAfterMs.get(id) ?? afterMs);
    this.#rescaleAfterMs.set(id, earliestMs);
    this.serviceRequeues.set(id, earliestMs);
  }

  /**
   * Runs at most twice. An update that starts or becomes a rollback changes its first slots in the same transaction.
   */
  #update(id: string): boolean {
    for (let round = 0; round < 2; round++) {
      const context = this.#context(id);
      // A job has no rolling update, and nor has a service that is stopped or not started yet.
      if (context === undefined || isJob(context.spec) || !activityOf(context.service).startsTasks) return true;
      const cache = this.#cache(context);
      if (!this.#prepared(cache)) return false;
      const { canary, service } = context;
      const { steps, requeueAfterMs } =
        canary && service.updateStatus
          ? decideCanaries(canary, service.updateStatus, cache.slots().live)
          : update(context, cache.slotProgress());
      const rescaleMs = this.#rescaleAfterMs.get(id);
      this.serviceRequeues.set(
        id,
        rescaleMs === undefined ? requeueAfterMs : Math.min(requeueAfterMs ?? rescaleMs, rescaleMs),
      );
      const before = this.written;
      if (!this.#apply(steps)) return false;
      if (this.written === before) break;
      // A rollback refills the slots whose task has ended for good. If it completed first, they would begin a new update.
      if (this.#tx.table("service").get(id)?.revision !== service.revision && !this.#scale(id)) return false;
    }
    return true;
  }

  #cache(context: ServiceContext): SlotCache {
    const { cache, read } = this.#caches.of(this.#tx, context);
    this.#rowsRead += read;
    return cache;
  }

  #supervise(context: ServiceContext, ref: SlotRef, tasks: readonly Task[]): boolean {
    const { steps, requeueAfterMs } = superviseSlot(context, ref, tasks);
    this.slotRequeues.set(slotKeyOf(ref), { ref, afterMs: requeueAfterMs });
    return this.#apply(steps);
  }

  #tasksOf(ref: SlotRef): readonly Task[] {
    const tasks = [...this.#tx.table("task").by("slot", slotKeyOf(ref))];
    this.#rowsRead += tasks.length + 1;
    return tasks;
  }

  /** The service's context; undefined if the service is gone. */
  #context(id: string): ServiceContext | undefined {
    const service = this.#tx.table("service").get(id);
    return service && serviceContextOf(this.#tx, service, this.#inputs);
  }

  /** Whether no further work may begin. */
  get #isBudgetSpent(): boolean {
    return this.#isFull || this.#rowsRead >= rowsMax || this.#inputs.isLate();
  }

  get #isFull(): boolean {
    return this.written >= changesMax;
  }

  /** Writes steps as far as the budget allows; false if some are left. */
  #apply(steps: Iterable<Step>): boolean {
    for (const step of steps) {
      if (this.#isFull) return false;
      applyStep(this.#tx, step);
      this.written += weight(step);
    }
    return true;
  }
}

/**
 * The steps that bring the service to its number of slots. Nothing grows while the swarm is full. Nor does a service
 * that asks for more replicas than allowed: an earlier release stored any number.
 */
function scaleSteps(context: ServiceContext, cache: SlotCache, hasRoom: boolean): Iterable<Step> {
  if (context.group?.followsOwner) return scaleSidecars(context, cache.slots(), hasRoom);
  const { mode } = context.spec;
  const scaleTo = (replicas: number): Iterable<Step> =>
    scale(context, cache.slots(), replicas, hasRoom && replicas <= replicasMax);
  switch (mode?.$case) {
    case "global":
    case "globalJob":
      return reconcileAllNodes(context, cache.slots(), hasRoom);
    case "replicatedJob":
      return runJob(context, cache.tasks(), mode.value, hasRoom && mode.value.totalCompletions <= replicasMax);
    case "replicated":
    case undefined:
      return scaleTo(mode?.value.replicas ?? 1);
    default:
      return mode satisfies never;
  }
}

function hasAllReplicas({ spec: { mode } }: ServiceContext, cache: SlotCache): boolean {
  return mode?.$case === "replicated" && cache.slots().live.length >= mode.value.replicas;
}

/** The size of a step. A task with a long record of restarts counts as more than one action. */
function weight(step: Step): number {
  return step.reduce((sum, action) => {
    if (action.kind === "create") return sum + 1 + (action.task.restart?.starts.length ?? 0) / 20;
    if (action.kind === "record") return sum + 1 + action.restart.starts.length / 20;
    return sum + 1;
  }, 0);
}
