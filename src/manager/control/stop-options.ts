// Applies the timeout and the signal of one request to the tasks that it stops.

import { type StopOverride, type Task } from "../../gen/skep/v1/objects.js";
import { isDirty, isLive, isStopped } from "../../model/index.js";
import { agentCan, mayWrite, specOf, type Transaction, taskSpecOf, type View } from "../../store/index.js";

export type StopOptions = Omit<StopOverride, "specVersion">;

/** Call it after the service was changed or removed. Without options, it clears those of an earlier request. */
export function overrideStops(tx: Transaction, serviceId: string, options: StopOptions | undefined): void {
  const service = tx.table("service").get(serviceId);
  // The new `specVersion` has cancelled them.
  if (service && !options) return;
  const stopOverride = options && { ...options, specVersion: service?.specVersion ?? 0 };
  for (const task of [...tx.table("task").by("service", serviceId)]) {
    if (!isLive(task) || !(stopOverride ?? task.stopOverride)) continue;
    const facts = { task, taskSpec: taskSpecOf(tx, task), node: tx.table("node").get(task.nodeId) };
    const stops =
      !service || isStopped(service) || isDirty({ ...facts, revision: service.revision, current: specOf(tx, service) });
    if (stops) tx.put("task", { ...task, stopOverride });
  }
}

/** Whether the managers store the options, and the nodes of these tasks apply them. */
export function canOverrideStops(view: View, tasks: readonly Task[]): boolean {
  const nodes = tasks.filter(isLive).flatMap(({ nodeId }) => view.table("node").get(nodeId) ?? []);
  return mayWrite(view, "task.stopOverride") && nodes.every((node) => agentCan(node, "lifecycle"));
}
