// Decides when the old task of a stop-first replacement may stop. The new task, the *candidate*, is created first
// without being started. So a wrong tag or a full subnet stops no running task.
//
// For example, `db` is updated from postgres:17 to postgres:18:
//
// 1. The candidate gets the desired state READY. Its node pulls the image and creates the container.
// 2. Once the candidate reports READY, the old task stops, and then the candidate starts.
// 3. If the candidate finds no node, it may need the old task's resources, such as its host port. The old task then
//    stops as soon as its own node has pulled postgres:18. If that pull fails, the candidate is rejected instead.

import { type Task, TaskState, WaitStage } from "../../../gen/skep/v1/objects.ts";
import { isJob, isServing, readSlot, replacementOf, roleOf, stateOf } from "../../../model/index.ts";
import { lacksNode } from "../../../store/index.ts";
import {
  isTaskDirty,
  isUnreachable,
  isUpdating,
  mayStay,
  needsDirectory,
  type ServiceContext,
} from "../service-context.ts";
import { isSlotStartFirst } from "./order.ts";
import { type RuleDecision, stop, wait } from "./rule-decision.ts";

/** The two tasks of a stop-first replacement. The candidate is *delayed*: its desired state is READY. */
export interface Handover {
  readonly old: Task;
  readonly candidate: Task;
}

/** The task of a stop-first slot that must be replaced, and that runs until its candidate is prepared. */
export function outgoingIn(context: ServiceContext, slot: readonly Task[]): Task | undefined {
  if (context.isDryRun || isJob(context.spec)) return undefined;
  // A dirty task has an older spec than the service. A task may not stay on a drained node, or away from its group.
  const mustBeReplaced = (task: Task): boolean => isTaskDirty(context, task) || !mayStay(context, task);
  const old = slot.find((task) => isServing(task) && !isUnreachable(context, task) && mustBeReplaced(task));
  return old && !isSlotStartFirst(context, slot) ? old : undefined;
}

/** The old task and its delayed candidate. A candidate that has failed is part of it until its next try. */
export function handoverIn(context: ServiceContext, slot: readonly Task[]): Handover | undefined {
  const delayed = slot.filter((task) => task.desiredState === TaskState.READY && roleOf(task) === "replica");
  // A sidecar's task replaces only one that has the same owner task.
  const hasCandidate = (task: Task): boolean =>
    !context.group?.followsOwner || delayed.some(({ ownerTaskId }) => ownerTaskId === task.ownerTaskId);
  if (delayed.length === 0) return undefined;
  const old = outgoingIn(context, slot.filter(hasCandidate));
  if (old === undefined) return undefined;
  // While an update is paused, a drain makes candidates of the old revision. No other candidate may be outdated.
  const hasRightRevision = (task: Task): boolean => !isTaskDirty(context, task) || !mayStay(context, old);
  const candidate = delayed.find((task) => mayStay(context, task) && hasRightRevision(task));
  return candidate && { old, candidate };
}

export function decideHandover(context: ServiceContext, _task: Task, slot: readonly Task[]): RuleDecision {
  const handover = handoverIn(context, slot);
  if (handover === undefined) return wait;
  const waiting = awaitCandidate(context, handover);
  if (waiting) return waiting;
  if (waitsForUpdater(context, handover)) return wait;
  return stop(...readSlot(slot).replicas.filter((task) => task !== handover.candidate));
}

/** Whether the old task of an update could stop now. */
export function isPrepared(context: ServiceContext, handover: Handover): boolean {
  return mayStay(context, handover.old) && awaitCandidate(context, handover) === undefined;
}

/** Whether the candidate follows a candidate that has failed. The update has gone on to other slots meanwhile. */
export function isRetry({ candidate }: Handover): boolean {
  return replacementOf(candidate)?.cause === "restart";
}

/** Only the updater knows how many other slots are down, so it stops the old tasks of an update. */
function waitsForUpdater(context: ServiceContext, handover: Handover): boolean {
  const belongsToUpdate = isUpdating(context.service) || isRetry(handover);
  return belongsToUpdate && mayStay(context, handover.old);
}

/** Undefined: the candidate is as far as it can get while the old task runs. */
function awaitCandidate(context: ServiceContext, handover: Handover): RuleDecision | undefined {
  const { old, candidate } = handover;
  if (isUnreachable(context, candidate)) return wait;
  // The old task stays on its drained node until another node has the files that it reads.
  if (lacksNode(candidate) && context.awaitsCopy(old)) return wait;
  // The candidate finds no free IP address. An update then waits, but a drain stops the old task, which frees one.
  const isUnaddressed = candidate.wait?.stage === WaitStage.ALLOCATOR && !mayStay(context, old);
  const needsOldResources = lacksNode(candidate) || isUnaddressed;
  // The only writer of a bind-mounted directory never stops early, because no other node may have that directory.
  if (needsOldResources && !needsDirectory(context, old)) return awaitPull(context, handover);
  // `preparing`: the deploy's restore point, a backup of the data, is not ready. If it fails, the old task must still
  // run.
  return stateOf(candidate) === TaskState.READY && candidate.startHold !== "preparing" ? undefined : wait;
}

/** For a candidate that needs the capacity of the old task. Undefined: the old task may stop. */
export function awaitPull(context: ServiceContext, { old, candidate }: Handover): RuleDecision | undefined {
  const pull = context.pullState(old, candidate);
  if (pull.kind === "failed")
    return { kind: "wait", step: [{ kind: "reject", taskId: candidate.id, err: pull.error, now: context.now }] };
  return pull.kind === "pulling" ? wait : undefined;
}
