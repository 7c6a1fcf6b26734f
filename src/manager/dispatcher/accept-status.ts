// Decides whether an agent's report on a task is stored (R-1010). Pure.

import { truncate, type WallTime } from "../../base/index.ts";
import { type Task, TaskState, type TaskStatus } from "../../gen/skep/v1/objects.ts";
import { deepEqual, mayTransition, stateOf } from "../../model/index.ts";

/** Longer texts are cut, because lists show them. */
export const textLengthMax = 4_096;

export type StatusDecision =
  | { readonly kind: "accepted"; readonly status: TaskStatus }
  | { readonly kind: "dropped"; readonly why: "unknown" | "foreign" | "stale" | "same" };

/** `now` is stored as the time at which the leader took the report. An agent may not report on tasks of other nodes. */
export function acceptStatus(
  task: Task | undefined,
  nodeId: string,
  reported: TaskStatus,
  now: WallTime,
): StatusDecision {
  if (task === undefined) return { kind: "dropped", why: "unknown" };
  if (task.nodeId !== nodeId) return { kind: "dropped", why: "foreign" };
  // A task's state only moves forward, so a report of an earlier state is out of date.
  if (!mayTransition("agent", stateOf(task), reported.state)) return { kind: "dropped", why: "stale" };
  // A node that could not store the completion finds the container gone, and calls that a failure.
  if (stateOf(task) === TaskState.COMPLETE && reported.state === TaskState.FAILED)
    return { kind: "dropped", why: "stale" };
  const status = {
    ...reported,
    message: truncate(reported.message, textLengthMax),
    err: truncate(reported.err, textLengthMax),
    appliedAt: now,
  };
  // Nearly all statuses advance the state. A comparison of all fields would then cost more than everything else here.
  const isSame =
    reported.state === task.status?.state && deepEqual({ ...status, appliedAt: task.status.appliedAt }, task.status);
  if (isSame) return { kind: "dropped", why: "same" };
  // News of the ports or of a pull must not make a running task look younger.
  const isOnlyNews =
    reported.state === task.status?.state &&
    deepEqual(withoutNews({ ...status, appliedAt: task.status.appliedAt }), withoutNews(task.status));
  return { kind: "accepted", status: isOnlyNews ? { ...status, appliedAt: task.status?.appliedAt } : status };
}

/** The status without the details that change while a task stays in one state, such as its closed ports. */
function withoutNews(status: TaskStatus): TaskStatus {
  return {
    ...status,
    container: status.container && {
      ...status.container,
      closedPorts: undefined,
      hasImageCheck: undefined,
      localRestarts: undefined,
      oomKills: undefined,
      unnamed: undefined,
      successorPull: undefined,
    },
  };
}
