// Serves Docker's `GET /tasks` and `GET /tasks/{id}`.

import { isKind, SwarmError } from "../../base/index.ts";
import { shownDesiredState } from "../../docker/index.ts";
import { type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import { findNode, findService, findTask, isUpToDate, revisionId, type View } from "../../manager/control/index.ts";
import { roleOf, stackLabel, stateText, taskName } from "../../model/index.ts";
import { type LeaderCall } from "../call.ts";
import { printable } from "../decode/body.ts";
import { Filters } from "../filters.ts";
import type { ApiResponse } from "../http.ts";
import { listResponse, objectResponse } from "../list.ts";
import { seesService } from "../redact/sight.ts";
import { atLeader, type Route } from "../route.ts";
import type { Pieces } from "../rows.ts";

/** `_up-to-date` is undocumented, but the Docker CLI uses it. Without it, it could not show any progress. */
const filterKeys = ["_up-to-date", "desired-state", "id", "label", "name", "node", "runtime", "service"];
const stateNames: ReadonlySet<string> = new Set([...Object.values(TaskState).map(stateText), "allocated"]);

export const taskRoutes: readonly Route[] = [
  atLeader("GET", "/tasks", ["read", "task", "view"], list),
  atLeader("GET", "/tasks/{id}", ["read", "task", "view"], inspect),
];

function list(call: LeaderCall): ApiResponse {
  const { control, query } = call;
  const { view } = control;
  const filters = Filters.parse(query.get("filters"), filterKeys);
  refuseUnknownStates(filters);
  const tasks = candidates(view, filters).filter((task) => matches(view, task, filters));
  return listResponse(tasks, (task) => taskJson(call, task));
}

function inspect(call: LeaderCall): ApiResponse {
  const { view } = call.control;
  try {
    return objectResponse(taskJson(call, findTask(view, call.id)));
  } catch (error) {
    if (!isKind(error, "NotFound")) throw error;
    // The Docker CLI looks up the task of each log line, also of a retained one.
    const deleted = call.shared.modules.node.leading()?.logs?.deletedTasks?.get(call.id);
    if (!deleted) throw error;
    return objectResponse(taskJson(call, deleted));
  }
}

function taskJson({ control: { view }, rights, shared }: LeaderCall, task: Task): Pieces {
  const service = view.table("service").get(task.serviceId);
  const rows = seesService(rights, view, service) ? shared.rows : shared.redactedRows;
  return rows.task(view, task, service);
}

function refuseUnknownStates(filters: Filters): void {
  for (const state of filters.get("desired-state") ?? []) {
    if (!stateNames.has(state)) {
      throw new SwarmError("Unknown", `Invalid desired-state filter: '${printable(state)}'`);
    }
  }
}

/**
 * Finds the tasks of the requested services, nodes or stack by index, because proxies and waiting commands ask for them
 * all the time.
 */
function candidates(view: View, filters: Filters): Task[] {
  const table = view.table("task");
  const services = filters.get("service")?.map((input) => findService(view, input).id);
  const nodes = filters.get("node")?.map((input) => findNode(view, input).id);
  if (services !== undefined) {
    const tasks = [...new Set(services)].flatMap((id) => [...table.by("service", id)]);
    return nodes === undefined ? tasks : tasks.filter((task) => nodes.includes(task.nodeId));
  }
  if (nodes !== undefined) return [...new Set(nodes)].flatMap((id) => [...table.by("node", id)]);
  const stack = filters.labelValue("label", stackLabel);
  if (stack === undefined) return [...table.all()];
  return [...view.table("revision").by("stack", stack)].flatMap(({ id }) => [...table.by("revision", id)]);
}

function matches(view: View, task: Task, filters: Filters): boolean {
  if (filters === Filters.empty) return true;
  return (
    filters.some("id", (value) => task.id.startsWith(value)) &&
    filters.some("desired-state", (value) => value === shownDesiredState(task)) &&
    filters.some("runtime", (value) => value === "" || value === "container") &&
    filters.some("name", (value) => fullTaskName(view, task).startsWith(value)) &&
    filters.labels("label", annotationsOf(view, task)?.labels) &&
    (filters.get("_up-to-date") === undefined || isUpdatedReplica(view, task))
  );
}

/**
 * Whether a task passes `_up-to-date`. Canaries do not: the Docker CLI counts these tasks, and would report an update
 * as finished once it has as many canaries as replicas.
 */
function isUpdatedReplica(view: View, task: Task): boolean {
  return isUpToDate(view, task) && roleOf(task) !== "canary";
}

/** The name and labels that the service had when the task was made, since these outlive the service. */
function annotationsOf(view: View, task: Task) {
  return view.table("revision").get(revisionId(task.serviceId, task.revision))?.spec?.annotations;
}

function fullTaskName(view: View, task: Task): string {
  return taskName(annotationsOf(view, task)?.name ?? task.serviceId, task);
}
