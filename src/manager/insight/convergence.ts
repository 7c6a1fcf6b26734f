// Tells whether a service has converged. This file gathers the facts from the store, and docker/convergence.ts decides.

import { millis } from "../../base/index.ts";
import {
  type Convergence,
  encodeService,
  encodeServiceSpec,
  evaluateConvergence,
  type Service as ServiceJson,
  shownDesiredState,
  type TaskFacts,
  type WaitCause,
} from "../../docker/index.ts";
import { NodeState, type Service, type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import {
  backoffMaxMs,
  createdAtMs,
  effectiveRestartPolicy,
  isJob,
  isReady,
  isStaged,
  isStopped,
  isWanted,
  ranPastBackoffReset,
  roleOf,
  shownSlot,
  shownState,
  stateOf,
  stateText,
  statusAtMs,
  stopReason,
  wasCutShort,
} from "../../model/index.ts";
import { specOf, taskSpecOf, type View } from "../../store/index.ts";
import { countTasks, isUpToDate } from "../control/index.ts";
import { waitCauseOf } from "./explain/waits.ts";
import { awaitsPull, lastHandoverMs } from "./handover.ts";
import { hostname } from "./names.ts";
import { dataWaitIn } from "./volumes/help.ts";

export function convergenceOf(view: View, service: Service, nowMs: number): Convergence {
  const spec = specOf(view, service);
  const iteration = isJob(spec) ? (service.jobStatus?.iteration ?? 0) : undefined;
  const all = [...view.table("task").by("service", service.id)];
  const isActiveService = iteration === undefined && !isStopped(service);
  const own = (isActiveService ? sinceLastStop(all) : all)
    .filter((task) => iteration === undefined || task.jobIteration === iteration)
    .filter((task) => isRelevant(view, service, task))
    .sort((a, b) => createdAtMs(b) - createdAtMs(a));
  const tasks = own.map((task) => taskFacts(view, task, nowMs)).reverse();
  const { UpdateStatus: update }: Partial<ServiceJson> = encodeService(service)[1];
  const { desired, completed } = countTasks(view, service);
  let changedAtMs = millis(service.updateStatus?.startedAt ?? service.meta?.updatedAt);
  // The first tries of a crash loop may have been deleted from the task history. The backoff doubles with each try, so
  // until it reaches its maximum, the oldest remaining task of a slot tells when the loop began.
  const delayMs = Math.max(1, effectiveRestartPolicy(spec.task?.restart).delayMs);
  for (const oldest of new Map(own.map((task) => [task.slot || task.nodeId, task])).values()) {
    const ms = oldest.restart?.backoffMs ?? 0;
    if (ms > delayMs && ms < backoffMaxMs) changedAtMs = Math.max(changedAtMs, createdAtMs(oldest) - ms / 2);
  }
  const evaluated = evaluateConvergence(
    {
      id: service.id,
      spec: encodeServiceSpec(spec),
      update,
      changedAtMs,
      handoverAtMs: lastHandoverMs(all.filter((task) => task.revision !== service.revision)),
      isStaged: isStaged(service),
      nodeCount: desired + completed,
      tasks,
    },
    nowMs,
  );
  if (isStopped(service)) return asStopped(evaluated);
  // A scheduled job has nothing to wait for, unless it is staged: prepared by a migration, but not started yet.
  if (service.schedule && !isStaged(service)) return { ...evaluated, State: "converged", Reason: "scheduled" };
  return evaluated;
}

/** While an update waits with canaries, the old tasks count. A canary that runs must not hide one that fails. */
function isRelevant(view: View, service: Service, task: Task): boolean {
  const isCanary = roleOf(task) === "canary";
  if (!service.updateStatus?.canary) return !isCanary && isUpToDate(view, task);
  return !isCanary || isComingUp(task);
}

function isComingUp(task: Task): boolean {
  return isWanted(task) && stateOf(task) < TaskState.RUNNING;
}

/** A start is judged by its own tasks. Those before the stop may have failed for a cause that was repaired since. */
function sinceLastStop(tasks: readonly Task[]): readonly Task[] {
  const slotOf = (task: Task) => task.slot || task.nodeId;
  const stopsMs = new Map<number | string, number>();
  for (const task of tasks)
    if (task.stopReason === stopReason)
      stopsMs.set(slotOf(task), Math.max(createdAtMs(task), stopsMs.get(slotOf(task)) ?? 0));
  return tasks.filter((task) => isWanted(task) || createdAtMs(task) > (stopsMs.get(slotOf(task)) ?? -1));
}

function asStopped({ ID, Mode, Running, IdleMs, Outcome }: Convergence): Convergence {
  const counts = { Done: 0, Total: 0, Running, Started: false, Tasks: [] };
  return { ID, State: "converged", Reason: "stopped", Mode, IdleMs, ...counts, ...(Outcome && { Outcome }) };
}

function taskFacts(view: View, task: Task, nowMs: number): TaskFacts {
  const state = stateOf(task);
  const wait = isComingUp(task) ? waitCauseOf(view, task) : undefined;
  // A job's only attempt that was stopped, or whose node was given up, counts as failed.
  const isCutShort = task.jobIteration !== undefined && wasCutShort(task, taskSpecOf(view, task));
  return {
    slot: task.slot > 0 ? shownSlot(task) : task.nodeId,
    node: task.nodeId === "" ? undefined : hostname(view, task.nodeId),
    isNodeDown: view.table("node").get(task.nodeId)?.status?.state === NodeState.DOWN,
    state: isCutShort ? "failed" : (stateText(shownState(task)) as TaskFacts["state"]),
    ...(task.status?.container?.health && !isReady(task) && { isUnhealthy: true }),
    ...(state === TaskState.STARTING && Boolean(task.status?.container?.pid) && { hasProcess: true }),
    ...(wait && awaitsPull(view, task) && { isPulling: true }),
    desired: shownDesiredState(task),
    createdAtMs: createdAtMs(task),
    sinceMs: wait?.sinceMs ?? statusAtMs(task),
    isRetry: (task.restart?.backoffMs ?? 0) > 0 && !ranPastBackoffReset(task),
    error: isCutShort ? (task.stopReason ?? task.status?.message) : task.status?.err,
    notBeforeMs: task.restart?.notBefore && millis(task.restart.notBefore),
    waitMessage: task.wait || state >= TaskState.ASSIGNED ? wait?.reason : undefined,
    waitCause: wait?.stage === "scheduler" && task.wait ? schedulerCause(view, task, nowMs) : undefined,
  };
}

/** Undefined for the waits for data that end by themselves. */
function schedulerCause(view: View, task: Task, nowMs: number): WaitCause | undefined {
  const cause = dataWaitIn(view, task, nowMs)?.cause;
  if (cause === undefined) return "unschedulable";
  const endsByItself = cause === "asking" || cause === "moving" || cause === "unavailable";
  return endsByItself ? undefined : "data-unavailable";
}
