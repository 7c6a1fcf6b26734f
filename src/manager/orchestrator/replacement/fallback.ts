// Chooses the revision of a slot's next task while an update is paused, so that a broken update does not spread.
//
// For example, `web` has two replicas at revision 1, its last good revision. Its update is start-first:
//
// 1. Revision 2 starts in slot 1, and crashes. The update pauses.
// 2. Revision 2 has never worked in slot 1, so the slot gives it up. `decideFallback` stops the task that would retry
//    it. If the old task has already stopped, a new task of revision 1 follows.
// 3. Slot 2, which the update has not reached, loses its task in a reboot. `revisionFor` gives it revision 1 again.
//
// A stop-first slot stays at revision 2 once such a task has started, because that task may have changed its data. The
// exception is an update that should have rolled back, but whose rollback is blocked.

import { millis } from "../../../base/index.ts";
import { type Task, TaskState, UpdateState } from "../../../gen/skep/v1/objects.ts";
import { RestartCondition, UpdateFailureAction } from "../../../gen/skep/v1/specs.ts";
import {
  activityOf,
  desiredStateOnNode,
  effectiveUpdateConfig,
  endedByItself,
  endedInOutage,
  fallbackRevisionOf,
  isLive,
  isPausedByFailure,
  isReady,
  isTerminal,
  neverRuns,
  readSlot,
  roleOf,
  rollsBackOnFailure,
  serviceRestartPolicy,
  stateOf,
  statusAtMs,
} from "../../../model/index.ts";
import {
  hasUpdate,
  isRollingBack,
  isTaskDirty,
  isUnreachable,
  isUpdating,
  mayStay,
  type ServiceContext,
  youngestFirst,
} from "../service-context.ts";
import { startsFirst } from "./order.ts";
import { type RuleDecision, stop } from "./rule-decision.ts";

/** The revision of the next task of a slot with these tasks. */
export function revisionFor(context: ServiceContext, slot: readonly Task[]): number {
  const { revision, lastGoodRevision = revision } = context.service;
  if (!isHalted(context)) return revision;
  // A dirty task has an older spec than the service. The update has not touched the slot if its youngest task is dirty,
  // not counting new tasks that never started.
  const last = ownTasks(slot).find((task) => isTaskDirty(context, task) || !hasNeverStarted(task));
  const isUntouched = last !== undefined && isTaskDirty(context, last);
  const wanted = givesUp(context, slot) ? lastGoodRevision : isUntouched ? last.revision : revision;
  // An older revision is used only if it can still run, with its networks, secrets and data.
  return wanted === revision || context.canRun(wanted, last?.slot ?? 0) ? wanted : revision;
}

/** Whether the task has the new revision, and its slot gives that revision up. */
export function isGivenUp(context: ServiceContext, task: Task, slot: readonly Task[]): boolean {
  if (!isHalted(context) || isTaskDirty(context, task) || !givesUp(context, slot)) return false;
  return revisionFor(context, slot) !== context.service.revision;
}

/** Stops the task. A task of the last good revision follows, unless the slot still has an old task. */
export function decideFallback(context: ServiceContext, task: Task, slot: readonly Task[]): RuleDecision {
  const old = readSlot(slot).replicas.filter(
    (other) =>
      isLive(other) && isTaskDirty(context, other) && !isUnreachable(context, other) && mayStay(context, other),
  );
  return old.length > 0 ? stop(task) : { kind: "replace" };
}

/** Whether more tasks of the update have failed than it tolerates. */
export function hasTooManyFailures({ service, spec }: ServiceContext): boolean {
  const { failed = 0, total = 0 } = service.updateStatus ?? {};
  return failed / Math.max(1, total) > effectiveUpdateConfig(spec, isRollingBack(service)).maxFailureRatio;
}

/** Whether an update away from the last good revision is paused, or is about to pause or to roll back. */
export function isHalted(context: ServiceContext): boolean {
  const { service, spec } = context;
  if (fallbackRevisionOf(service) === undefined || !hasUpdate(service)) return false;
  // While canaries wait, the old tasks keep their revision anyway. A stopped or staged service starts no task at all.
  if (service.updateStatus?.canary || !activityOf(service).startsTasks) return false;
  if (!isUpdating(service)) return true;
  const { failureAction } = effectiveUpdateConfig(spec, isRollingBack(service));
  return failureAction !== UpdateFailureAction.CONTINUE && hasTooManyFailures(context);
}

/** Whether the slot abandons the new revision, and returns to the last good one. */
function givesUp(context: ServiceContext, slot: readonly Task[]): boolean {
  const { state, isPausedByUser } = context.service.updateStatus ?? {};
  const isRollback = isRollingBack(context.service) || state === UpdateState.ROLLBACK_PAUSED;
  if (!startsFirst(context, slot, isRollback) && !isRollbackWithheld(context)) {
    // A stop-first slot gives up only while its new task has not started, and the old task still runs.
    return (
      !isPausedByUser &&
      readSlot(slot).replicas.length > 1 &&
      slot.some((task) => isOld(context, task) && isReady(task))
    );
  }
  // The youngest task of the new revision that shows whether it works decides.
  for (const task of ownTasks(slot)) {
    const worked = isTaskDirty(context, task) ? undefined : hasWorked(context, task, slot);
    if (worked !== undefined) return !worked;
  }
  // A user's pause lets begun replacements finish.
  return !isPausedByUser;
}

/** Whether the update would have rolled back, but for a blocker. */
function isRollbackWithheld(context: ServiceContext): boolean {
  const { service, spec } = context;
  if (service.updateStatus?.state !== UpdateState.PAUSED || !isPausedByFailure(service)) return false;
  return rollsBackOnFailure(service, spec) && context.rollbackBlocker() !== undefined;
}

/**
 * What the task shows about the new revision. True: it has taken over its slot and runs, has outlived `monitor`, or has
 * completed as it should. False: it ended early by itself. Undefined: nothing, as while an old task is still live.
 */
function hasWorked(context: ServiceContext, task: Task, slot: readonly Task[]): boolean | undefined {
  const { service, spec } = context;
  const hasOld = slot.some((other) => isOld(context, other));
  if (isReady(task)) return hasOld ? undefined : true;
  if (statusAtMs(task) < millis(service.updateStatus?.startedAt)) return undefined;
  if (stateOf(task) === TaskState.COMPLETE && serviceRestartPolicy(spec).condition !== RestartCondition.ANY)
    return true;
  const since = task.restart?.runningSince;
  if (since && statusAtMs(task) - millis(since) > effectiveUpdateConfig(spec, false).monitorMs)
    return hasOld ? undefined : true;
  return endedByItself(stateOf(task)) && !endedInOutage(task) ? false : undefined;
}

/** Whether the task has ended or was given up before its start, so that it has changed no data. */
function hasNeverStarted(task: Task): boolean {
  const endedDelayed = desiredStateOnNode(task) === TaskState.READY && isTerminal(stateOf(task));
  return task.neverStarted === true || endedDelayed || neverRuns(task);
}

function isOld(context: ServiceContext, task: Task): boolean {
  return roleOf(task) === "replica" && isLive(task) && isTaskDirty(context, task);
}

/** The slot's tasks without canaries. The youngest task comes first. */
function ownTasks(slot: readonly Task[]): readonly Task[] {
  return slot.filter((task) => roleOf(task) !== "canary").sort(youngestFirst);
}
