// Finds the node on which a slot's previous task ran, where its data probably is, and the node that is about to take
// over a volume.

import { type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import type { Volume } from "../../gen/skep/v1/volume.ts";
import {
  createdAtMs,
  isJob,
  isOnNode,
  isWanted,
  keepsUnnamed,
  replacedIdOf,
  staleNodesOf,
  stateOf,
} from "../../model/index.ts";
import { ownerTaskOf, slotKey, taskSpecOf, unnamedVolumesOf, type View } from "../../store/index.ts";

/**
 * The youngest other task of the slot that got a node. A task that its node rejected wrote nothing there. A task that
 * never started counts only if no other task has.
 */
export function lastPlacedTask(
  view: View,
  task: Pick<Task, "id" | "serviceId" | "slot">,
  counts = (_other: Task): boolean => true,
): Task | undefined {
  let last: Task | undefined;
  for (const other of view.table("task").by("slot", slotKey(task.serviceId, task.slot, ""))) {
    if (other.id === task.id || other.nodeId === "" || stateOf(other) === TaskState.REJECTED || !counts(other))
      continue;
    // If only one of the two has started, it wins. Otherwise the younger one does, or the one that replaced the other.
    if (last !== undefined && !other.neverStarted !== !last.neverStarted) last = other.neverStarted ? last : other;
    else if (last === undefined || createdAtMs(other) > createdAtMs(last) || replacedIdOf(other) === last.id)
      last = other;
  }
  return last;
}

/** Whether the task prefers the node of another task's anonymous volumes: its predecessor's, or for a job its service's. */
export function mayFollowUnnamed(view: View, task: Task): boolean {
  const spec = taskSpecOf(view, task);
  if (isJob(spec)) return ownerTaskOf(view, task.serviceId) !== undefined;
  return keepsUnnamed(spec) && unnamedVolumesOf(lastPlacedTask(view, task)).length > 0;
}

/**
 * The node of the volume's *successor*, while that task may still start. A successor was placed away from the volume's
 * node, its *home*, and its start makes its own node the home.
 */
export function successorNode(view: View, { successor }: Volume): string | undefined {
  const task = view.table("task").get(successor);
  return task !== undefined && isWanted(task) && isOnNode(task) ? task.nodeId : undefined;
}

/** Whether the node is the data's home, or was until a move or a restore. */
export function hasBeenOn(row: Volume, nodeId: string): boolean {
  return (
    row.home === nodeId || staleNodesOf(row).includes(nodeId) || row.oldCopies.some((each) => each.nodeId === nodeId)
  );
}
