// Builds the restart counters of a task that replaces another without counting as a restart, as in a drain or an update
//

import { wallTime } from "../../../base/index.ts";
import { type RestartRecord, type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import type { EffectiveRestart } from "../../../model/index.ts";

/** The record for the replacement of a task that did not end: its counts continue. */
export function recordAfterReplacement(task: Task): RestartRecord {
  return {
    starts: task.restart?.starts ?? [],
    backoffMs: task.restart?.backoffMs ?? 0,
    // A task with the desired state READY has not started yet, so its restart delay passes to the replacement.
    notBefore: task.desiredState === TaskState.READY ? task.restart?.notBefore : undefined,
    replaces: task.id,
    runningSince: undefined,
  };
}

/** The record when an ended task is replaced by one of a newer revision: its counts are dropped. */
export function recordOfNewRevision(policy: EffectiveRestart, task: Task, nowMs: number): RestartRecord {
  return { ...freshRecord(task.id), notBefore: policy.delayMs > 0 ? wallTime(nowMs + policy.delayMs) : undefined };
}

/** A record that only names the replaced task. */
export function freshRecord(replaces: string): RestartRecord {
  return { starts: [], backoffMs: 0, notBefore: undefined, replaces, runningSince: undefined };
}
