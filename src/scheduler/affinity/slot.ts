// Makes the affinity rules ignore the task that a new task replaces. Otherwise a start-first update of a service with
// anti-affinity to itself would wait forever once each node has a task.

import type { Node, Task } from "../../gen/skep/v1/objects.ts";
import { isOnNode, isWanted } from "../../model/index.ts";
import { slotKeyOf, type View } from "../../store/index.ts";
import type { PlacementRequest } from "../decide/needs.ts";

/** The request for one task. The same object if the task has no affinity, or its slot has no other task on a node. */
export function besideOwnSlot<T extends PlacementRequest>(view: View, request: T, task: Task): T {
  return request.needs.affinity === undefined ? request : replacingOn(request, nodesOfSlot(view, task));
}

/** The request for a task that replaces a task of its service on each of these nodes. */
export function replacingOn<T extends PlacementRequest>(request: T, nodes: readonly Node[]): T {
  const { needs } = request;
  if (needs.affinity === undefined || nodes.length === 0) return request;
  return { ...request, needs: { ...needs, affinity: needs.affinity.replacing(nodes) } };
}

/** The nodes of the other wanted tasks in the task's slot. */
export function nodesOfSlot(view: View, task: Task): readonly Node[] {
  return [...view.table("task").by("slot", slotKeyOf(task))]
    .filter((other) => other.id !== task.id && isWanted(other) && isOnNode(other))
    .flatMap(({ nodeId }) => view.table("node").get(nodeId) ?? []);
}
