// Tells from its tasks whether the current run of a cron job is still working, is stalled, or has ended. Pure.
//
// For example, a nightly job has one task:
//
// 1. While the task is running, the run is `working`.
// 2. The task fails, and waits for its restart delay. The run is `stalled`, so it does not block the next run.
// 3. The new task exits with 0, and the run has `ended` with the state `complete`.
//
// With the restart condition `none`, a task on an unreachable node makes the run `lost`. `lateResult` corrects that if
// the node returns and reports the real outcome.

import { listSome, millis } from "../../../../base/index.ts";
import { type Task, TaskState } from "../../../../gen/skep/v1/objects.ts";
import { type JobRun } from "../../../../gen/skep/v1/schedule.ts";
import {
  endedByItself,
  isAttempt,
  isOnNode,
  isTerminal,
  isWanted,
  nodeName,
  type RunResult,
  roleOf,
  runIn,
  stateOf,
  statusAtMs,
} from "../../../../model/index.ts";
import { nodeEligibility } from "../../global/place.ts";
import { bySlot, slotsOf } from "../../replicated/slots.ts";
import {
  byAge,
  isDraining,
  isFromEarlierIteration,
  isLastAttempt,
  isLost,
  isStopping,
  isUnreachable,
  type ServiceContext,
} from "../../service-context.ts";

export type RunProgress =
  | { readonly kind: "working" }
  /** `stalled`: the run only waits for a restart, a node or capacity. It ends with `result` when the next is due. */
  | { readonly kind: "stalled" | "ended"; readonly result: RunResult };

const working = { kind: "working" } as const;
const namesMax = 3;
/** A task that has just ended frees capacity, so a task that waits for capacity may start in a moment. */
const placingMs = 5_000;

export function runProgress(context: ServiceContext, all: Iterable<Task>): RunProgress {
  const tasks = [...all].filter(
    (task) => !isFromEarlierIteration(context, task) && task.desiredState < TaskState.REMOVE,
  );
  const slots = [...bySlot(tasks)].map((slot) => slot.tasks);
  const open = openTasksOf(slots);
  const live = open.filter(isWanted);
  const hasJustEnded = (task: Task): boolean =>
    isTerminal(stateOf(task)) && Math.abs(context.nowMs - statusAtMs(task)) < placingMs;
  const mayFindCapacity = tasks.some(hasJustEnded);
  const isWorking = (task: Task): boolean => {
    if (awaitsRestart(task)) return false;
    // Its node may be unreachable, but then the orchestrator has yet to replace the task, or to mark it as lost.
    const isUnmarkedReplica = task.slot > 0 && isOnNode(task) && roleOf(task) === "replica";
    if (isUnmarkedReplica) return true;
    if (isOnNode(task) && isUnreachable(context, task)) return false;
    return !awaitsPlace(task) || mayFindCapacity;
  };
  if (live.some(isWorking)) return working;
  // A task that may not be retried is being stopped. Only its node can tell whether it had started, so the run waits.
  if (open.some((task) => isStopping(context, task) && isLastAttempt(context, task))) return working;
  const { mode } = context.spec;
  if (mode?.$case !== "replicatedJob") return globalProgress(context, tasks, open);
  const { totalCompletions, maxConcurrent } = mode.value;
  if (live.length === 0 && Math.min(totalCompletions, maxConcurrent) === 0) {
    const message = "the job starts no task, because its replicas or its concurrent tasks are set to 0";
    return { kind: "ended", result: { state: "failed", message } };
  }
  const liveSlots = new Set(live.map(({ slot }) => slot)).size;
  const isBegun = (slot: readonly Task[]): boolean =>
    slot.some((task) => isWanted(task) || endedByItself(stateOf(task)) || isLastAttempt(context, task));
  // The orchestrator is about to start further tasks.
  if (slots.filter(isBegun).length < totalCompletions && liveSlots < maxConcurrent) return working;
  return { kind: live.length > 0 ? "stalled" : "ended", result: resultOf(context, open) };
}

/** Why the present run counts as lost; empty: it does not. */
export function lossText(context: ServiceContext, all: Iterable<Task>): string {
  const lost = [...all].filter((task) => !isFromEarlierIteration(context, task) && isLostTask(context, task));
  return lost.length === 0 ? "" : (lostResult(context, lost).message ?? "");
}

/** The true end of a run that ended as lost; undefined: a node has not reported yet. */
export function lateResult(
  context: ServiceContext,
  run: JobRun,
  all: Iterable<Task>,
): (RunResult & { readonly endedMs: number }) | undefined {
  const tasks = [...all].filter((task) => task.jobIteration === run.number && isAttempt(task));
  if (tasks.some((task) => isOnNode(task) || stateOf(task) === TaskState.ORPHANED)) return undefined;
  // The tasks of a global job go with their node, and then nobody will report.
  const lost = tasks.find((task) => task.outage !== undefined);
  if (lost === undefined) return undefined;
  const slots = [...bySlot(tasks)].map((slot) => slot.tasks);
  const reportedMs = tasks.reduce((most, task) => Math.max(most, millis(task.status?.timestamp)), 0);
  const endedMs = Math.max(millis(run.startedAt), Math.min(reportedMs, context.nowMs));
  const result = resultOf(context, openTasksOf(slots));
  const { mode } = context.specOfTask(lost);
  const total = mode?.$case === "replicatedJob" ? mode.value.totalCompletions : 0;
  if (result.state !== "complete" || slots.length >= total) return { ...result, endedMs };
  return { state: "failed", message: `only ${slots.length} of ${total} tasks ran`, endedMs };
}

/** The tasks of the slots that have not completed. */
function openTasksOf(slots: readonly (readonly Task[])[]): readonly Task[] {
  return slots.filter((slot) => !slot.some((task) => stateOf(task) === TaskState.COMPLETE)).flat();
}

/** Whether the task is its slot's only attempt, and nobody knows whether it runs or how it ended. */
function isLostTask(context: ServiceContext, task: Task): boolean {
  const isCutOff = isOnNode(task) && isUnreachable(context, task);
  const isUnknown = isCutOff || stateOf(task) === TaskState.ORPHANED;
  return isUnknown && isLastAttempt(context, task);
}

function lostResult(context: ServiceContext, lost: readonly Task[]): RunResult {
  const nodes = [...new Set(lost.map(({ nodeId }) => context.node(nodeId)))];
  const names = nodes.map((node) => (node ? nodeName(node) : "a removed node")).sort();
  return {
    state: "lost",
    message: `no status from ${listSome(names, namesMax)}, and restart condition none does not allow a retry`,
  };
}

/** Whether the task waits for a node or an address. */
function awaitsPlace(task: Task): boolean {
  return stateOf(task) < TaskState.ASSIGNED && task.wait !== undefined;
}

/** `open`: the tasks of the nodes on which the job has not completed. */
function globalProgress(context: ServiceContext, tasks: readonly Task[], open: readonly Task[]): RunProgress {
  const served = new Set(slotsOf(context, tasks).live.map(({ nodeId }) => nodeId));
  const unserved = [...context.nodes()].filter((node) => !served.has(node.id));
  if (unserved.some((node) => nodeEligibility(context, node) === "wanted")) return working;
  if (open.some(isWanted)) return { kind: "stalled", result: resultOf(context, open) };
  // The tasks of a removed node are deleted, so only the run remembers that it was lost.
  const loss = runIn(context.service, "running")?.message;
  if (loss && !tasks.some((task) => task.outage !== undefined || isLostTask(context, task)))
    return { kind: "ended", result: { state: "lost", message: loss } };
  if (tasks.length === 0) return { kind: "stalled", result: { state: "failed", message: "no node could run it" } };
  const result = resultOf(context, open);
  // A complete run names the eligible nodes that it left out because they were down.
  const down = unserved.filter((node) => isLost(node) && !isDraining(node) && context.fits(node)).map(nodeName);
  if (result.state !== "complete" || down.length === 0) return { kind: "ended", result };
  return { kind: "ended", result: { ...result, message: `it did not run on ${listSome(down, namesMax)} (down)` } };
}

function awaitsRestart({ desiredState, restart }: Task): boolean {
  return desiredState === TaskState.READY && restart?.notBefore !== undefined;
}

/** `open`: the tasks of the slots that have not completed. */
function resultOf(context: ServiceContext, open: readonly Task[]): RunResult {
  const lost = open.filter((task) => isLostTask(context, task));
  if (lost.length > 0) return lostResult(context, lost);
  const ended = open.filter((task) => endedByItself(stateOf(task))).toSorted(byAge);
  const last = ended.at(-1) ?? open.find(isAttempt) ?? open[0];
  if (last === undefined) return { state: "complete", exitCode: 0 };
  const node = context.node(last.nodeId);
  const where = node === undefined ? "" : ` on ${nodeName(node)}`;
  if (awaitsPlace(last)) return { state: "failed", message: last.wait?.reason || "its task found no node" };
  if (!endedByItself(stateOf(last))) {
    const what = last.stopReason ?? "interrupted";
    return { state: "failed", message: `its task${where} was ${what}` };
  }
  const exitCode = last.status?.container?.exitCode || undefined;
  return { state: "failed", exitCode, message: `${last.status?.err || "its task failed"}${where}` };
}
