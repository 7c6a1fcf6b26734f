// Decides what happens to the tasks of a node that fell silent. Replacements start at once. But stopping a
// healthy container cannot be undone, so the old task stays wanted until its replacement runs. If the node returns
// first, the replacement goes.

import { millis } from "../../../base/index.js";
import { type Task, TaskState } from "../../../gen/skep/v1/objects.js";
import { UpdateOrder } from "../../../gen/skep/v1/specs.js";
import { isGlobal, isJob, isOnNode, isResponsive, isStranded, isWanted, stateOf } from "../../../model/index.js";
import { removeStep, type Step, stopStep } from "../action.js";
import { nodeEligibility } from "../global/place.js";
import { isFromEarlierIteration, isLost, isTaskDirty, isYounger, type ServiceContext } from "../service-context.js";
import { mayStay, updateOrderFor } from "./overlap.js";

export type OutageDecision =
  /** The task stops, and another one follows if there is none yet. */
  | "move"
  /** The task stops, and the slot needs no other. */
  | "stop"
  /** The task is stranded from now on, and another one starts beside it if there is none yet. */
  | "begin"
  | "wait";

/** For a wanted task that is cut off and has not ended. `slot`: all tasks of its slot. */
export function decideOutage(context: ServiceContext, task: Task, slot: readonly Task[]): OutageDecision {
  const others = slot.filter((other) => other.id !== task.id && isWanted(other));
  if (others.some((other) => hasStarted(context, other))) return isStranded(task) ? "stop" : "move";
  if (!mayBeKept(context, task)) return "move";
  if (others.some((other) => mayBeKept(context, other) && isFurther(other, task))) return "move";
  if (!isStranded(task)) return "begin";
  // The replacement failed for good. The job counts the slot as over, and gives its place to another slot.
  return others.length === 0 && task.slot > 0 && isJob(context.spec) ? "stop" : "wait";
}

/** The step for a slot whose stranded task has its node back; empty in any other slot. */
export function endOutage(context: ServiceContext, slot: readonly Task[]): Step {
  const task = slot.find((each) => hasNodeReturned(context, each));
  if (task?.outage === undefined) return [];
  const end: Step = [{ kind: "outage", taskId: task.id, outage: { ...task.outage, endedAt: context.now } }];
  const others = slot.filter(
    (other) => other.id !== task.id && isWanted(other) && !isFromEarlierIteration(context, other),
  );
  const isComplete = stateOf(task) === TaskState.COMPLETE;
  const isReplaced = others.some((other) => hasStarted(context, other) || hasLostHome(context, task));
  if (!isComplete && isReplaced) return [...end, ...stopStep(task)];
  const isDue = isReplacedAnyway(context, task, slot);
  // A stopped replacement would be the slot's youngest task, and would hide how the kept task ends. So it is removed.
  return [...end, ...others.filter((other) => !isDue || isTaskDirty(context, other)).flatMap(removeStep)];
}

/** Whether nobody knows what the task does now. */
export function isUnreachable(context: ServiceContext, task: Task): boolean {
  return task.nodeId !== "" && (isStranded(task) || isLost(context.node(task.nodeId)));
}

/**
 * Whether a new task of the slot is held until it has a node. The scheduler may choose the silent node in the moment of
 * its return, and the task must not start there beside the task that it replaces.
 */
export function holdsUnplaced(context: ServiceContext, slot: readonly Task[]): boolean {
  return slot.some((task) => mayBeKept(context, task));
}

/** Only a task that may have a running container is worth keeping, and only if the node gave no notice. */
function mayBeKept(context: ServiceContext, task: Task): boolean {
  if (!isWanted(task) || !isOnNode(task) || task.desiredState === TaskState.READY) return false;
  const node = context.node(task.nodeId);
  if (!context.storesOutages || node === undefined || node.status?.hasLeft || !isUnreachable(context, task))
    return false;
  return !isGlobal(context.spec) || nodeEligibility(context, node) !== "none";
}

/** A slot keeps one stranded task: the one that got further, then the older. */
function isFurther(a: Task, b: Task): boolean {
  return stateOf(a) === stateOf(b) ? isYounger(b, a) : stateOf(a) > stateOf(b);
}

/** A short task of a job may be seen only when it has completed. */
function hasStarted(context: ServiceContext, task: Task): boolean {
  if (isFromEarlierIteration(context, task)) return false;
  return isCompletion(context, task) || (stateOf(task) === TaskState.RUNNING && !isUnreachable(context, task));
}

/**
 * Whether a user forgot the task's volume during the outage, or restored it elsewhere. The task would write to a stale
 * copy, and its next restart would lose those writes.
 */
function hasLostHome(context: ServiceContext, task: Task): boolean {
  const startedMs = millis(task.outage?.startedAt);
  return context
    .bindingVolumes(task)
    .some(({ stale, meta }) => stale.includes(task.nodeId) && millis(meta?.updatedAt) >= startedMs);
}

function hasNodeReturned(context: ServiceContext, task: Task): boolean {
  if (task.outage === undefined || task.outage.endedAt !== undefined || isFromEarlierIteration(context, task))
    return false;
  return isCompletion(context, task) || (isStranded(task) && isResponsive(context.node(task.nodeId)));
}

function isCompletion(context: ServiceContext, task: Task): boolean {
  return isJob(context.spec) && isWanted(task) && stateOf(task) === TaskState.COMPLETE;
}

/** Whether a start-first update or drain would start the same replacement again. */
function isReplacedAnyway(context: ServiceContext, task: Task, slot: readonly Task[]): boolean {
  if (isJob(context.spec) || updateOrderFor(context, slot) !== UpdateOrder.START_FIRST) return false;
  return isTaskDirty(context, task) || !mayStay(context, task);
}
