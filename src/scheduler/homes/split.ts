// Records that a replica writes its own copy of a volume on another node than the volume's home, so that a prune does
// not delete that copy as stale.

import type { Task } from "../../gen/skep/v1/objects.ts";
import type { Volume } from "../../gen/skep/v1/volume.ts";
import { copyTransitions, hasChosenPrefer, namedCopyOn, sharedDataOf, staleNodesOf } from "../../model/index.ts";
import { dataUserOf, taskSpecOf, type View } from "../../store/index.ts";
import type { DecisionInputs } from "./decision.ts";

/**
 * The volume rows that do not list the task's node yet as having a replica's copy, each with that copy added. A row's
 * *home* is the node that is recorded as storing the data.
 */
export function rowsSplitBy(view: View, task: Task): readonly Volume[] {
  return splittingIdsOf(view, task).flatMap((id) => {
    const row = view.table("volume").get(id);
    if (row === undefined || row.home === task.nodeId) return [];
    if (namedCopyOn(row, task.nodeId)?.causes.includes("replica")) return [];
    return copyTransitions.copyFound(row, view.table("node"), [task.nodeId], { state: "replica" });
  });
}

/** Marks the stale copies of a new row that replicas have written. */
export function withSplitCopies(view: View, row: Volume): Volume {
  const hasReplica = (nodeId: string): boolean =>
    [...view.table("task").by("node", nodeId)].some((task) => splittingIdsOf(view, task).includes(row.id));
  return copyTransitions.copyFound(row, view.table("node"), staleNodesOf(row).filter(hasReplica), { state: "replica" });
}

/** The directories without a home that the task will write on its node's own disk. */
export function localDirectoriesOn(
  view: View,
  task: Task,
  nodeId: string,
  { directories }: DecisionInputs,
): readonly string[] {
  if (directories.size === 0) return [];
  return dataUserOf(view, task).data.flatMap(({ id, isWritten }) => {
    const answers = directories.get(id);
    const { isShared, isFile } = answers?.get(nodeId) ?? {};
    return isWritten && answers?.has(nodeId) && !isShared && !isFile ? id : [];
  });
}

/**
 * The IDs of the data that the task and its fellow replicas write under one name. Empty under the policy `prefer`, with
 * which a user accepts the loss of such copies.
 */
function splittingIdsOf(view: View, task: Task): readonly string[] {
  const shared = task.serviceId === "" ? [] : sharedDataOf(taskSpecOf(view, task), task.serviceId);
  if (shared.length === 0 || hasChosenPrefer(dataUserOf(view, task).spec, view.cluster)) return [];
  return shared.map(({ id }) => id);
}
