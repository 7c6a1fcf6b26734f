// Builds the next task of a slot, and decides whether its start is delayed, as by a restart delay or by an older task
// that has yet to stop.

import { millis } from "../../base/index.ts";
import { type RestartRecord, type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import {
  backoffMaxMs,
  countAttempts,
  drainMonitorMs,
  hasFailed,
  isGlobal,
  isJob,
  isOnNode,
  isTerminal,
  isWanted,
  newTask,
  replacedIdOf,
  roleOf,
  serviceRestartPolicy,
  stateOf,
  statusAtMs,
} from "../../model/index.ts";
import { nodeEligibility } from "./global/place.ts";
import { revisionFor } from "./replacement/fallback.ts";
import { outgoingIn } from "./replacement/prepare.ts";
import {
  isDraining,
  isFromEarlierIteration,
  isLost,
  isStopping,
  isTaskDirty,
  isUnreachable,
  isYounger,
  iterationOf,
  remainingMs,
  type ServiceContext,
  targetState,
} from "./service-context.ts";
import type { SlotId } from "./slot-ref.ts";

/**
 * A new task for a slot with the tasks `others`. It is delayed during its restart delay, and while another task of the
 * slot stops or has yet to stop. Beside a task on an unreachable node, it is delayed until it has a node.
 */
export function newSlotTask(
  context: ServiceContext,
  place: SlotId,
  others: readonly Task[],
  restart?: RestartRecord,
): Task {
  // A delayed task has the desired state READY: its node prepares it, but does not start it. `outgoingIn` finds the old
  // task of a stop-first replacement, which runs until the new one is prepared.
  const isDelayed =
    remainingDelayMs(context, restart) > 0 ||
    others.some((task) => isStopping(context, task)) ||
    outgoingIn(context, others) !== undefined ||
    delaysUnplaced(context, others);
  const plain = newTask({
    ...(isJob(context.spec) ? { jobIteration: iterationOf(context) } : {}),
    id: context.newId(),
    serviceId: context.service.id,
    revision: revisionFor(context, others),
    slot: place.slot,
    nodeId: place.nodeId,
    now: context.now,
    desired: isDelayed ? TaskState.READY : targetState(context),
    ...(restart ? { restart } : {}),
  });
  const old = others.find(({ id }) => id === replacedIdOf(plain));
  const task = {
    ...plain,
    ...(old && { drainedFrom: openDrainsOf(context, old) }),
    ...(context.ownerTask && { ownerTaskId: context.ownerTask.id }),
  };
  return task.revision === context.service.revision ? { ...task, ...earlierCounts(context, others) } : task;
}

/**
 * The IDs of the draining nodes that the slot has left. They pass from task to task until one has run for its monitor
 * time, because the rows of old tasks, which would show where the slot came from, are deleted.
 */
function openDrainsOf(context: ServiceContext, old: Task): readonly string[] {
  const since = old.restart?.runningSince;
  const untilMs = isTerminal(stateOf(old)) ? statusAtMs(old) : context.nowMs;
  const hasSettled = since !== undefined && untilMs - millis(since) >= drainMonitorMs(context.spec);
  const nodeIds = new Set([...(hasSettled ? [] : old.drainedFrom), old.nodeId]);
  return [...nodeIds].filter((id) => isDraining(context.node(id)));
}

/** The slot's counts, which the new task carries on, because the reaper deletes the rows of older tasks. */
function earlierCounts(context: ServiceContext, others: readonly Task[]): Partial<Task> {
  const present = others.filter((task) => !isFromEarlierIteration(context, task) && roleOf(task) !== "canary");
  const failuresUpTo = (task: Task): number => (task.earlierFailures ?? 0) + Number(hasFailed(task));
  // Only failures with the current spec count, so a dirty task (one with an older spec) is left out.
  const earlierFailures = present
    .filter((task) => failuresUpTo(task) > 0 && !isTaskDirty(context, task))
    .reduce((most, task) => Math.max(most, failuresUpTo(task)), 0);
  const earlierAttempts = isJob(context.spec) ? countAttempts(present) : 0;
  return { ...(earlierFailures > 0 && { earlierFailures }), ...(earlierAttempts > 0 && { earlierAttempts }) };
}

/** How much longer the record delays its task. */
export function remainingDelayMs(context: ServiceContext, restart: RestartRecord | undefined): number {
  if (restart?.notBefore === undefined) return 0;
  const longestMs = Math.max(backoffMaxMs, serviceRestartPolicy(context.spec).delayMs);
  return remainingMs(millis(restart.notBefore), context.nowMs, longestMs);
}

/**
 * Whether a new task of the slot is delayed until it has a node. The scheduler may choose the silent node in the moment
 * of its return, and the task must not start there beside the task that it replaces.
 */
export function delaysUnplaced(context: ServiceContext, slot: readonly Task[]): boolean {
  return slot.some((task) => mayOutlastOutage(context, task));
}

/**
 * Whether a task on an unreachable node is kept in case that node returns. Only a task that may have a running
 * container is worth keeping, and only if the node gave no notice that it was leaving.
 */
export function mayOutlastOutage(context: ServiceContext, task: Task): boolean {
  if (!isWanted(task) || !isOnNode(task) || task.desiredState === TaskState.READY) return false;
  const node = context.node(task.nodeId);
  if (node === undefined || node.status?.hasLeft || !isUnreachable(context, task)) return false;
  // A global service keeps no task on a node that may have none, such as a drained one.
  return !isGlobal(context.spec) || nodeEligibility(context, node) !== "none";
}

/** Whether the slot has a younger task that is wanted and not lost: then this one needs no replacement. */
export function hasSuccessor(context: ServiceContext, task: Task, slot: readonly Task[]): boolean {
  const isOnLostNode = ({ nodeId }: Task): boolean => nodeId !== "" && isLost(context.node(nodeId));
  const mayRun = (other: Task): boolean => isWanted(other) && !isTerminal(stateOf(other)) && !isOnLostNode(other);
  return slot.some((other) => other.id !== task.id && isYounger(other, task) && mayRun(other));
}
