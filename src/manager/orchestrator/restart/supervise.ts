// The restart supervisor reconciles one slot. It replaces tasks that ended or lost their host, and starts tasks that
// were held back.

import { millis } from "../../../base/index.js";
import { type RestartRecord, type Task, TaskState } from "../../../gen/skep/v1/objects.js";
import {
  backoffMaxMs,
  effectiveUpdateConfig,
  endedInOutage,
  isGlobal,
  isJob,
  isOnNode,
  isOnTrial,
  isStaged,
  isTerminal,
  isWanted,
  mayRestart,
  newTask,
  restartRecordAfterExit,
  serviceRestartPolicy,
  stateOf,
  statusAtMs,
  stopTimeoutMs,
} from "../../../model/index.js";
import { type Action, removeStep, type Step, stopStep, stopStepWithReason, tasksAfter } from "../action.js";
import { superviseCanary } from "../canary/supervise.js";
import { mayReplaceOn } from "../global/place.js";
import {
  isCreatedByUpdate,
  isFromEarlierIteration,
  isLost,
  isRollingBack,
  isStopping,
  isTaskDirty,
  isUpdating,
  isYounger,
  iterationOf,
  remainingMs,
  type ServiceContext,
  targetState,
} from "../service-context.js";
import { type SlotId, slotOf } from "../slot-ref.js";
import { awaitsAddresses } from "../update/addresses.js";
import { countOverdue, isOverdue, overdueInMs } from "../update/deadline.js";
import { decideDrain } from "./drain.js";
import { decideOutage, endOutage, holdsUnplaced, isUnreachable } from "./outage.js";
import { endOverlap, mayStay } from "./overlap.js";
import { freshRecord, recordAfterMove, recordOfNewRevision } from "./policy.js";

export interface SuperviseResult {
  readonly steps: readonly Step[];
  /** When to reconcile again, in milliseconds from now, if nothing happens before. */
  readonly requeueAfterMs: number | undefined;
}

/** Decides about the tasks of one slot. The youngest comes first, so that an older one sees its successor. */
export function supervise(context: ServiceContext, tasks: readonly Task[]): SuperviseResult {
  const steps: Step[] = [];
  let requeueAfterMs: number | undefined;
  let slot = tasks;
  const take = (step: Step): void => {
    if (step.length === 0) return;
    steps.push(step);
    slot = tasksAfter(slot, step);
  };
  const follow = (decision: Decision): void => {
    if (decision.requeueAfterMs !== undefined)
      requeueAfterMs = Math.min(decision.requeueAfterMs, requeueAfterMs ?? decision.requeueAfterMs);
    take(decision.step);
  };
  for (const task of tasks) if (task.isCanary && isWanted(task)) follow(superviseCanary(context, task, slot));
  // No other rule sees a canary.
  slot = slot.filter((task) => !task.isCanary);
  take(endOutage(context, slot));
  take(endOverlap(context, slot));
  for (const task of slot.filter(isWanted).sort((a, b) => (isYounger(a, b) ? -1 : 1)))
    follow(decide(context, task, slot));
  return { steps, requeueAfterMs };
}

/**
 * A new task for a slot with the tasks `others`. It is held at READY during its delay, and while another task of the
 * slot stops. Beside a stranded task it is held until it has a node.
 */
export function newSlotTask(
  context: ServiceContext,
  place: SlotId,
  others: readonly Task[],
  restart?: RestartRecord,
): Task {
  const isHeld =
    isStaged(context.service) ||
    remainingDelayMs(context, restart) > 0 ||
    others.some((task) => isStopping(context, task)) ||
    holdsUnplaced(context, others);
  return newTask({
    ...(isJob(context.spec) ? { jobIteration: iterationOf(context) } : {}),
    id: context.newId(),
    serviceId: context.service.id,
    revision: context.service.revision,
    slot: place.slot,
    nodeId: place.nodeId,
    now: context.now,
    desired: isHeld ? TaskState.READY : targetState(context),
    ...(restart ? { restart } : {}),
  });
}

interface Decision {
  readonly step: Step;
  readonly requeueAfterMs?: number | undefined;
}

function decide(context: ServiceContext, task: Task, slot: readonly Task[]): Decision {
  if (isOnTrial(context.service, task, slot)) return { step: [] };
  if (isJob(context.spec) && (stateOf(task) === TaskState.COMPLETE || isFromEarlierIteration(context, task))) {
    return { step: finishJobRun(context, task) };
  }
  // The task's node was removed while the task ran there.
  if (stateOf(task) === TaskState.ORPHANED) return { step: relocate(context, task, slot) };
  if (isTerminal(stateOf(task)))
    return endedInOutage(task) ? { step: relocate(context, task, slot) } : handleExit(context, task, slot);
  if (mustBePreparedAgain(context, task)) return { step: relocate(context, task, slot) };
  if (isUnreachable(context, task)) return { step: handleUnreachable(context, task, slot) };
  if (context.switchingVolume(task) !== undefined) return { step: relocate(context, task, slot) };
  if (!mayStay(context, task)) return handleDrain(context, task, slot);
  if (task.desiredState === TaskState.READY) return handleHeld(context, task, slot);
  return monitorTask(context, task);
}

/** A staged service has only tasks of its current spec that have not started. It needs no rolling update for that. */
function mustBePreparedAgain(context: ServiceContext, task: Task): boolean {
  return isStaged(context.service) && (task.desiredState > TaskState.READY || isTaskDirty(context, task));
}

/** The task may start, or runs. An update counts it as failed if it makes no progress. */
function monitorTask(context: ServiceContext, task: Task, isUnplaced = false): Decision {
  const lateInMs = overdueInMs(context, task, isUnplaced);
  if (lateInMs === 0) return { step: countOverdue(context, task) };
  return { step: recordRunningSince(context, task), requeueAfterMs: lateInMs };
}

/**
 * A completed task of a job stays as it is. A task of an earlier execution that still runs is removed. A scheduled job
 * only stops it, to keep its logs.
 */
function finishJobRun(context: ServiceContext, task: Task): Step {
  if (!isTerminal(stateOf(task))) return context.service.schedule && isOnNode(task) ? stopStep(task) : removeStep(task);
  return isFromEarlierIteration(context, task) && stateOf(task) !== TaskState.COMPLETE ? stopStep(task) : [];
}

/** The task ended by itself. It stays as history, and a replacement follows if the policy allows it. */
function handleExit(context: ServiceContext, task: Task, slot: readonly Task[]): Decision {
  // A task that ended while it was held back is replaced only after its delay. Otherwise a missing image would cause a
  // tight loop.
  const holdMs = task.desiredState === TaskState.READY ? remainingDelayMs(context, task.restart) : 0;
  if (holdMs > 0) return { step: [], requeueAfterMs: holdMs };
  const policy = serviceRestartPolicy(context.specOfTask(task));
  const counted: Step = endedEarly(context, task) ? [{ kind: "countFailure", serviceId: context.service.id }] : [];
  const stop = [...counted, ...stopStep(task)];
  const mayFollow = mayReplaceOn(context, task.nodeId) && mayRestart(policy, task);
  if (!mayFollow || hasSuccessor(context, task, slot)) return { step: stop };
  const recordOf = task.revision === context.service.revision ? restartRecordAfterExit : recordOfNewRevision;
  return { step: [...stop, replacement(context, task, recordOf(policy, task, context.nowMs), slot)] };
}

/**
 * The task's host is lost or drained, or its data moves. It is replaced at once, whatever the policy says, since it did
 * not end by itself. In a global service nothing follows until the node is back.
 */
function relocate(context: ServiceContext, task: Task, slot: readonly Task[], stop = stopStep(task)): Step {
  if (isGlobal(context.spec) || hasSuccessor(context, task, slot)) return stop;
  return [...stop, replacement(context, task, recordOfMove(context, task), slot)];
}

/** The task's host is silent or gone. A task that may still run stays wanted until another one runs in its place. */
function handleUnreachable(context: ServiceContext, task: Task, slot: readonly Task[]): Step {
  const outage = decideOutage(context, task, slot);
  switch (outage) {
    case "wait":
      return [];
    case "stop":
      return stopStep(task);
    case "move":
      return relocate(context, task, slot);
    case "begin": {
      const begin: Step = [{ kind: "outage", taskId: task.id, outage: { startedAt: context.now, endedAt: undefined } }];
      if (isGlobal(context.spec) || hasSuccessor(context, task, slot)) return begin;
      return [
        ...begin,
        { kind: "create", task: newSlotTask(context, slotOf(task), slot, recordOfMove(context, task)) },
      ];
    }
    default:
      return outage satisfies never;
  }
}

/** The task's host is drained. The task stops at once, or once another one runs in its place. */
function handleDrain(context: ServiceContext, task: Task, slot: readonly Task[]): Decision {
  const drain = decideDrain(context, task, slot);
  switch (drain.kind) {
    case "wait":
      return { step: [], requeueAfterMs: drain.requeueAfterMs };
    case "replaceFirst": {
      const beside = newSlotTask(context, slotOf(task), slot, recordOfMove(context, task));
      return { step: [{ kind: "create", task: beside }], requeueAfterMs: drain.requeueAfterMs };
    }
    case "move": {
      const stop = drain.reason === undefined ? stopStep(task) : stopStepWithReason(drain.reason, task);
      return { step: relocate(context, task, slot, stop) };
    }
    default:
      return drain satisfies never;
  }
}

function recordOfMove(context: ServiceContext, task: Task): RestartRecord {
  return task.revision === context.service.revision ? recordAfterMove(task) : freshRecord(task.id);
}

/** The task is held at READY. It starts once its delay is over and no other task of its slot still stops. */
function handleHeld(context: ServiceContext, task: Task, slot: readonly Task[]): Decision {
  if (isStaged(context.service)) return { step: [] };
  if (awaitsAddresses(context, task, slot)) return monitorTask(context, task, true);
  const stopping = slot.filter((other) => isStopping(context, other));
  // This is called even during the restart delay, so that both waits pass at the same time.
  const waits = stopping.map((other) => context.stopWaitMs(other, stopTimeoutMs(context.specOfTask(other))));
  const waitMs = Math.max(remainingDelayMs(context, task.restart), ...waits);
  if (waitMs > 0) return { step: [], requeueAfterMs: waitMs };
  if (stateOf(task) < TaskState.ASSIGNED && holdsUnplaced(context, slot)) return monitorTask(context, task, true);
  return { step: [{ kind: "desire", taskId: task.id, desired: targetState(context) }] };
}

/** Stores since when a task runs, if a restart delay or an update's monitor counts from that time. */
function recordRunningSince(context: ServiceContext, task: Task): Step {
  const restart = task.restart;
  if (stateOf(task) !== TaskState.RUNNING || restart === undefined || restart.runningSince !== undefined) return [];
  if (restart.backoffMs === 0 && !(isUpdating(context.service) && isCreatedByUpdate(context, task))) return [];
  const runningSince = task.status?.appliedAt ?? task.status?.timestamp ?? context.now;
  return [{ kind: "record", taskId: task.id, restart: { ...restart, runningSince } }];
}

/** Whether the slot has a younger task that is wanted and not lost: then this one needs no replacement. */
function hasSuccessor(context: ServiceContext, task: Task, slot: readonly Task[]): boolean {
  return slot.some(
    (other) =>
      other.id !== task.id &&
      isWanted(other) &&
      isYounger(other, task) &&
      !isTerminal(stateOf(other)) &&
      (other.nodeId === "" || !isLost(context.node(other.nodeId))),
  );
}

/** Whether the update under way made the task, and it ended before it had run longer than `monitor`. */
function endedEarly(context: ServiceContext, task: Task): boolean {
  if (!isUpdating(context.service) || !isCreatedByUpdate(context, task) || isOverdue(task)) return false;
  const since = task.restart?.runningSince;
  const { monitorMs } = effectiveUpdateConfig(context.spec, isRollingBack(context.service));
  return since === undefined || statusAtMs(task) - millis(since) <= monitorMs;
}

function replacement(context: ServiceContext, task: Task, record: RestartRecord, slot: readonly Task[]): Action {
  return { kind: "create", task: newSlotTask(context, slotOf(task), tasksAfter(slot, stopStep(task)), record) };
}

/** How much longer the record holds its task back. */
function remainingDelayMs(context: ServiceContext, restart: RestartRecord | undefined): number {
  if (restart?.notBefore === undefined) return 0;
  const longestMs = Math.max(backoffMaxMs, serviceRestartPolicy(context.spec).delayMs);
  return remainingMs(millis(restart.notBefore), context.nowMs, longestMs);
}
