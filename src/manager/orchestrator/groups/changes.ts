// Queues the other members of a *group*, the services that must share a node, after a change that concerns them.

import { type Service, type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import { type Volume } from "../../../gen/skep/v1/volume.ts";
import { isJob, isLive, roleOf, stateOf } from "../../../model/index.ts";
import {
  groupMembersOf,
  groupNodeOf,
  isGrouped,
  memberTasksOf,
  nameKey,
  sidecarsNaming,
  specOf,
  type View,
} from "../../../store/index.ts";
import { hasUpdate } from "../service-context.ts";
import { slotOf } from "../slot-ref.ts";
import type { WorkQueue } from "../work-queue.ts";

export function queueGroupOfService(
  view: View,
  queue: WorkQueue,
  row: Service | undefined,
  previous: Service | undefined,
): void {
  const isNewSpec = row?.revision !== previous?.revision;
  for (const { id } of sidecarsNaming(view, (row ?? previous)?.name ?? "")) {
    if (isNewSpec) queue.addService(id);
    else queue.addRecount(id);
  }
  if (isNewSpec) queueMembers(view, queue, view.table("service").get(row?.id ?? ""));
}

/** The volume has a new home, as after a restore. */
export function queueGroupOfVolume(view: View, queue: WorkQueue, volume: Volume): void {
  const [service] = view.table("service").by("name", nameKey(volume.service));
  queueMembers(view, queue, service, [volume.home]);
}

/**
 * Queues the tasks of the service's group, but only if they, the nodes with their data (`homes`) and the group's chosen
 * node are on several nodes, because only then may a member have to follow the others.
 */
function queueMembers(view: View, queue: WorkQueue, service: Service | undefined, homes: readonly string[] = []): void {
  if (service === undefined || !isGrouped(view, specOf(view, service))) return;
  const members = groupMembersOf(view, service.id);
  const tasks = members.flatMap((each) => [...view.table("task").by("service", each.service.id)].filter(isLive));
  const nodes = new Set(
    [...homes, groupNodeOf(view, members, 1)?.nodeId, ...tasks.map(({ nodeId }) => nodeId)].filter(Boolean),
  );
  if (nodes.size > 1) for (const task of tasks) queue.addSlot(slotOf(task));
}

export function queueGroupOfTask(
  view: View,
  queue: WorkQueue,
  service: Service,
  task: Task,
  previous: Task | undefined,
): void {
  // The task's `volumes_from` needs a container of that service, which may have to run again.
  if (task.status?.awaitedServiceId) queue.addService(task.status.awaitedServiceId);
  // For a deleted task, the caller passes its last row as both arguments.
  const isDeleted = task === previous;
  const isSame =
    previous &&
    stateOf(task) === stateOf(previous) &&
    task.desiredState === previous.desiredState &&
    roleOf(task) === roleOf(previous);
  // `fitsElsewhere`: a sidecar does not fit beside its owner, but both would fit on another node.
  const needsMove = task.wait?.fitsElsewhere !== previous?.wait?.fitsElsewhere;
  if (isSame && !isDeleted && !needsMove) return;
  for (const sidecar of sidecarsNaming(view, service.name)) {
    if (isJob(specOf(view, sidecar))) continue;
    queue.addSlot({ ...slotOf(task), serviceId: sidecar.id });
    // A *pod* is a task with its sidecars. One that is stopping may be the only one with the sidecar's current spec.
    if (!isLive(task) || hasUpdate(sidecar)) queue.addRecount(sidecar.id);
  }
  // Members on other nodes may follow once the scheduler has placed this task for its group, and it is prepared.
  if (!needsMove && (task.groupEpoch === undefined || stateOf(task) < TaskState.READY)) return;
  for (const member of groupMembersOf(view, service.id))
    for (const other of memberTasksOf(view, member, task.slot))
      if (isLive(other) && other.nodeId !== task.nodeId) queue.addSlot(slotOf(other));
}
