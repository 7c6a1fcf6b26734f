// Ends the overlap when a slot has two wanted tasks and its order is now stop-first. An update or a drain began the
// second while the order was start-first. The task that got further stays. The other is made again when it is due, and
// waits until the first has stopped. An old task that only waited for its replacement's addresses stops.

import type { Task } from "../../../gen/skep/v1/objects.js";
import { UpdateOrder } from "../../../gen/skep/v1/specs.js";
import { isJob, isOnTrial, isStranded, isTerminal, isWanted, stateOf } from "../../../model/index.js";
import { type Step, stopStep } from "../action.js";
import {
  isDraining,
  isLost,
  isRollingBack,
  isTaskDirty,
  isYounger,
  orderOfSlot,
  type ServiceContext,
} from "../service-context.js";
import { awaitsAddresses, oldTaskKeptFor } from "../update/addresses.js";

/** The step that leaves one task in a stop-first slot. Empty under start-first, or if there is no second task. */
export function endOverlap(context: ServiceContext, slot: readonly Task[]): Step {
  if (isJob(context.spec) || updateOrderFor(context, slot) === UpdateOrder.START_FIRST) return [];
  const alive = slot.filter((task) => isAlive(context, task) && !isOnTrial(context.service, task, slot));
  if (alive.length < 2 || alive.some((task) => awaitsAddresses(context, task, alive))) return [];
  const kept =
    alive.find((task) => oldTaskKeptFor(context, task, alive)) ??
    alive.reduce((best, task) => preferredTask(context, best, task));
  return alive.filter((task) => task !== kept).flatMap(stopStep);
}

/** The order set for rollbacks counts only for a rollback. A drain uses the order of updates. */
export function updateOrderFor(context: ServiceContext, slot: readonly Task[]): UpdateOrder {
  const isDrained = slot.some((task) => isWanted(task) && !mayStay(context, task));
  return orderOfSlot(context, slot[0]?.slot ?? 0, isRollingBack(context.service) && !isDrained);
}

/** False on a drained node, unless the task's data is there and has yet to move. */
export function mayStay(context: ServiceContext, task: Task): boolean {
  if (task.nodeId === "" || !isDraining(context.node(task.nodeId))) return true;
  return context.volumesToMove(task.slot)[0]?.home === task.nodeId;
}

/** Whether the task has neither ended nor lost its node. The restart supervisor handles those cases. */
function isAlive(context: ServiceContext, task: Task): boolean {
  if (!isWanted(task) || isTerminal(stateOf(task)) || isStranded(task)) return false;
  return task.nodeId === "" || !isLost(context.node(task.nodeId));
}

/** The task that stays: the one that got further, then the one of the current spec, then the younger. */
function preferredTask(context: ServiceContext, a: Task, b: Task): Task {
  const byState = stateOf(a) - stateOf(b);
  const byCurrency = Number(isCurrentAndMayStay(context, a)) - Number(isCurrentAndMayStay(context, b));
  return (byState || byCurrency || (isYounger(a, b) ? 1 : -1)) > 0 ? a : b;
}

function isCurrentAndMayStay(context: ServiceContext, task: Task): boolean {
  return !isTaskDirty(context, task) && mayStay(context, task);
}
