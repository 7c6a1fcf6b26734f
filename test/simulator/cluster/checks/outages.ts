// Checks that an outage shorter than a replacement's start restarts nothing. Pure. It reads the store only for a running
// task that is told to stop during an outage of its node, or at its end.

import { NodeState, type Task, TaskState } from "../../../../src/gen/skep/v1/objects.ts";
import { NodeAvailability } from "../../../../src/gen/skep/v1/specs.ts";
import { staleNodesOf } from "../../../../src/model/index.ts";
import { dataUserOf, type RowChange, slotKey, specOf, type View } from "../../../../src/store/index.ts";
import { isCanary } from "../../../support/tasks.ts";
import { hasLostOwner } from "./groups.ts";
import { satisfiesAll } from "./placement.ts";

/** Tasks that were told to stop only because their node was silent; `view` includes the changes. */
export function prematureStops(changes: readonly RowChange[], view: View): readonly string[] {
  const wrong: string[] = [];
  for (const change of changes) {
    if (change.table !== "task" || change.row?.desiredState !== TaskState.SHUTDOWN) continue;
    const { row: task, previous } = change;
    if (previous?.desiredState !== TaskState.RUNNING || task.status?.state !== TaskState.RUNNING) continue;
    // A canary that loses its node proves nothing, so another canary starts. It is no replica.
    if (isCanary(task)) continue;
    if (
      isInOutage(previous, view) &&
      !hasOtherReason(task, view) &&
      !isReplaced(task, view) &&
      !hasLostOwner(task, view) &&
      !isOnStaleCopy(task, view)
    )
      wrong.push(`task ${task.id} on node ${task.nodeId} was told to stop, and no replacement runs`);
  }
  return wrong;
}

function isInOutage({ nodeId, outage }: Task, view: View): boolean {
  const status = view.table("node").get(nodeId)?.status;
  if (status === undefined || status.hasLeft) return false;
  return status.state === NodeState.DOWN || (outage !== undefined && outage.endedAt === undefined);
}

/** The user removed the service or the node, or the task may no longer run there. */
function hasOtherReason({ serviceId, nodeId, revision }: Task, view: View): boolean {
  const service = view.table("service").get(serviceId);
  const node = view.table("node").get(nodeId);
  if (service === undefined || node === undefined) return true;
  // An update waits for a silent node, and stops its task in the write that ends the outage.
  if (service.revision !== revision && node.status?.state === NodeState.READY) return true;
  return node.spec?.availability === NodeAvailability.DRAIN || !satisfiesAll(specOf(view, service), node);
}

/** The user gave up the data on the task's node, and the task's policy allows no other copy. */
export function isOnStaleCopy(task: Task, view: View): boolean {
  const { policy, data } = dataUserOf(view, task);
  const rows = data.flatMap(({ id }) => view.table("volume").get(id) ?? []);
  return rows.some((row) => staleNodesOf(row).includes(task.nodeId) && (policy !== "prefer" || !row.warning));
}

function isReplaced({ id, serviceId, slot, nodeId }: Task, view: View): boolean {
  const tasks = view.table("task").by("slot", slotKey(serviceId, slot, nodeId));
  return [...tasks].some((other) => other.id !== id && !isCanary(other) && other.status?.state === TaskState.RUNNING);
}
