// Decides when a task leaves a drained node, or a node that its group has left.
//
// For example, `web.1` is running on h1 when a user drains that node:
//
// 1. The result is "begin", so the orchestrator creates its replacement, the *candidate*, for another node.
// 2. The old task stops once the candidate is running or, under stop-first, has its container (prepare.ts).
// 3. If that has not happened by the node's drain timeout, 10 minutes by default, the old task stops anyway.
//
// A task that is not running stops at once, and so does a global service's task. The only writer of a bind-mounted
// directory has no timeout, because it needs another node with that directory.

import { formatSeconds, millis } from "../../../base/index.ts";
import { type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import { createdAtMs, hasFailed, isLive, isWanted, replicasOf, stateOf } from "../../../model/index.ts";
import { isDraining, isLost, isYounger, needsDirectory, remainingMs, type ServiceContext } from "../service-context.ts";
import { isGivenUp } from "./fallback.ts";
import { startsFirst } from "./order.ts";
import type { RuleDecision } from "./rule-decision.ts";

/** How long a drain waits for replacements to run, if the node sets no other time. */
const drainTimeoutDefaultMs = 10 * 60_000;

/**
 * `slot`: all tasks of the task's slot. The task's node is being drained. "begin" creates a candidate while the task
 * keeps running. "replace" stops the task now, and creates a replacement unless the slot has one.
 */
export function decideDrain(context: ServiceContext, task: Task, slot: readonly Task[]): RuleDecision {
  // The only writer of a bind-mounted directory keeps running until another node has a container for its replacement.
  if (needsDirectory(context, task)) {
    const isPrepared = slot.some((other) => other.id !== task.id && isLive(other) && stateOf(other) >= TaskState.READY);
    return isPrepared ? { kind: "replace" } : { kind: "begin", candidate: { desiredState: TaskState.READY } };
  }
  if (!isReplacedFirst(context, task, slot) || slot.some((other) => isRunningReplacement(context, task, other)))
    return { kind: "replace" };
  const node = context.node(task.nodeId);
  const younger = slot.filter((other) => other.id !== task.id && isYounger(other, task));
  const sinceMs = isDraining(node) ? millis(node?.drainingSince) : 0;
  // A candidate that was dismissed because the order changed to stop-first has not failed, so it is no real try.
  const wasRealTry = (other: Task): boolean => hasFailed(other) || startsFirst(context, slot);
  const isFromThisDrain = (other: Task): boolean => isDraining(node) && createdAtMs(other) >= sinceMs;
  // Nor does a candidate count that has the spec of a failed update (`isGivenUp`): the last good spec gets its own try.
  const isEndedTry = (other: Task): boolean =>
    isFromThisDrain(other) && !isGivenUp(context, other, slot) && wasRealTry(other);
  // The candidates that are under way, or were tried during this drain. A new one begins only if there are none.
  const tried = younger.filter((other) => isWanted(other) || isEndedTry(other));
  const timeout = node?.spec?.drainTimeout;
  const timeoutMs = timeout === undefined ? drainTimeoutDefaultMs : millis(timeout);
  if (tried.length === 0) return { kind: "begin", requeueAfterMs: timeoutMs };
  const fromMs = sinceMs > 0 ? sinceMs : Math.min(...tried.map(createdAtMs));
  const requeueAfterMs = remainingMs(fromMs + timeoutMs, context.nowMs, timeoutMs);
  if (requeueAfterMs > 0) return { kind: "wait", requeueAfterMs };
  // The timeout is over, but the task stays until another node has the files that it reads.
  if (context.awaitsCopy(task)) return { kind: "wait" };
  const name = node?.description?.hostname || task.nodeId;
  const cause = isDraining(node) ? `node ${name} is drained` : `its group has left node ${name}`;
  return {
    kind: "replace",
    reason: `${cause}, and no replacement was running within ${formatSeconds(timeoutMs / 1_000)}`,
  };
}

/**
 * Only a running task is worth keeping for a while, and only a numbered slot can get a task on another node. The order set
 * for rollbacks does not count here.
 */
function isReplacedFirst(context: ServiceContext, task: Task, slot: readonly Task[]): boolean {
  const runs = stateOf(task) === TaskState.RUNNING && task.desiredState === TaskState.RUNNING;
  if (!runs || replicasOf(context.spec) === undefined) return false;
  // In a plan's dry run no node prepares a candidate, so a stop-first task stops at once.
  return !context.isDryRun || startsFirst(context, slot);
}

/**
 * Whether the other task already runs in the same slot, as the replacement or as one that an update has yet to replace.
 * A third task would be too many.
 */
function isRunningReplacement(context: ServiceContext, task: Task, other: Task): boolean {
  const runs = isWanted(other) && stateOf(other) === TaskState.RUNNING;
  return other.id !== task.id && runs && !isLost(context.node(other.nodeId));
}
