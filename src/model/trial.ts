// A rebalance puts a new task beside the task that it moves. The new task is on trial until the old task stops.

import { type Service, type Task, TaskState } from "../gen/skep/v1/objects.js";
import { isStranded } from "./outage.js";
import { isWanted, stateOf } from "./task.js";

/**
 * While this holds, only the rebalancer decides about the task. When the old task ends or the spec changes, the
 * orchestrator treats the task like any other replacement.
 */
export function isOnTrial(service: Service, task: Task, slot: readonly Task[]): boolean {
  if (task.targetNodeId === undefined || !isWanted(task) || task.revision !== service.revision) return false;
  // A rollback may bring the revision of a cancelled move back.
  if (service.rebalance?.move?.taskId !== task.id) return false;
  // Beside canaries the orchestrator passes the old revision, but the update has begun.
  if (service.updateStatus?.canary) return false;
  const old = slot.find(({ id }) => id === task.restart?.replaces);
  return old !== undefined && isWanted(old) && !isStranded(old) && stateOf(old) === TaskState.RUNNING;
}
