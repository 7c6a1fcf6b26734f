// The restart supervisor reconciles one slot. It replaces tasks that ended or lost their host, and starts tasks that
// were held back.

import { millis } from "../../../base/index.js";
import { type RestartRecord, type Task, TaskState } from "../../../gen/skep/v1/objects.js";
import {
  backoffMaxMs,
  endedInOutage,
  isGlobal,
  isJob,
  isTerminal,
  isWanted,
  mayRestart,
  newTask,
  recordAfterEnd,
  restartFor,
  stateOf,
  statusAtMs,
  stopWaitOf,
  updateOf,
} from "../../../model/index.js";
import { type Action, after, removal, type Step, stopping, stoppingBecause } from "../action.js";
import { mayFollowOn } from "../global/place.js";
import {
  goalOf,
  isLost,
  isOfOlderRun,
  isOfUpdate,
  isRollingBack,
  isStopping,
  isUpdating,
  isYounger,
  iterationOf,
  remainingMs,
  type ServiceContext,
} from "../service-context.js";
import { type SlotId, slotOf } from "../slot-ref.js";
import { awaitsAddresses } from "../update/addresses.js";
import { countOverdue, isOverdue, overdueInMs } from "../update/deadline.js";
import { drainOf } from "./drain.js";
import { endOutage, holdsUnplaced, isCutOff, outageOf } from "./outage.js";
import { endOverlap, mayStay } from "./overlap.js";
import { freshRecord, recordAfterMove, recordOfNewRevision } from "./policy.js";

export interface Supervised {
  readonly steps: readonly Step[];
  /** When to reconcile again, in milliseconds from now, if nothing happens before. */
  readonly requeueAfterMs: number | undefined;
}

/** Decides about the tasks of one slot. The youngest comes first, so that an older one sees its successor. */
export function supervise(context: ServiceContext, tasks: readonly Task[]): Supervised {
  const steps: Step[] = [];
  let requeueAfterMs: number | undefined;
  let slot = tasks;
  const take = (step: Step): void => {
    if (step.length === 0) return;
    steps.push(step);
    slot = after(slot, step);
  };
  take(endOutage(context, slot));
  take(endOverlap(context, slot));
  for (const task of slot.filter(isWanted).sort((a, b) => (isYounger(a, b) ? -1 : 1))) {
    const decision = decide(context, task, slot);
    if (decision.requeueAfterMs !== undefined)
      requeueAfterMs = Math.min(decision.requeueAfterMs, requeueAfterMs ?? decision.requeueAfterMs);
    take(decision.step);
  }
  return { steps, requeueAfterMs };
}

/**
 * A new task for a slot with the tasks `others`. It is held at READY during its delay, and while another task of the
 * slot stops. Beside a stranded task it is held until it has a node.
 */
export function taskFor(
  context: ServiceContext,
  place: SlotId,
  others: readonly Task[],
  restart?: RestartRecord,
): Task {
  const isHeld =
    heldMs(context, restart) > 0 || others.some((task) => isStopping(context, task)) || holdsUnplaced(context, others);
  return newTask({
    ...(isJob(context.spec) ? { jobIteration: iterationOf(context) } : {}),
    id: context.newId(),
    serviceId: context.service.id,
    revision: context.service.revision,
    slot: place.slot,
    nodeId: place.nodeId,
    now: context.now,
    desired: isHeld ? TaskState.READY : goalOf(context),
    ...(restart ? { restart } : {}),
  });
}

interface Decision {
  readonly step: Step;
  readonly requeueAfterMs?: number | undefined;
}

function decide(context: ServiceContext, task: Task, slot: readonly Task[]): Decision {
  if (isJob(context.spec) && (stateOf(task) === TaskState.COMPLETE || isOfOlderRun(context, task))) {
    return { step: endRun(context, task) };
  }
  // The task's node was removed while the task ran there.
  if (stateOf(task) === TaskState.ORPHANED) return { step: moved(context, task, slot) };
  if (isTerminal(stateOf(task)))
    return endedInOutage(task) ? { step: moved(context, task, slot) } : ended(context, task, slot);
  if (isCutOff(context, task)) return { step: cutOff(context, task, slot) };
  if (context.switchingVolume(task) !== undefined) return { step: moved(context, task, slot) };
  if (!mayStay(context, task)) return drained(context, task, slot);
  if (task.desiredState === TaskState.READY) return held(context, task, slot);
  return watched(context, task);
}

/** The task may start, or runs. An update counts it as failed if it makes no progress. */
function watched(context: ServiceContext, task: Task, isUnplaced = false): Decision {
  const lateInMs = overdueInMs(context, task, isUnplaced);
  if (lateInMs === 0) return { step: countOverdue(context, task) };
  return { step: observed(context, task), requeueAfterMs: lateInMs };
}

/** A completed task of a job stays as it is. A task of an earlier execution that still runs is removed. */
function endRun(context: ServiceContext, task: Task): Step {
  if (!isTerminal(stateOf(task))) return removal(task);
  return isOfOlderRun(context, task) && stateOf(task) !== TaskState.COMPLETE ? stopping(task) : [];
}

/** The task ended by itself. It stays as history, and a replacement follows if the policy allows it. */
function ended(context: ServiceContext, task: Task, slot: readonly Task[]): Decision {
  // A task that ended while it was held back is replaced only after its delay. Otherwise a missing image would cause a
  // tight loop.
  const holdMs = task.desiredState === TaskState.READY ? heldMs(context, task.restart) : 0;
  if (holdMs > 0) return { step: [], requeueAfterMs: holdMs };
  const policy = restartFor(context.madeOf(task));
  const counted: Step = endedEarly(context, task) ? [{ kind: "countFailure", serviceId: context.service.id }] : [];
  const stop = [...counted, ...stopping(task)];
  const mayFollow = mayFollowOn(context, task.nodeId) && mayRestart(policy, task);
  if (!mayFollow || hasSuccessor(context, task, slot)) return { step: stop };
  const recordOf = task.revision === context.service.revision ? recordAfterEnd : recordOfNewRevision;
  return { step: [...stop, replacement(context, task, recordOf(policy, task, context.nowMs), slot)] };
}

/**
 * The task's host is lost or drained, or its data moves. It is replaced at once, whatever the policy says, since it did
 * not end by itself. In a global service nothing follows until the node is back.
 */
function moved(context: ServiceContext, task: Task, slot: readonly Task[], stop = stopping(task)): Step {
  if (isGlobal(context.spec) || hasSuccessor(context, task, slot)) return stop;
  return [...stop, replacement(context, task, recordOfMove(context, task), slot)];
}

/** The task's host is silent or gone. A task that may still run stays wanted until another one runs in its place. */
function cutOff(context: ServiceContext, task: Task, slot: readonly Task[]): Step {
  const outage = outageOf(context, task, slot);
  switch (outage) {
    case "wait":
      return [];
    case "stop":
      return stopping(task);
    case "move":
      return moved(context, task, slot);
    case "begin": {
      const begin: Step = [{ kind: "outage", taskId: task.id, outage: { startedAt: context.now, endedAt: undefined } }];
      if (isGlobal(context.spec) || hasSuccessor(context, task, slot)) return begin;
      return [...begin, { kind: "create", task: taskFor(context, slotOf(task), slot, recordOfMove(context, task)) }];
    }
    default:
      return outage satisfies never;
  }
}

/** The task's host is drained. The task stops at once, or once another one runs in its place. */
function drained(context: ServiceContext, task: Task, slot: readonly Task[]): Decision {
  const drain = drainOf(context, task, slot);
  switch (drain.kind) {
    case "wait":
      return { step: [], requeueAfterMs: drain.requeueAfterMs };
    case "replaceFirst": {
      const beside = taskFor(context, slotOf(task), slot, recordOfMove(context, task));
      return { step: [{ kind: "create", task: beside }], requeueAfterMs: drain.requeueAfterMs };
    }
    case "move": {
      const stop = drain.reason === undefined ? stopping(task) : stoppingBecause(drain.reason, task);
      return { step: moved(context, task, slot, stop) };
    }
    default:
      return drain satisfies never;
  }
}

function recordOfMove(context: ServiceContext, task: Task): RestartRecord {
  return task.revision === context.service.revision ? recordAfterMove(task) : freshRecord(task.id);
}

/** The task is held at READY. It starts once its delay is over and no other task of its slot still stops. */
function held(context: ServiceContext, task: Task, slot: readonly Task[]): Decision {
  if (awaitsAddresses(context, task, slot)) return watched(context, task, true);
  const stopping = slot.filter((other) => isStopping(context, other));
  // This is called even during the restart delay, so that both waits pass at the same time.
  const waits = stopping.map((other) => context.stopWaitMs(other, stopWaitOf(context.madeOf(other))));
  const waitMs = Math.max(heldMs(context, task.restart), ...waits);
  if (waitMs > 0) return { step: [], requeueAfterMs: waitMs };
  if (stateOf(task) < TaskState.ASSIGNED && holdsUnplaced(context, slot)) return watched(context, task, true);
  return { step: [{ kind: "desire", taskId: task.id, desired: goalOf(context) }] };
}

/** Stores since when a task runs, if a restart delay or an update's monitor counts from that time. */
function observed(context: ServiceContext, task: Task): Step {
  const restart = task.restart;
  if (stateOf(task) !== TaskState.RUNNING || restart === undefined || restart.runningSince !== undefined) return [];
  if (restart.backoffMs === 0 && !(isUpdating(context.service) && isOfUpdate(context, task))) return [];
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
  if (!isUpdating(context.service) || !isOfUpdate(context, task) || isOverdue(task)) return false;
  const since = task.restart?.runningSince;
  const { monitorMs } = updateOf(context.spec, isRollingBack(context.service));
  return since === undefined || statusAtMs(task) - millis(since) <= monitorMs;
}

function replacement(context: ServiceContext, task: Task, record: RestartRecord, slot: readonly Task[]): Action {
  return { kind: "create", task: taskFor(context, slotOf(task), after(slot, stopping(task)), record) };
}

/** How much longer the record holds its task back. */
function heldMs(context: ServiceContext, restart: RestartRecord | undefined): number {
  if (restart?.notBefore === undefined) return 0;
  const longestMs = Math.max(backoffMaxMs, restartFor(context.spec).delayMs);
  return remainingMs(millis(restart.notBefore), context.nowMs, longestMs);
}
