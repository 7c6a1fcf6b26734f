// A stop-first update stops no running task whose replacement has no address. Where addresses may run out, it
// makes the new task first and holds it at READY. The old task stops when the allocator has served the new task.

import { type Task, TaskState } from "../../../gen/skep/v1/objects.js";
import { isStranded, isWanted, stateOf } from "../../../model/index.js";
import { isTaskDirty, type ServiceContext } from "../service-context.js";

/** The old task that still runs because of this held task of an update; undefined if there is none. */
export function oldTaskKeptFor(context: ServiceContext, task: Task, slot: readonly Task[]): Task | undefined {
  if (task.desiredState !== TaskState.READY || stateOf(task) > TaskState.ASSIGNED) return undefined;
  const old = slot.find(({ id }) => id === task.restart?.replaces);
  if (old === undefined || !isWanted(old) || isStranded(old) || stateOf(old) !== TaskState.RUNNING) return undefined;
  return isTaskDirty(context, old) && !isTaskDirty(context, task) ? old : undefined;
}

/** Whether the task waits for its addresses while the task that it replaces still runs. */
export function awaitsAddresses(context: ServiceContext, task: Task, slot: readonly Task[]): boolean {
  return stateOf(task) === TaskState.NEW && oldTaskKeptFor(context, task, slot) !== undefined;
}
