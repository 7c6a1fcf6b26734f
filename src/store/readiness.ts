// A task's readiness, from its own revision and the last good revision of its service.

import { type Task, TaskState } from "../gen/skep/v1/objects.ts";
import { evaluateReadiness, isLive, type Readiness, routedPortsOf, stateOf, writtenDataOf } from "../model/index.ts";
import { sidecarTasksOf } from "./groups/members.ts";
import { revisionOf, taskSpecOf } from "./joins.ts";
import type { View } from "./view.ts";

/** `isSiteDown`: no other task serves the site, and a rollback would bring it back. */
export function readinessOf(view: View, task: Task, isSiteDown = false): Readiness {
  // Only if some of the task's ports are closed: the ports on which the last good revision received requests.
  const good = task.status?.container?.closedPorts && view.table("service").get(task.serviceId)?.lastGoodRevision;
  const provenPorts = good === undefined ? [] : routedPortsOf(revisionOf(view, task.serviceId, good).spec);
  const own = evaluateReadiness(task, { spec: taskSpecOf(view, task), provenPorts, isSiteDown });
  if (own.kind !== "starting" || own.evidence === "tls-only") return own;
  // The task may wait for the port of a sidecar that migrates its data. The node measures only the task's own activity.
  const mayMigrate = (sidecar: Task): boolean =>
    isLive(sidecar) && stateOf(sidecar) >= TaskState.STARTING && writtenDataOf(taskSpecOf(view, sidecar)).length > 0;
  return own.closed && sidecarTasksOf(view, task).some(mayMigrate)
    ? { ...own, mayBeMigrating: true, reachesNoData: false }
    : own;
}

/** The task's own timeout while it starts, and otherwise 0. */
export function startTimeoutMsOf(view: View, task: Task): number {
  const readiness = readinessOf(view, task);
  return readiness.kind === "starting" ? readiness.timeoutMs : 0;
}
