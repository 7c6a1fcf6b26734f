// Finds the task that made an update fail. It is not among a service's failures once an older task runs in its slot.

import { millis } from "../../../base/index.ts";
import type { UpdateExplanation } from "../../../docker/index.ts";
import { type Service, type Task, TaskState, UpdateState } from "../../../gen/skep/v1/objects.ts";
import { isTerminal, stateOf, statusAtMs } from "../../../model/index.ts";
import type { View } from "../../../store/index.ts";
import { hostname, slotName } from "../names.ts";

export function failedTaskOfUpdate(
  view: View,
  service: Service,
  tasks: readonly Task[],
): UpdateExplanation["FailedTask"] {
  const [first] = tasks
    .filter((task) => hasEndedByItself(task) && isOfFailedUpdate(service, task))
    .sort((a, b) => statusAtMs(b) - statusAtMs(a));
  if (first === undefined) return undefined;
  return {
    Task: slotName(view, service.name, first),
    TaskID: first.id,
    Node: hostname(view, first.nodeId),
    Error: first.status?.err || (stateOf(first) === TaskState.COMPLETE ? "it exited with code 0" : "no reason given"),
  };
}

function hasEndedByItself(task: Task): boolean {
  const state = stateOf(task);
  // An unhealthy canary is told to stop, and keeps its error.
  if (state === TaskState.SHUTDOWN) return Boolean(task.status?.err);
  // That leaves COMPLETE, FAILED and REJECTED.
  return isTerminal(state) && state < TaskState.REMOVE;
}

function isOfFailedUpdate({ updateStatus: status, revision, lastRevision }: Service, task: Task): boolean {
  switch (status?.state) {
    case UpdateState.PAUSED:
    case UpdateState.ROLLBACK_PAUSED:
      return status.failed > 0 && task.revision === revision && statusAtMs(task) >= millis(status.startedAt);
    case UpdateState.ROLLBACK_STARTED:
    case UpdateState.ROLLBACK_COMPLETED:
      // The service is back on an older revision, so the failed update is its newest one, `lastRevision`.
      return task.revision === lastRevision && lastRevision !== revision;
    default:
      return false;
  }
}
