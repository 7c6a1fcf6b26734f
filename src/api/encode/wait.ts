// Why a task waits. Up to PENDING the allocator and the scheduler store it; from ASSIGNED on it follows from the task
// and its node.

import { wallTime } from "../../base/index.ts";
import { type TaskWait as TaskWaitJson, timeText } from "../../docker/index.ts";
import { type Network, type Node, type Service, type Task, TaskState, WaitStage } from "../../gen/skep/v1/objects.ts";
import { isWanted, type Predecessor, stateOf, type WaitReason, waitReasonOf } from "../../model/index.ts";

const stageNames: Readonly<Record<number, string>> = {
  [WaitStage.ALLOCATOR]: "allocator",
  [WaitStage.SCHEDULER]: "scheduler",
};

/**
 * Undefined for a task that runs, has ended, or should not run. `predecessor`: the task that it replaces. `full`: a
 * network that has no free address for the task's node.
 */
export function encodeTaskWait(
  task: Task,
  node: Node | undefined,
  predecessor: () => Predecessor | undefined,
  full: () => Network | undefined,
  service: Service | undefined,
): TaskWaitJson | undefined {
  const state = stateOf(task);
  if (state >= TaskState.RUNNING || !isWanted(task)) return undefined;
  if (state >= TaskState.ASSIGNED)
    return placedTaskWait(task, waitReasonOf(task, node, predecessor(), full(), service));
  const stage = task.wait && stageNames[task.wait.stage];
  return stage === undefined
    ? undefined
    : { Stage: stage, Reason: task.wait?.reason ?? "", Since: timeText(task.wait?.since) };
}

function placedTaskWait(task: Task, { stage, reason, untilMs }: WaitReason): TaskWaitJson {
  return {
    Stage: stage,
    Reason: reason,
    Since: timeText(task.status?.appliedAt ?? task.status?.timestamp),
    ...(untilMs === undefined ? {} : { Until: timeText(wallTime(untilMs)) }),
  };
}
