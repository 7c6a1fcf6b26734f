// Classifies the slots of a service for the updater: which still need the new spec, which are being replaced, and which
// are done. All of it follows from the stored tasks.

import { millis } from "../../../base/index.ts";
import { type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import {
  effectiveUpdateConfig,
  isInMassFailure,
  isReady,
  isWanted,
  readSlot,
  replacedIdOf,
  stateOf,
  statusAtMs,
} from "../../../model/index.ts";
import { isStartingOnPausedNode } from "../global/nodes.ts";
import { handoverIn, isPrepared, isRetry } from "../replacement/prepare.ts";
import { deferredIn, type Slot } from "../replicated/slots.ts";
import {
  isCreatedByUpdate,
  isRollingBack,
  isTaskDirty,
  mayStay,
  remainingMs,
  type ServiceContext,
} from "../service-context.ts";
import { isOverdue, progressDeadlineMs } from "./deadline.ts";

export interface UpdateProgress {
  /** Slots to change in which nothing runs, in order: replacing them stops no running task. */
  readonly todoDown: readonly Slot[];
  /** Slots to change in which a task runs, in order. */
  readonly todoUp: readonly Slot[];
  /**
   * The slots that take up `parallelism`: slots under way, and changed slots that are waiting out the update's delay.
   */
  readonly busy: number;
  /** The busy slots whose old task still runs under stop-first. */
  readonly preparing: number;
  /** The old tasks of those slots whose candidate is prepared. */
  readonly outgoing: readonly Task[];
  /**
   * Changed slots in which nothing runs although it should, and slots whose task is deferred. They delay only the slots
   * of `todoUp`.
   */
  readonly down: number;
  /**
   * Slots to change whose task is deferred: it is on a silent node after a mass failure, and has no replacement yet.
   * The replacement gets the current spec, or the update waits for the node.
   */
  readonly deferred: number;
  /** Slots not changed yet, with those under way. */
  readonly remaining: number;
  /** Milliseconds until the first busy slot is free by time alone; 0 if there is none. */
  readonly nextFreeInMs: number;
  /** Milliseconds for which new tasks are still monitored; 0 if that is over. */
  readonly monitorLeftMs: number;
}

/**
 * The state of a slot in an update. It holds until the slot, its node or the update changes. Its times are absolute, so
 * they stay right as time passes.
 */
export interface SlotProgress {
  readonly slot: Slot;
  readonly phase: Phase;
}

type Phase =
  /** The slot has only tasks of older specs. */
  | { readonly kind: "todo"; readonly isDown: boolean }
  /** The old task runs while its delayed candidate is prepared. `outgoing`: that task, once it could stop. */
  | { readonly kind: "preparing"; readonly outgoing: Task | undefined }
  /** The new task does not run yet. */
  | { readonly kind: "busy" }
  /**
   * The slot is changed. `atMs`: when, if the current update did it. `downSinceMs`: set if a task should run and none
   * does.
   */
  | { readonly kind: "done"; readonly atMs: number | undefined; readonly downSinceMs: number | undefined };

export function slotProgressOf(context: ServiceContext, slot: Slot): SlotProgress {
  return { slot, phase: phaseOf(context, slot) };
}

/**
 * For a slot of a global service that the update may not change. Undefined: the update does not wait for it either. After
 * a mass failure it counts as down, so that the few tasks that answer keep running.
 */
export function skippedProgressOf(context: ServiceContext, slot: Slot): SlotProgress | undefined {
  const node = context.node(slot.nodeId);
  if (isInMassFailure(node))
    return { slot, phase: { kind: "done", atMs: undefined, downSinceMs: millis(node?.status?.since) } };
  const progress = slotProgressOf(context, slot);
  const { kind } = progress.phase;
  return (kind === "busy" || kind === "preparing") && isStartingOnPausedNode(context, slot) ? progress : undefined;
}

/** `slots`: all slots, in order. */
export function updateProgressOf(context: ServiceContext, slots: readonly SlotProgress[]): UpdateProgress {
  const { delayMs, monitorMs } = effectiveUpdateConfig(context.spec, isRollingBack(context.service));
  const todoDown: Slot[] = [];
  const todoUp: Slot[] = [];
  const preparing: (Task | undefined)[] = [];
  let busy = 0;
  let down = 0;
  let deferred = 0;
  let remaining = 0;
  let nextFreeInMs = 0;
  let monitorLeftMs = 0;
  const noteDelay = (ms: number): void => {
    if (ms > 0) nextFreeInMs = nextFreeInMs > 0 ? Math.min(nextFreeInMs, ms) : ms;
  };
  for (const { slot, phase } of slots) {
    if (deferredIn(slot)) {
      down += 1;
      if (phase.kind === "todo") deferred += 1;
      if (phase.kind !== "done") remaining += 1;
      continue;
    }
    if (phase.kind !== "done") {
      remaining += 1;
      if (phase.kind === "todo") (phase.isDown ? todoDown : todoUp).push(slot);
      else busy += 1;
      if (phase.kind === "preparing") preparing.push(phase.outgoing);
      continue;
    }
    const { atMs, downSinceMs } = phase;
    const delayLeftMs = atMs === undefined ? 0 : remainingMs(atMs + delayMs, context.nowMs, delayMs);
    const downMs = downSinceMs === undefined ? 0 : downForMs(context, downSinceMs);
    if (delayLeftMs > 0) busy += 1;
    else if (downMs > 0) down += 1;
    noteDelay(delayLeftMs);
    noteDelay(downMs);
    if (atMs !== undefined)
      monitorLeftMs = Math.max(monitorLeftMs, remainingMs(atMs + monitorMs, context.nowMs, monitorMs));
  }
  const outgoing = preparing.flatMap((task) => task ?? []);
  return {
    todoDown,
    todoUp,
    busy,
    preparing: preparing.length,
    outgoing,
    down,
    deferred,
    remaining,
    nextFreeInMs,
    monitorLeftMs,
  };
}

function phaseOf(context: ServiceContext, slot: Slot): Phase {
  // The canary is about to be promoted or stopped.
  if (readSlot(slot.tasks).canary) return { kind: "busy" };
  // A dirty task has an older spec than the service.
  if (slot.replica.every((task) => isTaskDirty(context, task))) return { kind: "todo", isDown: isDown(slot) };
  // A handover is a stop-first replacement under way: the old task runs while the new one (the candidate) is prepared.
  const handover = handoverIn(context, slot.replica);
  const old = handover && isPrepared(context, handover) ? handover.old : undefined;
  // A candidate that follows a failed one must wait for its turn again. Otherwise many old tasks would stop at once
  // when a missing image appears.
  if (handover && old && isRetry(handover)) return { kind: "todo", isDown: false };
  // Even an overdue candidate takes up `parallelism`. Otherwise many old tasks would stop when addresses become free.
  if (handover && !isRetry(handover) && mayStay(context, handover.old)) return { kind: "preparing", outgoing: old };
  const attempts = slot.tasks.filter((task) => isCreatedByUpdate(context, task));
  if (attempts.some((task) => isWanted(task) && stateOf(task) < TaskState.RUNNING && !isOverdue(task))) {
    return { kind: "busy" };
  }
  const times = attempts.map(doneAtMs);
  const atMs = times.length > 0 ? Math.max(...times) : undefined;
  return { kind: "done", atMs, downSinceMs: downSinceMs(context, slot, times) };
}

/** When a task of the update began to run, ended without having run, or was given up. */
function doneAtMs(task: Task): number {
  const since = task.restart?.overdueAt ?? task.restart?.runningSince;
  return since !== undefined ? millis(since) : statusAtMs(task);
}

/** Since when a changed slot without a running task has delayed the update; undefined if it does not. */
function downSinceMs(context: ServiceContext, slot: Slot, doneMs: readonly number[]): number | undefined {
  if (!isDown(slot) || !slot.replica.some((task) => isWanted(task) && replacedIdOf(task))) return undefined;
  return doneMs.length > 0 ? Math.min(...doneMs) : millis(context.service.updateStatus?.startedAt);
}

/**
 * For how much longer the slot delays the update. The update stops no running task while another one is missing
 * . The delay is bounded, because otherwise a service whose tasks always fail could never be updated.
 */
function downForMs(context: ServiceContext, sinceMs: number): number {
  return remainingMs(sinceMs + progressDeadlineMs, context.nowMs, progressDeadlineMs);
}

/** Whether a task should run in the slot and none does. */
function isDown({ replica }: Slot): boolean {
  const wanted = replica.filter(isWanted);
  return wanted.length > 0 && !wanted.some(isReady);
}
