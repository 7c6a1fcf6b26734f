// Applies the timeout and the signal of one request to the tasks that it stops.

import { type StopOverride } from "../../../gen/skep/v1/objects.ts";
import { isDirty, isLive, isStopped } from "../../../model/index.ts";
import { specOf, type Transaction, taskSpecOf } from "../../../store/index.ts";

export type StopOptions = Omit<StopOverride, "specVersion">;

/** Call it after the service was changed or removed. Without options, it clears those of an earlier request. */
export function overrideStops(tx: Transaction, serviceId: string, options: StopOptions | undefined): void {
  const service = tx.table("service").get(serviceId);
  // Earlier options hold only for the `specVersion` that they name, so a change of the service has already ended them.
  if (service && !options) return;
  const stopOverride = options && { ...options, specVersion: service?.specVersion ?? 0 };
  for (const task of [...tx.table("task").by("service", serviceId)]) {
    if (!isLive(task) || !(stopOverride ?? task.stopOverride)) continue;
    const facts = { task, taskSpec: taskSpecOf(tx, task), node: tx.table("node").get(task.nodeId) };
    // The request stops the task if it has removed or stopped the service, or has made the task's spec outdated.
    const stops =
      !service || isStopped(service) || isDirty({ ...facts, revision: service.revision, current: specOf(tx, service) });
    if (stops) tx.put("task", { ...task, stopOverride });
  }
}
