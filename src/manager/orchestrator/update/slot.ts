// Puts the new spec into one slot: stop-first stops the old task first, start-first waits until the new one runs
// . addresses.ts describes the extra step of stop-first in a crowded network.

import { type Task, TaskState } from "../../../gen/skep/v1/objects.js";
import { UpdateOrder } from "../../../gen/skep/v1/specs.js";
import { isWanted, stateOf } from "../../../model/index.js";
import { type Step, stopStep, tasksAfter } from "../action.js";
import type { Slot } from "../replicated/slots.js";
import { freshRecord } from "../restart/policy.js";
import { newSlotTask } from "../restart/supervise.js";
import { isRollingBack, isYounger, orderOfSlot, type ServiceContext } from "../service-context.js";

/** The step that puts a task of the current spec into a slot without one. */
export function replaceSlot(context: ServiceContext, slot: Slot): Step {
  const order = orderOfSlot(context, slot.slot, isRollingBack(context.service));
  const old = taskKeptDuringUpdate(slot.replica);
  const isStartFirst = order === UpdateOrder.START_FIRST;
  const runs = old !== undefined && stateOf(old) === TaskState.RUNNING;
  const awaitsAddresses = !isStartFirst && runs && context.mayLackAddresses();
  const kept = isStartFirst || awaitsAddresses ? old : undefined;
  const stops = slot.replica.filter((task) => task !== kept).flatMap(stopStep);
  const record = freshRecord((kept ?? slot.replica.at(-1))?.id ?? "");
  const task = newSlotTask(context, slot, tasksAfter(slot.tasks, stops), record);
  return [...stops, { kind: "create", task: awaitsAddresses ? { ...task, desiredState: TaskState.READY } : task }];
}

/**
 * The one old task that stays until the new one runs: the running one, otherwise the youngest. If an earlier update
 * left a second one, it stops now. So a start-first slot never runs three tasks.
 */
function taskKeptDuringUpdate(replica: readonly Task[]): Task | undefined {
  const youngestFirst = replica.filter(isWanted).sort((a, b) => (isYounger(a, b) ? -1 : 1));
  return youngestFirst.find((task) => stateOf(task) === TaskState.RUNNING) ?? youngestFirst[0];
}
