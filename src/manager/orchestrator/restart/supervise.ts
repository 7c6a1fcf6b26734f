// The supervisor reconciles one slot. It restarts tasks that ended, applies the rules of replacement/rules.ts, and starts
// tasks that were delayed.
//
// It is pure, and returns the steps to write. After the canaries, and the return of a node from an outage, it makes
// these passes over the slot's wanted tasks:
//
// 1. `endBackoff`: a deploy ends the backoff of a task that it does not replace.
// 2. `handleEnd`: a task that has ended gets a replacement, if its restart policy allows that. An outage is not the
//    program's failure, so then it gets one under any policy, with the exceptions of `replaceAtOnce`. Above all, a job
//    with the condition `none` never runs twice.
// 3. `decideReplacement`: a live task may have to be replaced, or to make way for its replacement.
// 4. `handleProgress`: a delayed task starts when its wait is over, and any other is watched for the update's deadline.
//
// A *delayed* task has the desired state READY. Its node can prepare it, but does not start it. For example, with a
// restart delay of 5 s:
//
// 1. The task exits with 1. Pass 2 sets its desired state to SHUTDOWN, and creates a delayed replacement, in one step.
// 2. The next reconcile finds the replacement in pass 4, and asks to be called again when the delay ends.
// 3. That call sets its desired state to RUNNING.

import { millis } from "../../../base/index.ts";
import { type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import {
  activityOf,
  asReplacement,
  effectiveUpdateConfig,
  endedInOutage,
  fixedHostPortOf,
  hasFailed,
  isAttempt,
  isJob,
  isLive,
  isOnNode,
  isTerminal,
  isWanted,
  mayRestart,
  recordAfterDeploy,
  replacementOf,
  restartRecordAfterExit,
  roleOf,
  serviceRestartPolicy,
  singleWriterDataOf,
  stateOf,
  statusAtMs,
  stopReason,
  stopTimeoutMs,
} from "../../../model/index.ts";
import { type Decision, removeStep, type Step, stopStep, stopStepWithReason, tasksAfter } from "../action.ts";
import { mayReplaceOn } from "../global/place.ts";
import { correctWaitingTask } from "../jobs/correction.ts";
import { delaysUnplaced, hasSuccessor, newSlotTask, remainingDelayMs } from "../new-task.ts";
import { isGivenUp, isHalted, revisionFor } from "../replacement/fallback.ts";
import { startsFirst } from "../replacement/order.ts";
import { endOutage } from "../replacement/outage.ts";
import { handoverIn, isPrepared } from "../replacement/prepare.ts";
import { decideReplacement, fallBack, isOnTrial, replaceAtOnce } from "../replacement/rules.ts";
import {
  isCreatedByUpdate,
  isFromEarlierIteration,
  isRollingBack,
  isStopping,
  isTaskDirty,
  isUnreachable,
  isUpdating,
  needsDirectory,
  type ServiceContext,
  targetState,
  youngestFirst,
} from "../service-context.ts";
import { slotOf } from "../slot-ref.ts";
import { countOverdue, isOverdue, overdueInMs } from "../update/deadline.ts";
import { recordOfNewRevision } from "./policy.ts";

export interface SuperviseResult {
  readonly steps: readonly Step[];
  /** When to reconcile again, in milliseconds from now, if nothing happens before. */
  readonly requeueAfterMs: number | undefined;
}

/** Decides about the tasks of one slot. Each decision sees the slot as the decisions before it have left it. */
export function supervise(context: ServiceContext, tasks: readonly Task[]): SuperviseResult {
  if (!activityOf(context.service).hasTasks) return { steps: stopAll(tasks), requeueAfterMs: undefined };
  const steps: Step[] = [];
  let requeueAfterMs: number | undefined;
  let slot = tasks;
  const follow = ({ step, requeueAfterMs: afterMs }: Decision): void => {
    if (afterMs !== undefined) requeueAfterMs = Math.min(afterMs, requeueAfterMs ?? afterMs);
    if (step.length === 0) return;
    steps.push(step);
    slot = tasksAfter(slot, step);
  };
  /** The youngest task comes first, so that an older task sees its successor. */
  const forEach = (selected: readonly Task[], decide: typeof decideReplacement): void => {
    for (const { id } of selected.toSorted(youngestFirst)) {
      const task = slot.find((each) => each.id === id);
      // A task *on trial* is a replacement that is never restarted. Only the rule of its old task decides about it.
      if (task && isWanted(task) && !isOnTrial(context, task, slot)) follow(decide(context, task, slot));
    }
  };
  for (const task of tasks)
    if (roleOf(task) === "canary" && isWanted(task)) follow(decideReplacement(context, task, slot));
  // No other rule sees a canary.
  slot = slot.filter((task) => roleOf(task) !== "canary");
  follow({ step: endOutage(context, slot) });
  const wanted = slot.filter(isWanted);
  forEach(wanted, endBackoff);
  forEach(wanted, handleEnd);
  forEach(slot.filter(isLive), decideReplacement);
  // A replacement that was just made may be one too many.
  if (steps.length > 0)
    forEach(
      slot.filter((task) => isLive(task) && !tasks.some(({ id }) => id === task.id)),
      decideReplacement,
    );
  forEach(wanted.filter(isLive), handleProgress);
  return { steps, requeueAfterMs };
}

/**
 * Stops the tasks of a stopped service. They stay as history, which keeps their logs and the slot's last node. The reason
 * tells the next start which tasks are not its own, so a replica that has only just crashed gets it too.
 */
function stopAll(tasks: readonly Task[]): readonly Step[] {
  const isOfJob = (task: Task): boolean => task.jobIteration !== undefined;
  const isCompletion = (task: Task): boolean => isOfJob(task) && stateOf(task) === TaskState.COMPLETE;
  const isCrashedReplica = (task: Task): boolean => !isOfJob(task) && hasFailed(task);
  const getsReason = (task: Task): boolean => isLive(task) || isCrashedReplica(task);
  return tasks
    .filter((task) => isWanted(task) && !isCompletion(task))
    .map((task) => stopStepWithReason(getsReason(task) ? stopReason : undefined, task));
}

/** Ends the backoff of a task that an update of the service does not replace. */
function endBackoff(context: ServiceContext, task: Task): Decision {
  if (stateOf(task) === TaskState.RUNNING || !task.restart?.backoffMs) return { step: [] };
  const policy = serviceRestartPolicy(context.specOfTask(task));
  const restart = recordAfterDeploy(policy, task, context.service.specVersion, context.nowMs);
  return { step: restart ? [{ kind: "record", taskId: task.id, restart }] : [] };
}

/** Handles a task that has ended, or that belongs to a state of the service which is over. */
function handleEnd(context: ServiceContext, task: Task, slot: readonly Task[]): Decision {
  const state = stateOf(task);
  if (isJob(context.spec)) {
    const isOver = state === TaskState.COMPLETE || isFromEarlierIteration(context, task);
    if (isOver) return { step: finishJobRun(context, task) };
  }
  if (isTerminal(state)) return handleTerminal(context, task, slot);
  if (mustBePreparedAgain(context, task)) return { step: replaceAtOnce(context, "update", task, slot) };
  return correctWaitingTask(context, task, slot);
}

function handleTerminal(context: ServiceContext, task: Task, slot: readonly Task[]): Decision {
  // The task has the revision of a failed update, which its slot abandons for the last good one.
  if (isGivenUp(context, task, slot))
    return { step: [...countEarlyEnd(context, task), ...fallBack(context, task, slot)] };
  // An orphan's node was removed while the task ran there.
  if (stateOf(task) === TaskState.ORPHANED || endedInOutage(task))
    return { step: replaceAtOnce(context, "outage", task, slot) };
  return handleExit(context, task, slot);
}

function handleProgress(context: ServiceContext, task: Task, slot: readonly Task[]): Decision {
  if (isUnreachable(context, task)) return { step: [] };
  return task.desiredState === TaskState.READY ? handleDelayed(context, task, slot) : monitorTask(context, task);
}

/**
 * Whether a staged service's task has started or has an old spec (is dirty). It is replaced without a rolling update. A
 * staged service is prepared by a migration but not started, so its tasks must stay at READY.
 */
function mustBePreparedAgain(context: ServiceContext, task: Task): boolean {
  // A sidecar whose owner does not serve yet gets its new spec at once.
  if (context.ownerTask && stateOf(context.ownerTask) < TaskState.RUNNING)
    return isTaskDirty(context, task) && !isHalted(context) && !isUnreachable(context, task);
  if (activityOf(context.service).startsTasks) return false;
  return task.desiredState > TaskState.READY || isTaskDirty(context, task);
}

/** Watches a task that may start, or runs. An update counts it as failed if it makes no progress. */
function monitorTask(context: ServiceContext, task: Task, isUnplaced = false): Decision {
  const lateInMs = overdueInMs(context, task, isUnplaced);
  if (lateInMs === 0) return { step: countOverdue(context, task) };
  return { step: recordRunningSince(context, task), requeueAfterMs: lateInMs };
}

/**
 * Decides what becomes of a job's task. A completed task of a job stays as it is. A task of an earlier execution that
 * still runs is removed. A scheduled job only stops it, to keep its logs.
 */
function finishJobRun(context: ServiceContext, task: Task): Step {
  if (!isTerminal(stateOf(task))) {
    const keepsLogs = context.service.schedule && isAttempt(task);
    return keepsLogs ? stopStep(task) : removeStep(task);
  }
  if (stateOf(task) === TaskState.COMPLETE) return [];
  return isFromEarlierIteration(context, task) ? stopStep(task) : [];
}

/** The task ended by itself. It stays as history, and a replacement follows if the policy allows it. */
function handleExit(context: ServiceContext, task: Task, slot: readonly Task[]): Decision {
  // A task that ended while it was delayed is replaced only after its delay. Otherwise a missing image would cause a
  // tight loop.
  const delayMs = task.desiredState === TaskState.READY ? remainingDelayMs(context, task.restart) : 0;
  if (delayMs > 0) return { step: [], requeueAfterMs: delayMs };
  const policy = serviceRestartPolicy(context.specOfTask(task));
  const stop = [...countEarlyEnd(context, task), ...stopStep(task)];
  // A *candidate*, the delayed replacement that a running task waits for, is tried again under any restart policy.
  // Otherwise the updater would do so without a delay.
  const isRetried = mayRestart(policy, task) || handoverIn(context, slot)?.candidate === task;
  const mayFollow = mayReplaceOn(context, task.nodeId) && isRetried;
  if (!mayFollow || hasSuccessor(context, task, slot)) return { step: stop };
  // A replacement with another revision gets its own record, because the failures so far were not that revision's.
  const recordOf = task.revision === revisionFor(context, slot) ? restartRecordAfterExit : recordOfNewRevision;
  const record = { ...recordOf(policy, task, context.nowMs), specVersion: context.service.specVersion };
  const next = newSlotTask(context, slotOf(task), tasksAfter(slot, stop), record);
  return { step: [...stop, { kind: "create", task: asReplacement(next, { of: task.id, cause: "restart" }) }] };
}

/** Starts a delayed task once its delay is over and no other task of its slot still stops. */
function handleDelayed(context: ServiceContext, task: Task, slot: readonly Task[]): Decision {
  // The old task still writes a bind-mounted directory on its drained node, and two writers must not overlap.
  if (slot.some((other) => needsDirectory(context, other))) return { step: [] };
  // The service is staged, or this is a sidecar whose owner is still delayed.
  if (targetState(context) === TaskState.READY) return { step: [] };
  // In a stop-first replacement the old task still runs, so this one is only watched until it is prepared.
  const handover = handoverIn(context, slot);
  if (handover) return isPrepared(context, handover) ? { step: [] } : monitorTask(context, task, true);
  const stopping = mayHurry(context, task, slot) ? [] : slot.filter((other) => isStopping(context, other));
  // This is called even during the restart delay, so that both waits pass at the same time.
  const waits = stopping.map((other) => context.waitLeftMs(other, stopTimeoutMs(context.specOfTask(other), other)));
  const waitMs = Math.max(remainingDelayMs(context, task.restart), ...waits);
  if (waitMs > 0) return { step: [], requeueAfterMs: waitMs };
  // If the slot has a task on a silent node, this one stays delayed until it has a node, because the scheduler may
  // choose that same one.
  if (stateOf(task) < TaskState.ASSIGNED && delaysUnplaced(context, slot)) return monitorTask(context, task, true);
  return { step: [{ kind: "desire", taskId: task.id, desired: targetState(context) }] };
}

/**
 * Whether the task may start without waiting for the slot's only other task to stop. That applies when a start-first
 * slot rolls back, because nothing serves meanwhile, unless either task has a host port or single-writer data.
 */
function mayHurry(context: ServiceContext, task: Task, slot: readonly Task[]): boolean {
  const isRollback = isRollingBack(context.service);
  if (!isRollback && replacementOf(task)?.cause !== "fallback") return false;
  const others = slot.filter((other) => other !== task && isOnNode(other));
  const isExclusive = (each: Task): boolean => {
    const spec = context.specOfTask(each);
    return (fixedHostPortOf(spec) ?? singleWriterDataOf(spec)) !== undefined;
  };
  return others.length === 1 && startsFirst(context, slot, isRollback) && ![task, ...others].some(isExclusive);
}

/** Stores since when a task runs, if a restart delay or an update's monitor counts from that time. */
function recordRunningSince(context: ServiceContext, task: Task): Step {
  const restart = task.restart;
  if (stateOf(task) !== TaskState.RUNNING || restart === undefined || restart.runningSince !== undefined) return [];
  const isFromThisUpdate = isUpdating(context.service) && isCreatedByUpdate(context, task);
  const isMonitored = isFromThisUpdate || isHalted(context) || task.drainedFrom.length > 0;
  if (restart.backoffMs === 0 && !isMonitored) return [];
  const runningSince = task.status?.appliedAt ?? task.status?.timestamp ?? context.now;
  return [{ kind: "record", taskId: task.id, restart: { ...restart, runningSince } }];
}

function countEarlyEnd(context: ServiceContext, task: Task): Step {
  return endedEarly(context, task) ? [{ kind: "countFailure", serviceId: context.service.id }] : [];
}

/** Whether the update under way made the task, and it ended before it had run longer than `monitor`. */
function endedEarly(context: ServiceContext, task: Task): boolean {
  if (!isUpdating(context.service) || !isCreatedByUpdate(context, task) || isOverdue(task)) return false;
  const since = task.restart?.runningSince;
  const { monitorMs } = effectiveUpdateConfig(context.spec, isRollingBack(context.service));
  return since === undefined || statusAtMs(task) - millis(since) <= monitorMs;
}
