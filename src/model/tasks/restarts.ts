// Decides whether an ended task is restarted, and what its replacement inherits.

import { millis, type WallTime, wallTime } from "../../base/index.ts";
import { type RestartRecord, type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import { RestartCondition } from "../../gen/skep/v1/specs.ts";
import type { EffectiveRestart } from "../services/policy.ts";
import { attemptsMax } from "../validation/limits.ts";
import { hasCrashedEngine } from "./engine-crashes.ts";
import { createdAtMs, stateOf, statusAtMs } from "./task.ts";

/** The maximum restart delay of a task that keeps failing. */
export const backoffMaxMs = 5 * 60_000;
/** The growing delay starts at this value if the policy's delay is shorter. */
const backoffFirstMs = 1_000;
/** The delay is reset once a task has run for this long. */
const backoffResetMs = 5 * 60_000;

/** Whether the policy lets an ended task be restarted. The task's record holds the restarts that count. */
export function mayRestart(policy: EffectiveRestart, task: Task): boolean {
  if (policy.condition === RestartCondition.NONE || hasCrashedEngine(task)) return false;
  if (policy.condition === RestartCondition.ON_FAILURE && stateOf(task) === TaskState.COMPLETE) return false;
  return policy.maxAttempts === 0 || countedStarts(policy, task).length < policy.maxAttempts;
}

/** The record for the replacement of an ended task, within the same revision. */
export function restartRecordAfterExit(policy: EffectiveRestart, task: Task, nowMs: number): RestartRecord {
  const delay = delayMs(policy, task);
  return {
    starts: policy.maxAttempts > 0 ? [...countedStarts(policy, task), wallTime(nowMs)].slice(-attemptsMax) : [],
    // Never 0, because this also distinguishes a restarted task from one that an update made.
    backoffMs: stateOf(task) === TaskState.COMPLETE ? Math.max(1, policy.delayMs) : nextBackoffMs(policy, delay),
    notBefore: delay > 0 ? wallTime(nowMs + delay) : undefined,
    replaces: task.id,
    runningSince: undefined,
  };
}

/**
 * How long the replacement of an ended task is delayed. Only failures make the delay grow, and only without
 * `max_attempts`. With it, the limit must be reached after the policy's own delays, and a longer delay would exceed its
 * window.
 */
function delayMs(policy: EffectiveRestart, task: Task): number {
  if (policy.maxAttempts > 0) return policy.delayMs;
  if (stateOf(task) === TaskState.COMPLETE || ranPastBackoffReset(task)) return policy.delayMs;
  return Math.max(policy.delayMs, task.restart?.backoffMs ?? 0);
}

/** Doubles the last delay, up to the bound. It is never shorter than the policy's own. */
function nextBackoffMs(policy: EffectiveRestart, delay: number): number {
  if (policy.maxAttempts > 0) return Math.max(1, policy.delayMs);
  return Math.max(policy.delayMs, Math.min(backoffMaxMs, Math.max(backoffFirstMs, delay * 2)));
}

/**
 * The task's record with only the policy's own delay, if the service was updated since the delay grew. The user may have
 * repaired the cause, even without a change of the spec. Undefined: the record stays.
 */
export function recordAfterDeploy(
  policy: EffectiveRestart,
  task: Task,
  specVersion: number,
  nowMs: number,
): RestartRecord | undefined {
  const { restart } = task;
  const backoffMs = Math.max(1, policy.delayMs);
  if (restart === undefined || restart.backoffMs <= backoffMs) return undefined;
  // The delay stays if it began under the current spec. A record of format level 3 has no `specVersion`, so the task's
  // own version stands in: its row does not change while it waits.
  if ((restart.specVersion ?? task.meta?.version ?? specVersion) >= specVersion) return undefined;
  const notBeforeMs = Math.min(millis(restart.notBefore), Math.max(nowMs, createdAtMs(task) + policy.delayMs));
  return { ...restart, backoffMs, notBefore: restart.notBefore && wallTime(notBeforeMs) };
}

/**
 * Whether the task ran for so long that earlier failures no longer count. A start far in the future counts too, because
 * the clock was then set back.
 */
export function ranPastBackoffReset(task: Task): boolean {
  const since = task.restart?.runningSince;
  return since !== undefined && Math.abs(statusAtMs(task) - millis(since)) >= backoffResetMs;
}

/** The restarts that count against max_attempts. With a window, only those within it before the task ended. */
function countedStarts(policy: EffectiveRestart, task: Task): readonly WallTime[] {
  const starts = task.restart?.starts ?? [];
  const endedAt = statusAtMs(task);
  if (policy.windowMs === 0 || endedAt === 0) return starts;
  return starts.filter((start) => millis(start) > endedAt - policy.windowMs && millis(start) < endedAt);
}
