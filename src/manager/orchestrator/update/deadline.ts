// Decides when a new task of a rolling update has taken too long, and counts as a failure.
//
// For example, an update creates a task for `web.3`:
//
// 1. Its node pulls the image. Each new state, and each advance of the pull, restarts a timeout of ten minutes.
// 2. The container starts. From then on its startup timeout applies, which includes its health check's start period.
// 3. The task is still not running at that time, so `countOverdue` counts one failure. It may still come up later.
//
// A task that may be migrating its data has no deadline, because a rollback would start the old version on that data.

import { millis } from "../../../base/index.ts";
import { type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import { UpdateOrder } from "../../../gen/skep/v1/specs.ts";
import {
  createdAtMs,
  effectiveUpdateConfig,
  fitsNoNode,
  httpRoutes,
  isStartHeld,
  isUnhealthy,
  isWanted,
  loopbackText,
  replacingReason,
  rollsBackOnFailure,
  type Starting,
  siteDownWaitMs,
  stateOf,
  statusAtMs,
  tlsOnlyText,
  updatesReaders,
} from "../../../model/index.ts";
import type { Step } from "../action.ts";
import { isCreatedByUpdate, isRollingBack, isUpdating, type ServiceContext } from "../service-context.ts";

/**
 * After this long without progress a task of an update has failed. A slot without a running task stops delaying the
 * update, too.
 */
export const progressDeadlineMs = 10 * 60_000;
/**
 * Only the end of such a pull has a time. The node gives up by itself if the pull makes no progress.
 * @limit Services: pull timeout for a task that needs the resources of the task it replaces
 */
const pullDeadlineMs = 2 * 60 * 60_000;
/** The end of the site's last other task sends this slot no event, but shortens its wait. */
const siteRecheckMs = 5_000;

/**
 * Milliseconds until the task is overdue; undefined if no deadline applies. Time in which the task is delayed does
 * not make it late, unless it is delayed only until it has a node or an image (`isUnplaced`).
 */
export function overdueInMs(context: ServiceContext, task: Task, isUnplaced = false): number | undefined {
  if (!isUpdating(context.service) || !isCreatedByUpdate(context, task) || isOverdue(task)) return undefined;
  // A task that is kept although it is unhealthy is overdue at once, if it became so within the monitor period.
  if (isWanted(task) && context.readiness(task).kind === "unhealthy" && isMonitored(context, task)) return 0;
  const isDelayed = task.desiredState < TaskState.RUNNING && !isUnplaced;
  // The task is prepared, and waits for a restore point of its data.
  const awaitsPoint = isStartHeld(task) && stateOf(task) === TaskState.READY;
  if (!isWanted(task) || isDelayed || awaitsPoint || stateOf(task) >= TaskState.RUNNING) return undefined;
  const siteMs = siteDeadlineOf(context, task);
  if (siteMs === undefined) return deadlineLeftMs(context, task);
  // The task belongs to a site, a service with HTTP routes. Its deadline can change without an event, so the result
  // is at most the time until the next check.
  if (startOf(context, task)?.mayBeMigrating) return siteRecheckMs;
  const sinceMs = task.status?.container?.closedPorts ? statusAtMs(task) : millis(task.meta?.updatedAt);
  return Math.min(siteRecheckMs, Math.max(0, siteMs - context.ageMs(task, sinceMs)));
}

function startOf(context: ServiceContext, task: Task): Starting | undefined {
  // `isDown` (no task of the service runs) reads all its tasks, and matters only for a closed port.
  const readiness = context.readiness(task, task.status?.container?.closedPorts !== undefined && context.isDown());
  return readiness.kind === "starting" ? readiness : undefined;
}

/** The shorter deadline of a site that can roll back, for a task on a wrong port or without a node. */
function siteDeadlineOf(context: ServiceContext, task: Task): number | undefined {
  const { service, spec } = context;
  if (spec.sites === undefined || service.updateStatus?.canary || !rollsBackOnFailure(service, spec)) return undefined;
  const lacksNode = stateOf(task) === TaskState.PENDING && fitsNoNode(task.wait?.reason);
  // `closedPorts`: the task runs, but does not listen on the port of its route. That is limited by its startup timeout.
  if (!lacksNode) return task.status?.container?.closedPorts && startOf(context, task)?.timeoutMs;
  // Under start-first the wait began while the old task still had the capacity.
  return effectiveUpdateConfig(spec, false, updatesReaders(service)).order === UpdateOrder.STOP_FIRST &&
    context.isDown()
    ? siteDownWaitMs
    : undefined;
}

/**
 * Whether the task's last status falls within the update's monitor period, in which its exit would fail the update too.
 */
function isMonitored(context: ServiceContext, task: Task): boolean {
  const since = task.restart?.runningSince;
  const { monitorMs } = effectiveUpdateConfig(context.spec, isRollingBack(context.service));
  return since === undefined || statusAtMs(task) - millis(since) <= monitorMs;
}

/** Milliseconds until a task that does not run has made no progress for too long. Undefined: it has no deadline. */
export function deadlineLeftMs(context: ServiceContext, task: Task): number | undefined {
  if (startOf(context, task)?.mayBeMigrating) return undefined;
  return Math.max(0, deadlineOf(context, task) - context.ageMs(task, progressAtMs(task)));
}

/** The step that counts an overdue task. */
export function countOverdue(context: ServiceContext, task: Task): Step {
  const { restart } = task;
  if (restart === undefined) return [];
  return [
    { kind: "countFailure", serviceId: context.service.id },
    { kind: "record", taskId: task.id, restart: { ...restart, overdueAt: context.now } },
  ];
}

/** Whether the task was counted as overdue. It may still start to run. */
export function isOverdue(task: Task): boolean {
  return task.restart?.overdueAt !== undefined;
}

/** `task web.3 made no progress for 10m: no suitable node (…)` */
export function overdueText(context: ServiceContext, task: Task): string {
  if (isUnhealthy(task)) return `task ${slotName(context, task)} is ${task.status?.err}`;
  const reason = task.wait?.reason || task.status?.err || task.status?.message || "no status report from its node";
  const siteMs = siteDeadlineOf(context, task);
  if (siteMs !== undefined)
    return `task ${slotName(context, task)} ${siteFaultText(context, task, Math.round(siteMs / 1000), reason)}`;
  const minutes = Math.round(deadlineOf(context, task) / 60_000);
  return `task ${slotName(context, task)} made no progress for ${minutes}m: ${reason}`;
}

function siteFaultText(context: ServiceContext, task: Task, seconds: number, reason: string): string {
  const closed = task.status?.container?.closedPorts;
  if (closed === undefined) return `made no progress for ${seconds}s: ${reason}`;
  if (closed.isTlsOnly) return tlsOnlyText(closed.ports);
  const loopback = loopbackText(closed);
  if (loopback !== undefined) return loopback;
  const instead = closed.listening.length > 0 ? `, only on ${closed.listening.join(", ")}` : "";
  return `did not listen on ${closed.ports.join(", ")} within ${seconds}s${instead}: check the port of ${httpRoutes.name}, or give a slow-starting program a health check with a start period`;
}

/** A task's time to make progress. It includes the start period, as a container is STARTING until it is healthy. */
function deadlineOf(context: ServiceContext, task: Task): number {
  if (context.waitsForPull(task)) return pullDeadlineMs;
  const start = startOf(context, task);
  if (start?.closed === undefined) return start?.timeoutMs ?? progressDeadlineMs;
  // A canary, or an update that would only pause, gains nothing from the shorter timeout of a closed port.
  return progressDeadlineMs + millis(context.specOfTask(task).task?.container?.healthcheck?.startPeriod);
}

/** `web.3`, or `web.host2` in a global service. */
export function slotName(context: ServiceContext, task: Task): string {
  const { name } = context.service;
  if (task.slot > 0) return `${name}.${task.slot}`;
  return `${name}.${context.node(task.nodeId)?.description?.hostname || task.nodeId}`;
}

/**
 * The time of the last progress. Before ASSIGNED only the reason changes, because it names numbers of nodes that come
 * and go. So there the time counts from the beginning of the wait, but not of the wait for the replaced task.
 */
function progressAtMs(task: Task): number {
  if (stateOf(task) < TaskState.ASSIGNED && task.wait?.reason !== replacingReason)
    return Math.max(createdAtMs(task), millis(task.wait?.since));
  // News of closed ports is no progress.
  return task.status?.container?.closedPorts ? statusAtMs(task) : millis(task.meta?.updatedAt);
}
