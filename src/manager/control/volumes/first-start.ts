// Tells whether a service's first task has yet to run for a few seconds. Only then can a scan show whether it writes a
// directory, so a change that depends on this waits.

import { millis } from "../../../base/index.ts";
import { type Service, type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import { fitsNoNode, isLive, isTerminal, stateOf, statusAtMs } from "../../../model/index.ts";
import type { View } from "../../../store/index.ts";

/** A database has written its lock file by then. */
const firstWriteMs = 5_000;

/** Whether no task of the service had run for a moment by `atMs`, but one is expected to. */
export function awaitsFirstStart(view: View, { id, meta }: Service, atMs: number): boolean {
  const tasks = [...view.table("task").by("service", id)];
  // The orchestrator may not have created them yet.
  if (tasks.length === 0) return Math.abs(atMs - millis(meta?.createdAt)) < firstWriteMs;
  const isSettled = (task: Task): boolean =>
    isTerminal(stateOf(task)) ||
    (stateOf(task) === TaskState.RUNNING && Math.abs(atMs - statusAtMs(task)) >= firstWriteMs);
  return !tasks.some(isSettled) && tasks.some((task) => isLive(task) && !fitsNoNode(task.wait?.reason));
}
