// Tells when a new task is only waiting for the task that it replaces, to pull its image or to stop. Its own status
// does not change meanwhile, but it must not be reported as stalled.

import { millis } from "../../base/index.ts";
import { type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import { isServing, isWanted, stateOf } from "../../model/index.ts";
import { lacksNode, predecessorOf, pullingNodeFor, type View } from "../../store/index.ts";

/**
 * Whether the old task's node pulls this task's image, or has just done so. The node gives up a pull that makes no
 * progress.
 */
export function awaitsPull(view: View, task: Task): boolean {
  if (!lacksNode(task)) return false;
  const old = predecessorOf(view, task)?.task;
  const pull = old && isServing(old) ? old.status?.container?.successorPull : undefined;
  const isReported = pull?.successorId === task.id && pull.error === "";
  return isReported || pullingNodeFor(view, task) !== undefined;
}

/** When one of these tasks was last told to stop, or stopped. 0: never. */
export function lastHandoverMs(tasks: readonly Task[]): number {
  const isStopping = (task: Task): boolean => stateOf(task) === TaskState.RUNNING && !isWanted(task);
  return tasks
    .filter((task) => stateOf(task) === TaskState.SHUTDOWN || isStopping(task))
    .reduce((last, task) => Math.max(last, millis(task.meta?.updatedAt)), 0);
}
