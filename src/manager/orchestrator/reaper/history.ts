// Decides which old tasks of a slot are deleted.

import { sortableMs } from "../../../base/index.ts";
import { type Cluster, type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import type { JobSchedule } from "../../../gen/skep/v1/schedule.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  defaultHistoryLimit,
  effectiveRestartPolicy,
  endedByItself,
  isAttempt,
  isTerminal,
  isWanted,
  neverRuns,
  roleOf,
  stateOf,
  statusAtMs,
} from "../../../model/index.ts";
import { byAge, isYounger } from "../service-context.ts";

/**
 * The maximum number of tasks that a slot keeps, whatever the limits say.
 * @limit Services: task history of a slot
 */
const slotTasksMax = 1_000;

/**
 * The number of tasks a slot keeps, the live one included. `max_attempts` keeps enough tasks to show all attempts. A
 * negative history limit keeps as many as possible. In a swarm with too many tasks, no slot keeps more than the
 * default.
 */
export function historyLimit(cluster: Cluster | undefined, spec: ServiceSpec, isFull = false): number {
  const { maxAttempts } = effectiveRestartPolicy(spec.task?.restart);
  const asked =
    maxAttempts > 0
      ? maxAttempts + 1
      : (cluster?.spec?.orchestration?.taskHistoryRetentionLimit ?? defaultHistoryLimit);
  return Math.min(asked < 0 ? slotTasksMax : asked, isFull ? defaultHistoryLimit : slotTasksMax);
}

/** The oldest tasks beyond `limit` that have ended or never ran. The slot's outcome is never among them. */
export function excessHistory(
  tasks: readonly Task[],
  limit: number,
  nowMs = Number.POSITIVE_INFINITY,
): readonly Task[] {
  if (limit < 0 || tasks.length <= limit) return [];
  const kept = finalTaskOf(tasks.filter((task) => roleOf(task) !== "canary"));
  const over = tasks.filter((task) => isHistory(task) && task !== kept);
  const endedMs = (task: Task): number => sortableMs(statusAtMs(task), nowMs);
  return over.sort((a, b) => endedMs(a) - endedMs(b) || byAge(a, b)).slice(0, tasks.length - limit);
}

/**
 * The tasks of a scheduled job that may be deleted. A scheduled job keeps the tasks of the runs in its history, because
 * they hold the logs. `limit` counts for each run.
 */
export function excessRunHistory(
  tasks: readonly Task[],
  { runs }: JobSchedule,
  limit: number,
  nowMs: number,
): readonly Task[] {
  const kept = new Set(runs.map(({ number }) => number));
  const perRun = Math.max(1, Math.min(limit, Math.floor(slotTasksMax / kept.size)));
  return [...Map.groupBy(tasks, ({ jobIteration }) => jobIteration)].flatMap(([number, ofRun]) =>
    kept.has(number) ? excessHistory(ofRun, perRun, nowMs) : ofRun.filter(isHistory),
  );
}

/** Whether the task has ended or never ran: only such tasks are deleted as history. */
export function isHistory(task: Task): boolean {
  return isTerminal(stateOf(task)) || neverRuns(task);
}

/**
 * The task that shows that a slot without live tasks is done: a job's completion, or a replica that finished for good.
 */
function finalTaskOf(tasks: readonly Task[]): Task | undefined {
  if (tasks.some((task) => isWanted(task) && !isTerminal(stateOf(task)))) return undefined;
  // A replica's task counts if it ended without being told to stop. A job's task counts if it may have started at all,
  // because a job that runs at most once must not be run again after that task was stopped.
  const outcomes = tasks.filter((task) =>
    task.jobIteration === undefined ? endedByItself(stateOf(task)) : isAttempt(task),
  );
  return outcomes.reduce<Task | undefined>((best, task) => (best && outranks(best, task) ? best : task), undefined);
}

/**
 * The younger task is the outcome. Within one run of a job, a completed task beats a failed one, and that beats one that
 * was stopped. For example, a task completes on a node that is cut off, and its replacement is then stopped.
 */
function outranks(a: Task, b: Task): boolean {
  const rank = (task: Task): number =>
    Number(stateOf(task) === TaskState.COMPLETE) + Number(endedByItself(stateOf(task)));
  const isSameRun = a.jobIteration !== undefined && a.jobIteration === b.jobIteration;
  return isSameRun && rank(a) !== rank(b) ? rank(a) > rank(b) : isYounger(a, b);
}
