// Decides which of a slot's replicas stays when it has several. Under start-first the others stop once a
// task of the current spec runs. A stop-first slot has several only if its order changed during a replacement. The task
// that got further then stays, and the other is made again when it is due.

import { type Task } from "../../../gen/skep/v1/objects.js";
import { isJob, isLive, isReady, readSlot, stateOf } from "../../../model/index.js";
import { isTaskDirty, isUnreachable, isYounger, mayStay, type ServiceContext } from "../service-context.js";
import { needsFolder } from "./drain.js";
import { isSlotStartFirst } from "./order.js";
import { stop, type Verdict, wait } from "./verdict.js";

/** A task that waits to leave a drained node with its folder is no rival. The rule for drains stops it. */
export function hasRival(context: ServiceContext, task: Task, slot: readonly Task[]): boolean {
  return (
    slot.length > 1 && rivalsIn(context, slot).some((other) => other.id !== task.id && !needsFolder(context, other))
  );
}

export function judgeOverlap(context: ServiceContext, _task: Task, slot: readonly Task[]): Verdict {
  const rivals = rivalsIn(context, slot);
  const live = rivals.filter(isLive);
  const kept =
    live.length > 1 && !isSlotStartFirst(context, slot)
      ? live.reduce((best, task) => preferredTask(context, best, task))
      : live.find((task) => isReady(task) && isCurrentAndMayStay(context, task));
  return kept === undefined ? wait : stop(...rivals.filter((task) => task !== kept));
}

/** The replicas that compete for the slot. The rule for outages decides about a task that has lost its node. */
export function rivalsIn(context: ServiceContext, slot: readonly Task[]): readonly Task[] {
  return isJob(context.spec) ? [] : readSlot(slot).replicas.filter((task) => !isUnreachable(context, task));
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
