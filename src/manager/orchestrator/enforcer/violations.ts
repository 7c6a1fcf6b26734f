// Finds the tasks that a node may no longer run after its labels, role, address, resources or allowances changed
//

import { type Node, type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import { NodeAvailability, type ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  allowancesOf,
  notAllowed,
  placementConstraints,
  satisfiesAll,
  stateOf,
  stillHasGeneric,
  withoutGeneric,
} from "../../../model/index.ts";

/** A task on the node, with the spec it was made from and its service's current spec. */
export interface PlacedTask {
  readonly task: Task;
  readonly taskSpec: ServiceSpec;
  /**
   * Absent when the service is gone, or an update has not reached the task yet. Then the spec it was made from counts.
   */
  readonly current: ServiceSpec | undefined;
  readonly isInOverlay?: boolean;
  /** The task breaks a constraint only until its data has moved. */
  readonly waitsForMove?: boolean;
}

export interface Rejection {
  readonly task: Task;
  readonly reason: string;
}

/**
 * The tasks that must leave. A lost allowance or network ends tasks on every node. Constraints and reservations count
 * only on active nodes: the orchestrator empties a drained node, and a paused node keeps its tasks.
 */
export function rejections(node: Node, placed: readonly PlacedTask[]): readonly Rejection[] {
  const forbidden = placed
    .map((each) => ({ task: each.task, reason: lostCapability(node, each) }))
    .filter((each) => isEnforceable(each.task) && each.reason !== "");
  if ((node.spec?.availability ?? NodeAvailability.ACTIVE) !== NodeAvailability.ACTIVE) return forbidden;
  const allowed = placed.filter((each) => lostCapability(node, each) === "");
  const reason = "assigned node no longer meets constraints";
  return [...forbidden, ...violations(node, allowed).map((task) => ({ task, reason }))];
}

/** Names the allowance or ability that the task needs and its node has lost; empty: there is none. */
function lostCapability(node: Node, { taskSpec, isInOverlay }: PlacedTask): string {
  const lacking = notAllowed(node, allowancesOf(taskSpec));
  if (lacking.length > 0) return `assigned node no longer allows ${lacking.join(", ")}`;
  // The task would count as running, but no other node could reach it.
  const missing = isInOverlay && node.description?.overlay?.missing;
  return missing ? `assigned node no longer supports overlay networks: ${missing}` : "";
}

/** The tasks that break constraints or reservations. If resources do not suffice, the newest tasks go. */
export function violations(node: Node, placed: readonly PlacedTask[]): readonly Task[] {
  const enforceable = placed
    .filter(({ task }) => isEnforceable(task))
    .sort((a, b) => (a.task.id < b.task.id ? -1 : 1))
    .sort(byCreation);
  const offered = node.description?.resources;
  let cpusLeft = offered?.nanoCpus ?? 0;
  let memoryLeft = offered?.memoryBytes ?? 0;
  let genericLeft = offered?.generic ?? [];
  return enforceable
    .filter(({ task, taskSpec, current, waitsForMove }) => {
      if (!waitsForMove && !satisfiesAll(node, placementConstraints(current ?? taskSpec))) return true;
      const reserved = taskSpec.task?.resources?.reservations;
      const cpus = reserved?.nanoCpus ?? 0;
      const memory = reserved?.memoryBytes ?? 0;
      const fits = cpus <= cpusLeft && memory <= memoryLeft && stillHasGeneric(genericLeft, task.assignedGeneric);
      // Older tasks have taken their share first. A task that reserves nothing always stays.
      if (!fits && (cpus > 0 || memory > 0 || task.assignedGeneric.length > 0)) return true;
      cpusLeft -= cpus;
      memoryLeft -= memory;
      genericLeft = withoutGeneric(genericLeft, task.assignedGeneric);
      return false;
    })
    .map(({ task }) => task);
}

/** Whether the task has a node, is wanted and has not ended. */
function isEnforceable(task: Task): boolean {
  const state = stateOf(task);
  return (
    state >= TaskState.ASSIGNED &&
    state < TaskState.COMPLETE &&
    task.desiredState >= TaskState.ASSIGNED &&
    task.desiredState <= TaskState.COMPLETE
  );
}

function byCreation(a: PlacedTask, b: PlacedTask): number {
  const left = a.task.meta?.createdAt;
  const right = b.task.meta?.createdAt;
  return (left?.seconds ?? 0) - (right?.seconds ?? 0) || (left?.nanos ?? 0) - (right?.nanos ?? 0);
}
