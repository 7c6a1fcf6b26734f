// Orphans the tasks of a node that has been DOWN for a day (R-1007). The day counts from the stored
// `node.status.since`, so a new leader continues it. A stranded task is spared: nothing runs in its place, and its node
// would remove a healthy container on its return.

import { type Ages, millis, type WallTime } from "../../base/index.ts";
import { type Node, NodeState, type Task } from "../../gen/skep/v1/objects.ts";
import { isOnNode, orphanedStatus, roleOf } from "../../model/index.ts";
import type { Transaction, View } from "../../store/index.ts";

export const orphanTimeoutMs = 24 * 3_600_000;
/** Tasks orphaned in one transaction. */
const tasksMax = 500;

/** Finds nodes that have been down for a day and still have tasks, in steps. */
export function* findNodesToOrphan(view: View, ages: Ages, found: (nodeId: string) => void): Iterable<void> {
  for (const node of view.table("node").all()) {
    yield;
    if (!isPastOrphanTimeout(node, ages)) continue;
    for (const task of view.table("task").by("node", node.id)) {
      yield;
      if (!mayBeOrphaned(task)) continue;
      found(node.id);
      break;
    }
  }
}

/** Orphans some tasks of the node, if it is still down. Returns how many. */
export function orphanBatch(tx: Transaction, nodeId: string, now: WallTime, ages: Ages): number {
  const node = tx.table("node").get(nodeId);
  if (node === undefined || !isPastOrphanTimeout(node, ages)) return 0;
  const taskIds = orphansOf(tx, nodeId, tasksMax);
  const message = "Task belonged to a node that is down for 24 h";
  for (const id of taskIds) tx.setStatus(id, orphanedStatus(tx.table("task").get(id), now, message));
  return taskIds.length;
}

/** A stranded task is one on a Down node that is still meant to run, because nothing has replaced it. */
function mayBeOrphaned(task: Task): boolean {
  return isOnNode(task) && roleOf(task) !== "stranded";
}

function isPastOrphanTimeout({ id, status }: Node, ages: Ages): boolean {
  if (status?.state !== NodeState.DOWN || status.since === undefined) return false;
  return ages.of(id, millis(status.since)) >= orphanTimeoutMs;
}

function orphansOf(view: View, nodeId: string, max: number): readonly string[] {
  const taskIds: string[] = [];
  for (const task of view.table("task").by("node", nodeId)) {
    if (taskIds.length >= max) break;
    if (mayBeOrphaned(task)) taskIds.push(task.id);
  }
  return taskIds;
}
