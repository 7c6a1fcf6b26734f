// A task's readiness, from its own revision and the last good revision of its service.

import type { Task } from "../gen/skep/v1/objects.js";
import { evaluateReadiness, type Readiness, routedPortsOf } from "../model/index.js";
import { revisionOf, taskSpecOf } from "./joins.js";
import type { View } from "./view.js";

/** `isSiteDown`: no other task serves the site, and a rollback would bring it back. */
export function readinessOf(view: View, task: Task, isSiteDown = false): Readiness {
  const good = view.table("service").get(task.serviceId)?.lastGoodRevision;
  const isNeeded = good !== undefined && task.status?.container?.closedPorts !== undefined;
  const provenPorts = isNeeded ? routedPortsOf(revisionOf(view, task.serviceId, good).spec) : [];
  return evaluateReadiness(task, { spec: taskSpecOf(view, task), provenPorts, isSiteDown });
}

/** The task's own timeout while it starts, and otherwise 0. */
export function startTimeoutMsOf(view: View, task: Task): number {
  const readiness = readinessOf(view, task);
  return readiness.kind === "starting" ? readiness.timeoutMs : 0;
}
