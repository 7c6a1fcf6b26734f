// Decides which task stays when a slot has several at once.
//
// For example, `web.1` runs the task A, and a start-first update creates B:
//
// 1. While B is starting, both stay.
// 2. Once B is ready, A stops. If B's spec has failed in this slot before, B must first run for the `monitor` period.
// 3. If B fits only in A's place, and the user has not asked for start-first, A stops once B's image is pulled.
//
// A stop-first slot has several tasks only if its order changed during a replacement. The one that got further stays.

import { type Task, TaskState, WaitStage } from "../../../gen/skep/v1/objects.ts";
import {
  effectiveUpdateConfig,
  fallbackRevisionOf,
  isJob,
  isLive,
  isReady,
  readSlot,
  stateOf,
} from "../../../model/index.ts";
import {
  isRollingBack,
  isTaskDirty,
  isUnreachable,
  isUpdating,
  isYounger,
  mayStay,
  needsDirectory,
  type ServiceContext,
} from "../service-context.ts";
import { isGivenUp, isHalted } from "./fallback.ts";
import { isSlotStartFirst } from "./order.ts";
import { awaitPull } from "./prepare.ts";
import { type RuleDecision, stop, wait } from "./rule-decision.ts";

/**
 * Capacity that another slot frees sends this slot no event, so a candidate without a node looks again after this time.
 */
const capacityRecheckMs = 1_000;

/** Whether another task claims the slot. One that waits to leave a drained node with its directory does not. */
export function hasCompetitor(context: ServiceContext, task: Task, slot: readonly Task[]): boolean {
  return (
    slot.length > 1 &&
    competitorsIn(context, slot).some((other) => other.id !== task.id && !needsDirectory(context, other))
  );
}

export function decideOverlap(context: ServiceContext, _task: Task, slot: readonly Task[]): RuleDecision {
  const competitors = competitorsIn(context, slot);
  const live = competitors.filter(isLive);
  const keep = (kept: Task): RuleDecision => stop(...competitors.filter((task) => task !== kept));
  // A dirty task has an older spec than the service. A paused update makes such tasks too, as for a drain that has
  // since ended. Then no task of the current spec will come, so one of them must be chosen.
  const areAllOld = isHalted(context) && live.every((task) => isTaskDirty(context, task) && mayStay(context, task));
  const mustChoose = () => areAllOld || !isSlotStartFirst(context, slot);
  if (live.length > 1 && mustChoose()) return keep(live.reduce((best, task) => preferredTask(context, best, task)));
  // A ready task of the current spec takes over, unless it must leave its node or a failed update has given it up.
  const ready = live.find(
    (task) => isReady(task) && isCurrentAndMayStay(context, task) && !isGivenUp(context, task, slot),
  );
  if (ready === undefined) return freeCapacity(context, live);
  const requeueAfterMs = probationLeftMs(context, ready, live);
  return requeueAfterMs > 0 ? { kind: "wait", requeueAfterMs } : keep(ready);
}

/** How much longer the old task stays, because the candidate's spec has failed in this slot before. */
function probationLeftMs(context: ServiceContext, candidate: Task, live: readonly Task[]): number {
  if (!candidate.earlierFailures || fallbackRevisionOf(context.service) === undefined) return 0;
  if (!live.some((task) => isReady(task) && isTaskDirty(context, task))) return 0;
  return context.waitLeftMs(candidate, effectiveUpdateConfig(context.spec, isRollingBack(context.service)).monitorMs);
}

/** Stops the old task if its candidate needs its capacity, unless the user asked for start-first. */
function freeCapacity(context: ServiceContext, live: readonly Task[]): RuleDecision {
  const { service, spec } = context;
  if (!isUpdating(service) || isHalted(context)) return wait;
  if (!effectiveUpdateConfig(spec, isRollingBack(service)).isDefaultOrder) return wait;
  const candidate = live.find((task) => task.wait?.stage === WaitStage.SCHEDULER && !isTaskDirty(context, task));
  const old = live.find((task) => isTaskDirty(context, task));
  if (candidate === undefined || old === undefined || stateOf(candidate) !== TaskState.PENDING) return wait;
  if (!context.needsRoomOf(candidate, old)) return { kind: "wait", requeueAfterMs: capacityRecheckMs };
  return awaitPull(context, { old, candidate }) ?? stop(old);
}

/** The replicas that compete for the slot. The rule for outages decides about a task that has lost its node. */
function competitorsIn(context: ServiceContext, slot: readonly Task[]): readonly Task[] {
  return isJob(context.spec) ? [] : readSlot(slot).replicas.filter((task) => !isUnreachable(context, task));
}

/** The task that stays: the one that got further, then that of the current spec, of the last good one, or the younger. */
function preferredTask(context: ServiceContext, a: Task, b: Task): Task {
  const byState = stateOf(a) - stateOf(b);
  const byCurrency = Number(isCurrentAndMayStay(context, a)) - Number(isCurrentAndMayStay(context, b));
  const isProven = (task: Task): boolean => context.isLastGood(task) && mayStay(context, task);
  const byProof = Number(isProven(a)) - Number(isProven(b));
  const byAge = isYounger(a, b) ? 1 : -1;
  const lead = byState || byCurrency || byProof || byAge;
  return lead > 0 ? a : b;
}

/** Whether the task has the current spec, and need not leave its node for a drain or to follow its group. */
function isCurrentAndMayStay(context: ServiceContext, task: Task): boolean {
  return !isTaskDirty(context, task) && mayStay(context, task);
}
