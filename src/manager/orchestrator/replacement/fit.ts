// Two checks for the replacement rules: whether a revision can still run in a slot, and whether a new task would fit on
// the node of the old task once that has stopped.

import { type Service, type Task } from "../../../gen/skep/v1/objects.ts";
import {
  deepEqual,
  isOnNode,
  isResponsive,
  isWanted,
  payloadUses,
  placementConstraints,
  satisfiesAll,
  sidecarLabel,
} from "../../../model/index.ts";
import { firstFilterFailure, nodeInfoOf, placementRequestOfTask } from "../../../scheduler/index.ts";
import {
  dataUserForSpec,
  homedVolumesOf,
  revisionOf,
  sidecarTasksOf,
  specOf,
  type View,
} from "../../../store/index.ts";

/**
 * Whether the revision's networks, secrets and configs still exist, and its constraints allow the nodes that have the
 * slot's data (the homes of its volumes).
 */
export function canRun(view: View, service: Service, revision: number, slot: number): boolean {
  const serviceId = service.id;
  const { spec } = revisionOf(view, serviceId, revision);
  // A sidecar never falls back to another network.
  if (!deepEqual(sidecarLabel.of(spec), sidecarLabel.of(specOf(view, service)))) return false;
  const networks = spec.task?.networks.map(({ target }) => view.table("network").get(target)) ?? [];
  const homes = homedVolumesOf(view, dataUserForSpec(view, { serviceId, slot }, spec)).flatMap(
    ({ home, move }) => view.table("node").get(move?.to ?? home) ?? [],
  );
  return (
    networks.every((network) => network !== undefined && network.removedAt === undefined) &&
    payloadUses(spec.task?.container).every(({ kind, id }) => view.table(kind).get(id) !== undefined) &&
    homes.every((node) => satisfiesAll(node, placementConstraints(spec)))
  );
}

/**
 * Whether the new task (`candidate`) fits on the old task's node only without the old task and its sidecars. False
 * while another task of the service is stopping, because that is about to free capacity.
 */
export function needsRoomOf(view: View, candidate: Task, old: Task): boolean {
  const node = view.table("node").get(old.nodeId);
  if (node === undefined) return false;
  const request = placementRequestOfTask(view, candidate);
  const info = nodeInfoOf(view, node);
  if (firstFilterFailure(request, info) === undefined) return false;
  for (const { id } of [old, ...sidecarTasksOf(view, old)]) info.remove(id);
  if (firstFilterFailure(request, info) !== undefined) return false;
  return ![...view.table("task").by("service", old.serviceId)].some(
    (task) => !isWanted(task) && isOnNode(task) && isResponsive(view.table("node").get(task.nodeId)),
  );
}
