// Finds out which tasks would come and go after a change of a service, on a draft that is thrown away.

import type { Service, Task } from "../../gen/skep/v1/objects.ts";
import { specOf, type Transaction, type View } from "../../store/index.ts";
import { mayUpdate } from "./global/nodes.ts";
import { reconcile } from "./reconcile.ts";
import { type ReconcileInputs, serviceContextOf } from "./service-context.ts";
import { SlotCaches } from "./slot-caches.ts";
import { diskWaits } from "./update/disks.ts";
import { WorkQueue } from "./work-queue.ts";

/**
 * The maximum number of reconciles that change something. Each makes a few hundred changes, which is enough for a plan.
 */
const changingMax = 3;
/** The maximum number of reconciles in all. Each slot may be reconciled before the first change comes. */
const reconcilesMax = 300;

/** Returns a test for whether the update in `draft` would leave a task of `before` as it is, because of its node. */
export function updateSkips(before: View, draft: View, service: Service): (task: Task) => boolean {
  const inputs = { nowMs: 0, newId: () => "", waitLeftMs: () => 0, isLate: () => false };
  const context = serviceContextOf(draft, service, inputs);
  const waitsForDisk = diskWaits(before, service, specOf(draft, service));
  return (task) => !mayUpdate(context.canary ?? context, task) || waitsForDisk(task);
}

/** Writes to the draft what reconciling the service would do; an update only begins. Yields after each reconcile. */
export function* dryRun(
  tx: Transaction,
  serviceId: string,
  inputs: Pick<ReconcileInputs, "nowMs" | "newId" | "groups">,
): Generator<void, void> {
  // The wait for a task that stops changes only when the slot's next task starts, not which task that is.
  const now: ReconcileInputs = { ...inputs, waitLeftMs: () => 0, isLate: () => false, isDryRun: true };
  const caches = new SlotCaches();
  let queue = new WorkQueue();
  queue.addService(serviceId);
  for (let all = 0, changing = 0; changing < changingMax && all < reconcilesMax && !queue.isEmpty; all++) {
    const { remaining, written } = reconcile(tx, queue, now, caches);
    if (written > 0) changing += 1;
    queue = remaining;
    yield;
  }
}
