// Passes a replica's container and hostname on to the next task of its slot.

import type { Task } from "../../../gen/skep/v1/objects.ts";
import { containerHolder, inheritedIdentity, keepsContainers } from "../../../model/index.ts";
import { slotKeyOf, taskSpecOf, type View } from "../../../store/index.ts";
import { youngestFirst } from "../service-context.ts";

/**
 * Gives a new task the container and the hostname that it inherits. As under Docker Compose, a restart then keeps the
 * container's files. Only services with Compose's defaults do this, and no jobs.
 */
export function withIdentity(view: View, task: Task, keptHostname: () => string | undefined): Task {
  const service = view.table("service").get(task.serviceId);
  const spec = taskSpecOf(view, task);
  if (service === undefined || !keepsContainers(spec)) return task;
  const holder = holderIn([...view.table("task").by("slot", slotKeyOf(task))]);
  const last = holder && { task: holder, spec: taskSpecOf(view, holder) };
  return { ...task, identity: inheritedIdentity(service, { task, spec }, last, keptHostname()) };
}

/** The task that has the replica's current container, among all tasks of one slot. */
export function holderIn(slot: readonly Task[]): Task | undefined {
  return containerHolder(slot.toSorted(youngestFirst).reverse());
}
