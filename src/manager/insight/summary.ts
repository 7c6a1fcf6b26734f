// Counts the tasks of the whole swarm, and the reasons why some do not run yet, for `skep system status`.

import { millis } from "../../base/index.ts";
import { countFailing, type TasksSummary } from "../../docker/index.ts";
import { type Node, type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import { isActive, shownState } from "../../model/index.ts";
import { mapInSteps, type View } from "../../store/index.ts";
import { type Failures } from "./explain/failures.ts";
import { timeText } from "./names.ts";
import { ServiceFacts } from "./problems/service-facts.ts";

interface WaitCounter {
  count: number;
  oldestMs: number;
}

/** Passes over the rows once, so it is cheap with many tasks. A task that its engine has interrupted is pending. */
export function summarizeTasks(
  tasks: Iterable<Task>,
  failed: readonly Failures[],
  nodes: readonly Node[] = [],
): TasksSummary {
  const interruptedMs = new Map(
    nodes.flatMap(({ id, status }) => (status?.hasInterruptedTasks ? [[id, millis(status.since)] as const] : [])),
  );
  const waiting = new Map<string, WaitCounter>();
  const failing: WaitCounter = { count: 0, oldestMs: Number.POSITIVE_INFINITY };
  for (const { failures, leftOut } of failed) {
    failing.count += countFailing(failures, leftOut);
    for (const { At, Recovered } of failures)
      if (!Recovered) failing.oldestMs = Math.min(failing.oldestMs, Date.parse(At));
  }
  let running = 0;
  let pending = 0;
  for (const task of tasks) {
    const state = shownState(task);
    if (!isActive(task) || state > TaskState.RUNNING) continue;
    if (state === TaskState.RUNNING && !interruptedMs.has(task.nodeId)) {
      running += 1;
      continue;
    }
    pending += 1;
    const stage = stageOf(task, state);
    const counter = waiting.getOrInsertComputed(stage, () => ({ count: 0, oldestMs: Number.POSITIVE_INFINITY }));
    count(counter, interruptedMs.get(task.nodeId) ?? sinceMs(task));
  }
  return {
    Running: running,
    Pending: pending,
    Failing: failing.count,
    ...(Number.isFinite(failing.oldestMs) && { FailingSince: timeText(failing.oldestMs) }),
    Waiting: [...waiting]
      .map(([Stage, counter]) => ({ Stage, Count: counter.count, OldestSince: timeText(counter.oldestMs) }))
      .sort((a, b) => b.Count - a.Count),
  };
}

/** The failures of each service, as the list of problems sees them. */
export function failuresIn(view: View, nowMs: number): Generator<void, readonly Failures[]> {
  return mapInSteps(view.table("service").all(), (service) => {
    const { failures, failuresLeftOut } = new ServiceFacts(service, { view, nowMs, managers: new Map() });
    return { failures, leftOut: failuresLeftOut };
  });
}

function stageOf(task: Task, state: TaskState): string {
  if (state === TaskState.NEW) return "allocator";
  if (state < TaskState.ASSIGNED) return "scheduler";
  return state === TaskState.READY && task.desiredState < TaskState.RUNNING ? "restart" : "node";
}

function sinceMs(task: Task): number {
  return millis(task.wait?.since ?? task.status?.appliedAt ?? task.status?.timestamp ?? task.meta?.createdAt);
}

function count(counter: WaitCounter, atMs: number): void {
  counter.count += 1;
  counter.oldestMs = Math.min(counter.oldestMs, atMs);
}
