// Decides whether a new task may run beside the task that it replaces (start-first), or must wait for it to stop
// (stop-first). Updates, drains and all other causes ask here.

import type { Task } from "../../../gen/skep/v1/objects.ts";
import { UpdateOrder } from "../../../gen/skep/v1/specs.ts";
import {
  effectiveUpdateConfig,
  isOnNode,
  isWanted,
  keepsContainers,
  sharesContainer,
  updatesReaders,
} from "../../../model/index.ts";
import { isRollingBack, isTaskDirty, mayStay, type ServiceContext } from "../service-context.ts";

/** False if the slot has data that allows only one writer, such as a database's volume. `slot`: the slot's tasks. */
export function mayOverlap(context: ServiceContext, slot: readonly Task[]): boolean {
  return !context.hasSingleWriter(slot[0]?.slot ?? 0);
}

/**
 * `isRollback`: whether the order set for rollbacks counts. `updatesReaders` is true if the old tasks have never
 * written to their directories, so that the update may start first.
 */
export function startsFirst(context: ServiceContext, slot: readonly Task[], isRollback = false): boolean {
  return (
    effectiveUpdateConfig(context.spec, isRollback, updatesReaders(context.service)).order ===
      UpdateOrder.START_FIRST &&
    mayOverlap(context, slot) &&
    !isRestarting(context, slot)
  );
}

/**
 * Whether a restart of a Compose service is under way. The next task then reuses the container of an outdated (*dirty*)
 * task, which must stop first.
 */
function isRestarting(context: ServiceContext, slot: readonly Task[]): boolean {
  const { service, spec } = context;
  if (service.restartedFrom === undefined || !keepsContainers(spec)) return false;
  return slot.some(
    (task) => isOnNode(task) && isTaskDirty(context, task) && sharesContainer(service, context.specOfTask(task), spec),
  );
}

/** The order for the tasks that the slot has now. A drain uses the order of updates, even during a rollback. */
export function isSlotStartFirst(context: ServiceContext, slot: readonly Task[]): boolean {
  // A task that should run must leave its node, because the node is drained or its group is elsewhere.
  const isDrained = slot.some((task) => isWanted(task) && !mayStay(context, task));
  return startsFirst(context, slot, isRollingBack(context.service) && !isDrained);
}
