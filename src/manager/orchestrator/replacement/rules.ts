// How one task replaces another: the whole story.
//
// 1. A cause arises. The updater picks a slot (`beginUpdate`, `beginCanary`), pace.ts picks one (`beginDeferred`), or
//    a rule claims a task and says "begin".
// 2. The orchestrator makes the new task, the candidate, and stores on it which task it replaces and why.
// 3. At each change in the slot, the first rule that claims a task evaluates it. So a cause can take over from a cause
//    further down: if the old task of an update loses its node, the outage decides from then on.
// 4. The decision ends the replacement. Either the old task stops, or the candidate goes and the old task stays.
//
// order.ts says whether the two tasks may run at once: never if both would write to an only copy. A candidate that must
// not run yet is delayed, and restart/supervise.ts starts it once the old task has stopped.

import { type RestartRecord, type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import {
  asReplacement,
  isGlobal,
  isLive,
  isReady,
  isWanted,
  type ReplacementCause,
  replacementOf,
  roleOf,
  stateOf,
} from "../../../model/index.ts";
import { type Decision, type Step, stopStep, stopStepWithReason, tasksAfter, undeferStep } from "../action.ts";
import { hasSuccessor, newSlotTask } from "../new-task.ts";
import type { Slot } from "../replicated/slots.ts";
import { freshRecord, recordAfterReplacement } from "../restart/policy.ts";
import {
  isLastAttempt,
  isRollingBack,
  isUnreachable,
  mayStay,
  type ServiceContext,
  youngestFirst,
} from "../service-context.ts";
import { slotOf } from "../slot-ref.ts";
import { decideCanary } from "./canary.ts";
import { decideDrain } from "./drain.ts";
import { decideFallback, isGivenUp, revisionFor } from "./fallback.ts";
import { startsFirst } from "./order.ts";
import { decideOutage } from "./outage.ts";
import { decideOverlap, hasCompetitor } from "./overlap.ts";
import { decideHandover, handoverIn, outgoingIn } from "./prepare.ts";
import { decideRebalance, isRebalanced } from "./rebalance.ts";
import type { RuleDecision } from "./rule-decision.ts";

interface Rule {
  readonly cause: ReplacementCause;
  /** Whether the cause concerns this wanted task. */
  readonly claims: (context: ServiceContext, task: Task, slot: readonly Task[]) => boolean;
  /** Decides when the old task stops. */
  readonly decide: (context: ServiceContext, task: Task, slot: readonly Task[]) => RuleDecision;
  /**
   * What follows if the candidate fails. `restart`: the restart policy applies, and an update counts the failure.
   * `rollBack`: the update is rolled back. `giveUp`: the candidate is removed, and the old task stays.
   */
  readonly onFailure: "restart" | "rollBack" | "giveUp";
}

/** The first rule that claims a task wins. */
const rules: readonly Rule[] = [
  // The old task stops when the canary is promoted.
  { cause: "canary", claims: (_, task) => roleOf(task) === "canary", decide: decideCanary, onFailure: "rollBack" },
  // The old task stops when the candidate runs. If its node returns first, the candidate goes.
  { cause: "outage", claims: isUnreachable, decide: decideOutage, onFailure: "restart" },
  // The task of a failed update stops at once, and the slot keeps or gets a task of the last good revision.
  { cause: "fallback", claims: isGivenUp, decide: decideFallback, onFailure: "restart" },
  // The old task stops at once, for the last pass of its volume's copy.
  { cause: "move", claims: isSwitching, decide: () => ({ kind: "replace" }), onFailure: "restart" },
  // The old task gets a candidate, and stops as in an update. The drain's timeout ends that wait.
  { cause: "drain", claims: (context, task) => !mayStay(context, task), decide: decideDrain, onFailure: "restart" },
  // The old task stops when the candidate's container is created. Under start-first, when it has run for `monitor`.
  { cause: "rebalance", claims: isRebalanced, decide: decideRebalance, onFailure: "giveUp" },
  // Stop-first: the old task stops when the candidate's node has the image.
  {
    cause: "update",
    claims: (context, _, slot) => !!handoverIn(context, slot),
    decide: decideHandover,
    onFailure: "restart",
  },
  // Start-first: the old task stops when the candidate runs.
  { cause: "update", claims: hasCompetitor, decide: decideOverlap, onFailure: "restart" },
];

/** What the rules decide about a wanted task. `slot`: all tasks of its slot, with canaries only if it is a canary. */
export function decideReplacement(context: ServiceContext, task: Task, slot: readonly Task[]): Decision {
  const rule = ruleFor(context, task, slot);
  if (rule === undefined) return { step: [] };
  const decision = rule.decide(context, task, slot);
  const { step = [], requeueAfterMs } = decision;
  return { step: [...step, ...carryOut(context, decision, rule.cause, task, slot)], requeueAfterMs };
}

/** Whether the task is a candidate that is never restarted. Only the rule of its old task decides about it. */
export function isOnTrial(context: ServiceContext, task: Task, slot: readonly Task[]): boolean {
  const replacement = replacementOf(task);
  const old = replacement && slot.find((other) => other.id === replacement.of && isLive(other));
  const rule = old && ruleFor(context, old, slot);
  return rule?.onFailure === "giveUp" && rule.cause === replacement?.cause;
}

/** Puts a task of the current spec into a slot that has none. */
export function beginUpdate(context: ServiceContext, slot: Slot): Step {
  if (context.group?.followsOwner && !context.ownerTask) return beginSidecarUpdate(context, slot);
  // An earlier update may have left two tasks. Only one stays, so that the slot never runs three.
  const wanted = slot.replica.filter(isWanted).sort(youngestFirst);
  const runs = wanted.filter((task) => stateOf(task) === TaskState.RUNNING);
  // Prefer a healthy task that may stay on its node, and has no failures behind it.
  const running = runs.find((task) => isReady(task) && mayStay(context, task) && !task.earlierFailures) ?? runs[0];
  const isStartFirst = startsFirst(context, slot.tasks, isRollingBack(context.service));
  // Start-first keeps one old task, even one that is still starting, except in a rollback. Stop-first keeps only a
  // serving task, and only until the new one is prepared.
  const first = running ?? (isRollingBack(context.service) ? undefined : wanted[0]);
  const kept = isStartFirst ? first : running && outgoingIn(context, [running]);
  const stops = slot.replica.filter((task) => task !== kept).flatMap(stopStep);
  const of = (kept ?? slot.replica.at(-1))?.id ?? "";
  const task = newSlotTask(context, slot, tasksAfter(slot.tasks, stops), freshRecord(of));
  return [...stops, ...create(task, of, "update")];
}

/** Updates each pod of the slot by itself. */
function beginSidecarUpdate(context: ServiceContext, slot: Slot): Step {
  return (context.group?.ownerTasks(slot) ?? []).filter(isLive).flatMap((ownerTask) => {
    const isInPod = ({ ownerTaskId }: Task): boolean => ownerTaskId === ownerTask.id;
    const pod = { ...slot, replica: slot.replica.filter(isInPod), tasks: slot.tasks.filter(isInPod) };
    return pod.replica.length > 0 ? beginUpdate({ ...context, ownerTask }, pod) : [];
  });
}

/** Starts a canary beside the slot's task. `context` has the new spec. */
export function beginCanary(context: ServiceContext, slot: Slot): Step {
  const of = slot.replica[0]?.id ?? "";
  return create(newSlotTask(context, slot, [], freshRecord(of)), of, "canary");
}

/** Makes the candidate for a slot whose only wanted task is deferred. */
export function beginDeferred(context: ServiceContext, { replica, tasks }: Slot): Step {
  const others = tasks.filter((task) => roleOf(task) !== "canary");
  return replica.flatMap((task) => [...undeferStep(task), ...begin(context, "outage", task, others)]);
}

/**
 * Stops the task, and makes another even if its restart policy would not, since the task did not end by itself. None
 * follows for a job that runs at most once and may have started, or in a global service until the node is back. After
 * an outage, a sidecar's replacement comes with its owner's.
 */
export function replaceAtOnce(
  context: ServiceContext,
  cause: ReplacementCause,
  old: Task,
  slot: readonly Task[],
  stop = stopStep(old),
): Step {
  return [...stop, ...begin(context, cause, old, tasksAfter(slot, stop))];
}

/** Applies the rule `fallback` to a task that has ended. Its restart policy does not count. */
export function fallBack(context: ServiceContext, task: Task, slot: readonly Task[]): Step {
  return carryOut(context, decideFallback(context, task, slot), "fallback", task, slot);
}

function ruleFor(context: ServiceContext, task: Task, slot: readonly Task[]): Rule | undefined {
  return rules.find(({ claims }) => claims(context, task, slot));
}

function carryOut(
  context: ServiceContext,
  decision: RuleDecision,
  cause: ReplacementCause,
  task: Task,
  slot: readonly Task[],
): Step {
  switch (decision.kind) {
    case "wait":
      return [];
    case "begin":
      return begin(context, cause, task, slot, decision.candidate);
    case "replace":
      return replaceAtOnce(
        context,
        cause,
        task,
        slot,
        stopStepWithReason(decision.reason ?? endReason(context, cause, task), task),
      );
    case "stop":
      return decision.tasks.flatMap(stopStep);
    default:
      return decision satisfies never;
  }
}

const endReasons: Partial<Record<ReplacementCause, string>> = {
  drain: "stopped because its node was drained",
  move: "stopped because its volume moved",
};

/** Explains the end of a task that gets no replacement. */
function endReason(context: ServiceContext, cause: ReplacementCause, task: Task): string | undefined {
  return isLastAttempt(context, task) ? endReasons[cause] : undefined;
}

/** Makes a candidate for the old task, unless the slot has one or its job runs at most once. */
function begin(
  context: ServiceContext,
  cause: ReplacementCause,
  old: Task,
  slot: readonly Task[],
  fields?: Partial<Task>,
): Step {
  // A sidecar's replacement comes with that of its owner.
  if (context.ownerTask && cause === "outage") return [];
  if (isGlobal(context.spec) || isLastAttempt(context, old) || hasSuccessor(context, old, slot)) return [];
  return create(
    { ...newSlotTask(context, slotOf(old), slot, recordFor(context, old, slot)), ...fields },
    old.id,
    cause,
  );
}

function create(task: Task, of: string, cause: ReplacementCause): Step {
  return [{ kind: "create", task: asReplacement(task, { of, cause }) }];
}

/** The restart history of the replacement. It starts afresh if the replacement has another revision. */
function recordFor(context: ServiceContext, old: Task, slot: readonly Task[]): RestartRecord {
  return old.revision === revisionFor(context, slot) ? recordAfterReplacement(old) : freshRecord(old.id);
}

function isSwitching(context: ServiceContext, task: Task): boolean {
  return context.switchingVolume(task) !== undefined;
}
