// The last revision of a service that has worked. A rollback goes there, and the slots of a failed update fall back on it.
//
// The orchestrator stores the number when an update has succeeded. A service's first revision has no update, so its
// tasks tell, and the control API stores the answer with the next spec.

import { type Service, type Task, TaskState, UpdateState } from "../gen/skep/v1/objects.ts";
import { createdAtMs, endedInOutage, isJob, isReady, replacesAllTasks, stateOf, statusAtMs } from "../model/index.ts";
import { specOf, taskSpecOf } from "./joins.ts";
import type { View } from "./view.ts";

/** No start takes this long. */
const longRunMs = 3_600_000;

/** Undefined: no revision is known to have worked, or the service is a job. */
export function lastGoodRevisionOf(view: View, service: Service): number | undefined {
  if (service.lastGoodRevision !== undefined) return service.lastGoodRevision;
  const spec = specOf(view, service);
  const { state = UpdateState.COMPLETED } = service.updateStatus ?? {};
  const isSettled = state === UpdateState.COMPLETED || state === UpdateState.ROLLBACK_COMPLETED;
  if (isJob(spec) || !isSettled) return undefined;
  // The current revision is good if a task has worked whose spec differs in nothing that would replace the tasks.
  for (const task of view.table("task").by("service", service.id))
    if (hasServed(task) && !replacesAllTasks(taskSpecOf(view, task), spec)) return service.revision;
  return undefined;
}

/** Whether the task runs, ran until a drain or a reboot ended it, or crashed only after a long time. */
function hasServed(task: Task): boolean {
  if (task.neverStarted) return false;
  if (isReady(task)) return true;
  // A task that is not ready proves nothing if its slot had failed with this spec before, or if it had no container.
  if (task.earlierFailures || !task.status?.container?.containerId) return false;
  const ranLong = statusAtMs(task) - createdAtMs(task) > longRunMs;
  return stateOf(task) === TaskState.SHUTDOWN || endedInOutage(task) || ranLong;
}
