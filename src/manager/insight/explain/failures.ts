// Lists the slots whose tasks keep failing, for `service explain`: the last error, the time of the next attempt, and
// the attempts that are left.

import { millis, sortableMs } from "../../../base/index.ts";
import type { ExplainedFailure } from "../../../docker/index.ts";
import { type Service, type Task, TaskState, UpdateState } from "../../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  composeServiceLabel,
  effectiveRestartPolicy,
  hasFailed,
  isActive,
  isGlobal,
  isJob,
  isTerminal,
  isWanted,
  keepsContainers,
  mayRestart,
  placementConstraints,
  satisfiesAll,
  serviceRestartPolicy,
  shownState,
  stackOf,
  stateOf,
  statusAtMs,
  wasCutShort,
} from "../../../model/index.ts";
import { specOf, taskSpecOf, type View } from "../../../store/index.ts";
import { isDraining } from "../../orchestrator/index.ts";
import { compareNatural, hostname, slotName, timeText } from "../names.ts";

/** Slots listed; further ones are only counted. */
export const failuresMax = 20;
/**
 * A task that has run for this long counts as healthy, and earlier failures are not shown. The restart delay starts
 * again then, too.
 */
const recoveredAfterMs = 5 * 60_000;

export interface Failures {
  readonly failures: readonly ExplainedFailure[];
  readonly leftOut: number;
}

/** `bySlot`: all tasks of each slot. */
export function failuresOf(view: View, service: Service, bySlot: Iterable<readonly Task[]>, nowMs: number): Failures {
  const all = [...bySlot].flatMap((tasks) => failureOf(view, service, tasks, nowMs) ?? []);
  const failures = all.sort((a, b) => compareNatural(a.Task, b.Task));
  return { failures: failures.slice(0, failuresMax), leftOut: Math.max(0, failures.length - failuresMax) };
}

function failureOf(view: View, service: Service, tasks: readonly Task[], nowMs: number): ExplainedFailure | undefined {
  // A job's slot is done once any of its attempts has completed.
  if (tasks.some((task) => task.jobIteration !== undefined && stateOf(task) === TaskState.COMPLETE)) return undefined;
  // A job's only attempt that was stopped, or whose node was given up, counts as a failure too.
  const isCutShort = (task: Task): boolean =>
    task.jobIteration !== undefined && wasCutShort(task, taskSpecOf(view, task));
  const ended = [...currentFailures(service, tasks, nowMs), ...tasks.filter(isCutShort)];
  const last = ended.at(-1);
  if (last === undefined) return undefined;
  const next = tasks.find((task) => isActive(task) && !isTerminal(stateOf(task)));
  // The failure is over if the next task has recovered. Without a next task, it is over unless the slot is stuck on it.
  const isPast = next
    ? hasRecovered(next, last, nowMs)
    : !isNewest(last, tasks, nowMs) || hasLostSlot(view, service, last);
  if (isPast) return undefined;
  if (tasks.some((task) => hasOutlived(task, last, nowMs))) return undefined;
  // The task that stands for the next attempt. One that ended during its restart delay is replaced when that is over.
  const pending =
    next ?? tasks.find((task) => isWanted(task) && mayRestart(serviceRestartPolicy(taskSpecOf(view, task)), task));
  const notBeforeMs = pending && stateOf(pending) !== TaskState.RUNNING ? millis(pending.restart?.notBefore) : 0;
  const attemptsLeft = pending && attemptsLeftOf(view, pending);
  // The task history is trimmed, so the last task may know of more failures than are still stored.
  const count = Math.max(ended.length, (last.earlierFailures ?? 0) + 1);
  const exitCode = last.status?.container?.exitCode ?? 0;
  const wasSingleFailure = count === 1 && next !== undefined && replacementStarted(next, last, tasks, nowMs);
  return {
    Task: slotName(view, service.name, last),
    TaskID: last.id,
    Node: hostname(view, last.nodeId),
    State: stateOf(last) === TaskState.REJECTED ? "rejected" : "failed",
    Error: last.status?.err || last.stopReason || last.status?.message || "no reason given",
    ...(exitCode === 0 ? {} : { ExitCode: exitCode }),
    At: timeText(statusAtMs(last)),
    Ended: count,
    ...(notBeforeMs > nowMs ? { NextAt: timeText(notBeforeMs) } : {}),
    ...(attemptsLeft === undefined ? {} : { AttemptsLeft: attemptsLeft }),
    GivenUp: pending === undefined,
    ...(wasSingleFailure && { Recovered: true }),
  };
}

/** The command that ends a loop which the container's own files cause, as a stale PID file does. */
export function recreateCommand(spec: ServiceSpec, failures: readonly ExplainedFailure[]): string | undefined {
  const isLooping = failures.some(({ Ended, ExitCode, Recovered }) => Ended > 1 && ExitCode && !Recovered);
  const key = spec.task?.container?.labels[composeServiceLabel];
  const command = `'skep compose -p ${stackOf(spec)} up -d --force-recreate ${key}'`;
  return isLooping && key && keepsContainers(spec) ? command : undefined;
}

/** Whether a global service no longer belongs on the task's node, so that no task is meant to follow. */
function hasLostSlot(view: View, service: Service, last: Task): boolean {
  const spec = specOf(view, service);
  if (!isGlobal(spec)) return false;
  // A job's attempt that ran and failed stays a failure of that run.
  if (isJob(spec) && stateOf(last) === TaskState.FAILED) return false;
  const node = view.table("node").get(last.nodeId);
  return node === undefined || isDraining(node) || !satisfiesAll(node, placementConstraints(spec));
}

const forwardStates: readonly UpdateState[] = [UpdateState.UPDATING, UpdateState.PAUSED, UpdateState.COMPLETED];

/**
 * The failed tasks, oldest first. A failure from before an update says nothing about that update. So it counts only
 * while the slot has neither a running task nor a task with the new spec.
 */
function currentFailures({ updateStatus, revision }: Service, tasks: readonly Task[], nowMs: number): readonly Task[] {
  const failed = tasks.filter(hasFailed).sort((a, b) => changedMs(a, nowMs) - changedMs(b, nowMs));
  // A rollback starts after the failures that explain it.
  if (updateStatus === undefined || !forwardStates.includes(updateStatus.state)) return failed;
  const hasMovedOn = tasks.some((task) => task.revision === revision || stateOf(task) === TaskState.RUNNING);
  const isEarlier = (task: Task): boolean =>
    task.revision !== revision && changedMs(task, nowMs) < sortableMs(millis(updateStatus.startedAt), nowMs);
  return hasMovedOn ? failed.filter((task) => !isEarlier(task)) : failed;
}

/** Whether the task after the failed one serves, or ran until a drain or the loss of its node moved it. */
function replacementStarted(next: Task, last: Task, tasks: readonly Task[], nowMs: number): boolean {
  const wasMoved = (task: Task): boolean =>
    !isWanted(task) && task.revision === next.revision && changedMs(task, nowMs) > changedMs(last, nowMs);
  return shownState(next) === TaskState.RUNNING || tasks.some(wasMoved);
}

/** Whether no task followed, and this one stays as history instead of being removed. */
function isNewest(last: Task, tasks: readonly Task[], nowMs: number): boolean {
  return (
    last.desiredState < TaskState.REMOVE && tasks.every((task) => changedMs(task, nowMs) <= changedMs(last, nowMs))
  );
}

/** Whether the next task has run long enough, or replaces a failed one of an older spec. */
function hasRecovered(next: Task, last: Task, nowMs: number): boolean {
  if (stateOf(next) !== TaskState.RUNNING) return false;
  return nowMs - changedMs(next, nowMs) >= recoveredAfterMs || next.revision !== last.revision;
}

/**
 * Whether a task has run for five minutes after the failure. That stays true when a drain replaces the task, and when a
 * reboot renews its status. An earlier task of the same spec proves nothing: it may be stranded on a lost node.
 */
function hasOutlived(task: Task, failed: Task, nowMs: number): boolean {
  const state = stateOf(task);
  if (state !== TaskState.RUNNING && state !== TaskState.SHUTDOWN) return false;
  const { restart, status } = task;
  // The start is stored only for a restarted task, and during an update.
  const hasUnknownStart = !restart?.backoffMs && !task.neverStarted && Boolean(status?.container?.containerId);
  const start = restart?.runningSince ?? (hasUnknownStart ? task.meta?.createdAt : undefined);
  if (start === undefined) return false;
  const startMs = sortableMs(millis(start), nowMs);
  const failedMs = changedMs(failed, nowMs);
  if (startMs < failedMs && task.revision === failed.revision) return false;
  const endMs = state === TaskState.RUNNING ? nowMs : changedMs(task, nowMs);
  return endMs - Math.max(startMs, failedMs) >= recoveredAfterMs;
}

/** The time of the task's status, also if the clock was set back since then. */
function changedMs(task: Task, nowMs: number): number {
  return sortableMs(statusAtMs(task), nowMs);
}

function attemptsLeftOf(view: View, next: Task): number | undefined {
  const { maxAttempts } = effectiveRestartPolicy(taskSpecOf(view, next).task?.restart);
  return maxAttempts === 0 ? undefined : Math.max(0, maxAttempts - (next.restart?.starts.length ?? 0));
}
