// Decides whether an agent's report on a task is stored (R-1010). Pure.

import { truncate, type WallTime } from "../../base/index.js";
import { type Task, type TaskStatus } from "../../gen/skep/v1/objects.js";
import { deepEqual, mayMove, stateOf } from "../../model/index.js";

/** Longer texts are cut, because lists show them. */
export const textLengthMax = 4_096;

export type Answer =
  | { readonly kind: "accepted"; readonly status: TaskStatus }
  | { readonly kind: "dropped"; readonly why: "unknown" | "foreign" | "stale" | "same" };

/** `now` is stored as the time at which the leader took the report. An agent may not report on tasks of other nodes. */
export function acceptStatus(task: Task | undefined, nodeId: string, said: TaskStatus, now: WallTime): Answer {
  if (task === undefined) return { kind: "dropped", why: "unknown" };
  if (task.nodeId !== nodeId) return { kind: "dropped", why: "foreign" };
  if (!mayMove("agent", stateOf(task), said.state)) return { kind: "dropped", why: "stale" };
  const status = {
    ...said,
    message: truncate(said.message, textLengthMax),
    err: truncate(said.err, textLengthMax),
    appliedAt: now,
  };
  // Nearly all statuses advance the state. A comparison of all fields would then cost more than everything else here.
  const isSame =
    said.state === task.status?.state && deepEqual({ ...status, appliedAt: task.status.appliedAt }, task.status);
  if (isSame) return { kind: "dropped", why: "same" };
  return { kind: "accepted", status };
}
