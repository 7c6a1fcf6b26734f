// Decides what happens to the tasks of a node that has stopped responding. Stopping a healthy container cannot
// be undone, so such a task is only marked as *stranded* until its replacement runs.
//
// For example, h1 is cut off from the managers while it runs `web.1`:
//
// 1. `decideOutage` marks the task as stranded, and has a replacement created, which is placed on h2.
// 2. If the replacement starts first, the stranded task is told to stop.
// 3. If h1 returns first, `endOutage` removes the replacement, and the old container runs on.
//
// A job that runs at most once gets no replacement, and its task counts as lost. When most nodes fail together, the
// replacement is deferred until pace.ts starts it.

import { millis } from "../../../base/index.ts";
import { type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import {
  isAttempt,
  isDeferred,
  isInMassFailure,
  isJob,
  isResponsive,
  isWanted,
  roleOf,
  stateOf,
} from "../../../model/index.ts";
import { removeStep, type Step, stopStep, undeferStep } from "../action.ts";
import { mayOutlastOutage } from "../new-task.ts";
import {
  isDraining,
  isFromEarlierIteration,
  isLastAttempt,
  isTaskDirty,
  isUnreachable,
  isYounger,
  mayStay,
  type ServiceContext,
} from "../service-context.ts";
import { isSlotStartFirst } from "./order.ts";
import { type RuleDecision, stop, wait } from "./rule-decision.ts";

/**
 * For a task that should run, is cut off and has not ended. `slot`: all tasks of its slot. "begin" creates a
 * replacement and keeps the task. "replace" tells the task to stop now, and creates a replacement unless the slot has
 * one.
 */
export function decideOutage(context: ServiceContext, task: Task, slot: readonly Task[]): RuleDecision {
  const others = otherWanted(context, task, slot);
  const isStranded = roleOf(task) === "stranded";
  const replace = { kind: "replace" } as const;
  if (others.some((other) => hasStarted(context, other))) return isStranded ? stop(task) : replace;
  // A task is not worth keeping if it was never allowed to start, or its node was removed or said that it was leaving.
  // Nor is a global service's task on a node that may no longer have one.
  if (!mayOutlastOutage(context, task)) return replace;
  if (others.some((other) => mayOutlastOutage(context, other) && isFurther(other, task))) return replace;
  // The task belongs to a job that runs at most once.
  const isLost = isLastAttempt(context, task);
  const outage = { startedAt: context.now, endedAt: undefined, ...(isLost && { isLost }) };
  const node = context.node(task.nodeId);
  // The task of a global service has slot 0, and gets no replacement on another node.
  const lacksReplacement = task.slot > 0 && !isLost && others.length === 0;
  if (!isStranded) {
    // A sidecar follows its owner instead.
    const defers = lacksReplacement && isInMassFailure(node) && !context.ownerTask;
    if (!defers) return { kind: "begin", step: [{ kind: "outage", taskId: task.id, outage }] };
    return { kind: "wait", step: [{ kind: "outage", taskId: task.id, outage: { ...outage, isDeferred: true } }] };
  }
  if (isDeferred(task)) {
    // A user has given up the node or its data, or a promoted canary has come into the slot.
    const isDue = isDraining(node) || hasLostHome(context, task) || others.length > 0;
    return isDue ? { kind: "begin", step: undeferStep(task) } : wait;
  }
  // The replacement failed for good. The job counts the slot as over, and gives its place to another slot.
  return lacksReplacement && isJob(context.spec) ? stop(task) : wait;
}

/** The step for a slot whose stranded task has its node back; empty in any other slot. */
export function endOutage(context: ServiceContext, slot: readonly Task[]): Step {
  const task = slot.find((each) => hasNodeReturned(context, each));
  if (task?.outage === undefined) return [];
  // Such a task gets its replacement first, and stops in the next reconcile.
  if (isDeferred(task) && hasLostHome(context, task)) return [];
  const end: Step = [{ kind: "outage", taskId: task.id, outage: { ...task.outage, endedAt: context.now } }];
  const others = otherWanted(context, task, slot);
  const isComplete = stateOf(task) === TaskState.COMPLETE;
  const isReplaced = others.some((other) => hasStarted(context, other) || hasLostHome(context, task));
  if (!isComplete && isReplaced) return [...end, ...stopStep(task)];
  const keepsReplacement = isReplacedAnyway(context, task, slot);
  // The replacement stays only if it would be needed anyway, and has the current spec (is not dirty).
  const unneeded = others.filter((other) => !keepsReplacement || isTaskDirty(context, other));
  // A stopped replacement would be the slot's youngest task, and would hide how the kept task ends. So it is removed.
  // Only an attempt of a job stays, because it may have done a part of the work.
  const dismiss = (other: Task): Step =>
    isJob(context.spec) && isAttempt(other) ? stopStep(other) : removeStep(other);
  return [...end, ...unneeded.flatMap(dismiss)];
}

/** The slot's other wanted tasks. The completed tasks of a job's earlier runs stay wanted, and do not count. */
function otherWanted(context: ServiceContext, task: Task, slot: readonly Task[]): readonly Task[] {
  return slot.filter((other) => other.id !== task.id && isWanted(other) && !isFromEarlierIteration(context, other));
}

/** Compares two stranded tasks. A slot keeps one stranded task: the one that got further, then the older. */
function isFurther(a: Task, b: Task): boolean {
  return stateOf(a) === stateOf(b) ? isYounger(b, a) : stateOf(a) > stateOf(b);
}

/** Whether a task has started. A short task of a job may be seen only when it has completed. */
function hasStarted(context: ServiceContext, task: Task): boolean {
  if (isCompletion(context, task)) return true;
  return stateOf(task) === TaskState.RUNNING && !isUnreachable(context, task);
}

/**
 * Whether a user forgot the task's volume during the outage, or restored it elsewhere. The task would write to a stale
 * copy, and its next restart would lose those writes.
 */
function hasLostHome(context: ServiceContext, task: Task): boolean {
  const startedMs = millis(task.outage?.startedAt);
  return context.volumesLeftBehind(task).some(({ meta }) => millis(meta?.updatedAt) >= startedMs);
}

function hasNodeReturned(context: ServiceContext, task: Task): boolean {
  const isInOutage = task.outage !== undefined && task.outage.endedAt === undefined;
  if (!isInOutage || isFromEarlierIteration(context, task)) return false;
  if (isCompletion(context, task)) return true;
  return roleOf(task) === "stranded" && isResponsive(context.node(task.nodeId));
}

function isCompletion(context: ServiceContext, task: Task): boolean {
  return isJob(context.spec) && isWanted(task) && stateOf(task) === TaskState.COMPLETE;
}

/** Whether a start-first update or drain would start the same replacement again. */
function isReplacedAnyway(context: ServiceContext, task: Task, slot: readonly Task[]): boolean {
  if (isJob(context.spec) || !isSlotStartFirst(context, slot)) return false;
  return isTaskDirty(context, task) || !mayStay(context, task);
}
