// Checks a placement against its group inside the transaction. Another member may have been placed since the decision.

import type { Task } from "../../gen/skep/v1/objects.ts";
import { groupKeyOf, isLive, isOnNode } from "../../model/index.ts";
import { groupMembersOf, groupNodeOf, nextGroupEpoch, type View } from "../../store/index.ts";
import { type DecisionInputs } from "../homes/decision.ts";

/**
 * Returns the fields that tie the task to its *group*, the tasks that must share its node. `seen`: what the scheduler
 * knew of the group when it chose `nodeId`. Undefined: the decision is out of date.
 */
export function groupFieldsOf(
  view: View,
  task: Task,
  nodeId: string,
  seen: DecisionInputs["group"],
): Partial<Task> | undefined {
  if (seen === undefined) return {};
  const { ownerTaskId } = seen;
  // The task is a sidecar. The task beside which it runs, its *owner*, must still be on the chosen node.
  if (ownerTaskId !== undefined) {
    const owner = view.table("task").get(ownerTaskId);
    return owner && isLive(owner) && isOnNode(owner) && owner.nodeId === nodeId ? { ownerTaskId } : undefined;
  }
  const members = groupMembersOf(view, task.serviceId);
  const current = groupNodeOf(view, members, task.slot)?.nodeId;
  // The group's node has changed since the decision, and is not the chosen one either.
  if (current !== seen.nodeId && current !== nodeId) return undefined;
  // Only a group with the label `skep.group` has an *epoch*, which counts its changes of node. Its members follow the
  // task with the highest count.
  const hasLabel = members.some(({ spec }) => groupKeyOf(spec) !== "");
  return hasLabel ? { groupEpoch: nextGroupEpoch(view, members, task.slot, nodeId) } : {};
}
