// Lists the attempts of a job's runs, from the tasks that the history keeps.

import { type JobAttempt, type RunAttempts, timeText } from "../../../docker/index.ts";
import { NodeState, type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import {
  countAttempts,
  createdAtMs,
  hasFailed,
  isAttempt,
  isOnNode,
  nodeName,
  shownSlot,
  stateOf,
} from "../../../model/index.ts";
import type { LeaderCall } from "../../call.ts";

type View = LeaderCall["control"]["view"];

/** @limit Services: attempts that a job's history lists for one run */
const listedMax = 100;

/** By the number of the run. */
export function attemptsByRun(view: View, serviceId: string): ReadonlyMap<number | undefined, RunAttempts> {
  const runs = Map.groupBy(view.table("task").by("service", serviceId), ({ jobIteration = 0 }) => jobIteration);
  return new Map([...runs].map(([number, tasks]) => [number, runAttempts(view, tasks)]));
}

function runAttempts(view: View, tasks: readonly Task[]): RunAttempts {
  const byAge = tasks.toSorted(
    (a, b) => a.slot - b.slot || (a.earlierAttempts ?? 0) - (b.earlierAttempts ?? 0) || createdAtMs(a) - createdAtMs(b),
  );
  // A global job has no slots, so its tasks are grouped by node. `count` includes attempts whose tasks were deleted.
  // The slots with the most attempts come first, because the list is cut.
  const slots = [...Map.groupBy(byAge, ({ slot, nodeId }) => slot || nodeId).values()]
    .map((slot) => ({ count: countAttempts(slot), kept: slot.filter(isAttempt) }))
    .sort((a, b) => b.count - a.count);
  const numbered = slots.flatMap(({ kept }) =>
    kept.map((task, at) => ({ task, number: Math.max(at, task.earlierAttempts ?? 0) + 1 })),
  );
  return {
    AttemptCount: slots.reduce((sum, { count }) => sum + count, 0),
    Attempts: numbered.slice(0, listedMax).map(({ task, number }) => encodeAttempt(view, task, number)),
  };
}

function encodeAttempt(view: View, task: Task, number: number): JobAttempt {
  const node = view.table("node").get(task.nodeId);
  const State = stateOfAttempt(task, node === undefined || node.status?.state === NodeState.DOWN);
  const exitCode = task.status?.container?.exitCode;
  const message = task.status?.err || task.stopReason;
  return {
    TaskID: task.id,
    ...(task.slot > 0 && { Slot: shownSlot(task) }),
    Number: number,
    Node: node ? nodeName(node) : task.nodeId,
    State,
    CreatedAt: timeText(task.meta?.createdAt),
    ...((exitCode || State === "complete") && { ExitCode: exitCode ?? 0 }),
    ...(message && { Message: message }),
  };
}

function stateOfAttempt(task: Task, isNodeDown: boolean): JobAttempt["State"] {
  if (isOnNode(task)) return isNodeDown ? "lost" : "running";
  if (hasFailed(task)) return "failed";
  if (stateOf(task) === TaskState.ORPHANED) return "lost";
  return stateOf(task) === TaskState.COMPLETE ? "complete" : "stopped";
}
