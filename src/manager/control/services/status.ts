// Counts a service's running, wanted and completed tasks: Docker's ServiceStatus.

import { NodeState, type Service, type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import { NodeAvailability, type ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  createdAtMs,
  hasFailed,
  isActive,
  isDirty,
  isJob,
  isReady,
  isStopped,
  isWanted,
  placementConstraints,
  roleOf,
  satisfiesAll,
  stateOf,
  wasCutShort,
} from "../../../model/index.ts";
import { revisionId, specOf, type View } from "../../../store/index.ts";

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
  const tasks = [...view.table("task").by("service", service.id)].filter(
    (task) => iteration === undefined || task.jobIteration === iteration,
  );
  // A stranded task was left on a node that went Down.
  const running = tasks.filter((task) => roleOf(task) !== "stranded" && isTaskRunning(view, task)).length;
  // After an outage, two tasks of one slot may have completed.
  const done = tasks.filter((task) => iteration !== undefined && stateOf(task) === TaskState.COMPLETE);
  const completed = new Set(done.map(({ slot, nodeId }) => slot || nodeId)).size;
  if (isStopped(service)) return { running, desired: 0, completed };
  switch (spec.mode?.$case) {
    case "replicatedJob":
      return { running, desired: spec.mode.value.maxConcurrent, completed };
    case "globalJob":
      return { running, desired: countServedNodes(view, spec, tasks), completed };
    case "replicated":
      return { running, desired: spec.mode.value.replicas, completed: 0 };
    case "global":
    case undefined:
      return { running, desired: countServedNodes(view, spec, tasks), completed: 0 };
    default:
      return spec.mode satisfies never;
  }
}

/** Whether the task runs, as far as anybody knows: an unhealthy task, or a task on a Down node, does not count. */
export function isTaskRunning(view: View, task: Task): boolean {
  return isReady(task) && view.table("node").get(task.nodeId)?.status?.state !== NodeState.DOWN;
}

/** The nodes on which a global service should run a task, or on which a global job has yet to complete. */
function countServedNodes(view: View, spec: ServiceSpec, tasks: readonly Task[]): number {
  const own = tasks.filter((task) => roleOf(task) !== "canary");
  const hasFailedThere = (task: Task): boolean => {
    const node = view.table("node").get(task.nodeId);
    if (node?.status?.state !== NodeState.READY || node.spec?.availability === NodeAvailability.DRAIN) return false;
    return (hasFailed(task) || wasCutShort(task, spec)) && satisfiesAll(node, placementConstraints(spec));
  };
  return [...Map.groupBy(own, ({ nodeId }) => nodeId).values()].filter((slot) => {
    if (isJob(spec) && slot.some((task) => stateOf(task) === TaskState.COMPLETE)) return false;
    // A task on a node that is down is wanted, but not active: as in Docker, such a node needs no task. `isLost` marks
    // the task of a job that runs at most once. Its node counts, because the outcome is still open.
    if (slot.some(isWanted)) return slot.some((task) => isActive(task) || task.outage?.isLost);
    // No task is meant to run here. The node still counts if its newest task failed and the node is eligible, so that
    // the failure shows as a missing task.
    return hasFailedThere(slot.reduce((a, b) => (createdAtMs(b) > createdAtMs(a) ? b : a)));
  }).length;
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
