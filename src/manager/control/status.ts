// Counts a service's running, wanted and completed tasks: Docker's ServiceStatus.

import { NodeState, type Service, type Task, TaskState } from "../../gen/skep/v1/objects.js";
import { isDirty, isJob, isStaged, isTerminal, roleOf, stateOf } from "../../model/index.js";
import { revisionId, specOf, type View } from "../../store/index.js";

export interface ServiceCounts {
  readonly running: number;
  readonly desired: number;
  /** For jobs only. */
  readonly completed: number;
}

/** Of a job, only the tasks of its current execution count. */
export function countTasks(view: View, service: Service): ServiceCounts {
  const spec = specOf(view, service);
  const iteration = isJob(spec) ? (service.jobStatus?.iteration ?? 0) : undefined;
  const counters = { running: 0, toRun: 0, toComplete: 0, completed: 0 };
  for (const task of view.table("task").by("service", service.id)) {
    if (iteration === undefined || task.jobIteration === iteration)
      countTask(counters, task, isTaskRunning(view, task));
    if (isStaged(service) && task.desiredState === TaskState.READY && !isTerminal(stateOf(task))) {
      counters.toRun += 1;
      counters.toComplete += 1;
    }
  }
  const { running, completed } = counters;
  switch (spec.mode?.$case) {
    case "replicatedJob":
      return { running, desired: spec.mode.value.maxConcurrent, completed };
    case "globalJob":
      return { running, desired: counters.toComplete, completed };
    case "replicated":
      return { running, desired: spec.mode.value.replicas, completed: 0 };
    case "global":
    case undefined:
      return { running, desired: counters.toRun, completed: 0 };
    default:
      return spec.mode satisfies never;
  }
}

/** Whether the task runs, as far as anybody knows: a task on a node that is down does not count. */
export function isTaskRunning(view: View, task: Task): boolean {
  return stateOf(task) === TaskState.RUNNING && view.table("node").get(task.nodeId)?.status?.state !== NodeState.DOWN;
}

/** `toComplete`: tasks that are to complete and have not done so yet. */
interface TaskCounters {
  running: number;
  toRun: number;
  toComplete: number;
  completed: number;
}

function countTask(counters: TaskCounters, task: Task, doesRun: boolean): void {
  const state = stateOf(task);
  // As in Docker, a global service wants no task on a node that is down.
  if (roleOf(task) === "stranded") return;
  if (doesRun) counters.running += 1;
  if (state === TaskState.COMPLETE) counters.completed += 1;
  else if (task.desiredState === TaskState.COMPLETE) counters.toComplete += 1;
  if (task.desiredState === TaskState.RUNNING && roleOf(task) !== "canary") counters.toRun += 1;
}

/** Whether the task matches the current spec of its service. */
export function isUpToDate(view: View, task: Task): boolean {
  const service = view.table("service").get(task.serviceId);
  const taskSpec = view.table("revision").get(revisionId(task.serviceId, task.revision))?.spec;
  if (service === undefined || taskSpec === undefined) return false;
  const node = view.table("node").get(task.nodeId);
  const network = (id: string) => view.table("network").get(id);
  return !isDirty({ task, taskSpec, revision: service.revision, current: specOf(view, service), node, network });
}
