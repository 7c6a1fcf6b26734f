// Judges the present run of a scheduled job by its tasks.

import { listSome } from "../../../base/index.js";
import { type Task, TaskState } from "../../../gen/skep/v1/objects.js";
import { endedByItself, isWanted, nodeName, type RunResult, stateOf } from "../../../model/index.js";
import { nodeEligibility } from "../global/place.js";
import { bySlot, slotsOf } from "../replicated/slots.js";
import {
  byAge,
  isDraining,
  isFromEarlierIteration,
  isLost,
  isUnreachable,
  type ServiceContext,
} from "../service-context.js";

export type RunProgress =
  | { readonly kind: "working" }
  /** `stalled`: the run only waits for a restart or for a node. It ends with `result` when the next run is due. */
  | { readonly kind: "stalled" | "ended"; readonly result: RunResult };

const working = { kind: "working" } as const;
const namesMax = 3;

export function runProgress(context: ServiceContext, all: Iterable<Task>): RunProgress {
  const tasks = [...all].filter(
    (task) => !isFromEarlierIteration(context, task) && task.desiredState < TaskState.REMOVE,
  );
  const slots = [...bySlot(tasks)].map((slot) => slot.tasks);
  const open = slots.filter((slot) => !slot.some((task) => stateOf(task) === TaskState.COMPLETE)).flat();
  const live = open.filter(isWanted);
  if (live.some((task) => !awaitsRestart(task) && !(task.slot === 0 && isUnreachable(context, task)))) return working;
  const { mode } = context.spec;
  if (mode?.$case !== "replicatedJob") return globalProgress(context, tasks, open);
  const { totalCompletions, maxConcurrent } = mode.value;
  if (live.length === 0 && Math.min(totalCompletions, maxConcurrent) === 0) {
    const message = "the job starts no task, because its replicas or its concurrent tasks are set to 0";
    return { kind: "ended", result: { state: "failed", message } };
  }
  const liveSlots = new Set(live.map(({ slot }) => slot)).size;
  const isOver = (slot: readonly Task[]): boolean => slot.some((task) => endedByItself(stateOf(task)));
  // The orchestrator is about to start further tasks.
  if (slots.filter(isOver).length < totalCompletions && liveSlots < maxConcurrent) return working;
  return { kind: live.length > 0 ? "stalled" : "ended", result: resultOf(context, open) };
}

/** `open`: the tasks of the nodes on which the job has not completed. */
function globalProgress(context: ServiceContext, tasks: readonly Task[], open: readonly Task[]): RunProgress {
  const served = new Set(slotsOf(context, tasks).live.map(({ nodeId }) => nodeId));
  const unserved = [...context.nodes()].filter((node) => !served.has(node.id));
  if (unserved.some((node) => nodeEligibility(context, node) === "wanted")) return working;
  if (open.some(isWanted)) return { kind: "stalled", result: resultOf(context, open) };
  if (tasks.length === 0) return { kind: "stalled", result: { state: "failed", message: "no node could run it" } };
  const result = resultOf(context, open);
  const down = unserved.filter((node) => isLost(node) && !isDraining(node) && context.fits(node)).map(nodeName);
  if (result.state !== "complete" || down.length === 0) return { kind: "ended", result };
  return { kind: "ended", result: { ...result, message: `it did not run on ${listSome(down, namesMax)} (down)` } };
}

function awaitsRestart({ desiredState, restart }: Task): boolean {
  return desiredState === TaskState.READY && restart?.notBefore !== undefined;
}

/** `open`: the tasks of the slots that have not completed. */
function resultOf(context: ServiceContext, open: readonly Task[]): RunResult {
  const last =
    open
      .filter((task) => endedByItself(stateOf(task)))
      .toSorted(byAge)
      .at(-1) ?? open[0];
  if (last === undefined) return { state: "complete", exitCode: 0 };
  const node = context.node(last.nodeId);
  const where = node === undefined ? "" : ` on ${nodeName(node)}`;
  if (!endedByItself(stateOf(last))) return { state: "failed", message: `its task${where} was interrupted` };
  const exitCode = last.status?.container?.exitCode || undefined;
  return { state: "failed", exitCode, message: `${last.status?.err || "its task failed"}${where}` };
}
