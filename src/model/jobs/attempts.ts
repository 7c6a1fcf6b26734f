// The attempts of a job. An attempt is a task that may have started its program. Under the restart condition `none`,
// each slot has at most one attempt in a run.

import { type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import { RestartCondition, type ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { isJob } from "../services/policy.ts";
import { endedByItself, isTerminal, stateOf } from "../tasks/task.ts";

/** The error of such a job's task after its engine or its machine restarted. */
export const interruptedError = "task: interrupted by a restart of its engine or host";

/** What a plan says about any update of a job. */
export const jobRestartWarning = "The job starts again. Completions from earlier runs do not count.";

export function runsAtMostOnce(spec: ServiceSpec): boolean {
  return isJob(spec) && spec.task?.restart?.condition === RestartCondition.NONE;
}

/** Whether the task may have started. After its assignment, only the node's report proves that it did not. */
export function isAttempt(task: Task): boolean {
  const state = stateOf(task);
  if (state === TaskState.SHUTDOWN) return Boolean(task.status?.container?.containerId);
  // A task whose desired state is READY has been told not to start yet.
  return isTerminal(state) || (state >= TaskState.ASSIGNED && task.desiredState !== TaskState.READY);
}

/** Whether the task is its slot's only attempt, so that no task may follow it. `spec` is the task's own. */
export function isOnlyAttempt(task: Task, spec: ServiceSpec): boolean {
  return runsAtMostOnce(spec) && isAttempt(task);
}

/** Whether the slot's only attempt was stopped, or its node was given up. The slot then counts as failed. */
export function wasCutShort(task: Task, spec: ServiceSpec): boolean {
  const state = stateOf(task);
  return isTerminal(state) && !endedByItself(state) && isOnlyAttempt(task, spec);
}

/** The number of attempts of a slot in one run, including those whose rows were deleted. */
export function countAttempts(tasks: readonly Task[]): number {
  const counted = tasks.reduce(
    (most, task) => Math.max(most, (task.earlierAttempts ?? 0) + Number(isAttempt(task))),
    0,
  );
  return Math.max(counted, tasks.filter(isAttempt).length);
}
