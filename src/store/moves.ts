// What a volume's move means for its tasks. The orchestrator, the scheduler and the mover all decide by these rules.

import { NodeState, type Task } from "../gen/skep/v1/objects.js";
import { NodeAvailability, type ServiceSpec } from "../gen/skep/v1/specs.js";
import { MovePhase, type Volume } from "../gen/skep/v1/volume.js";
import {
  dataPolicyOf,
  isBindFolder,
  isCopyLost,
  localDataOf,
  placementConstraints,
  satisfiesAll,
} from "../model/index.js";
import { type DataUser, dataUserForSpec, isBoundToHome } from "./homes.js";
import { taskSpecOf } from "./joins.js";
import type { View } from "./view.js";

/**
 * The volumes that must leave their home before the slot can run as `spec` asks. Empty: the slot may stay, or its data
 * does not follow it. Until they have moved, the slot's task keeps running at home.
 */
export function volumesToMove(
  view: View,
  spec: ServiceSpec,
  { serviceId, slot }: Pick<Task, "serviceId" | "slot">,
): readonly Volume[] {
  if (slot === 0 || !spec.task?.container?.mounts.length || dataPolicyOf(spec, view.cluster) !== "follow") return [];
  const volumes = homedVolumesOf(view, dataUserForSpec(view, { serviceId, slot }, spec));
  const home = view.table("node").get(volumes[0]?.home ?? "");
  if (home === undefined || home.status?.state === NodeState.DOWN) return [];
  if (
    volumes.some(
      (volume) => volume.home !== home.id || volume.isUnverified || isBindFolder(volume.id) || isCopyLost(volume),
    )
  )
    return [];
  const mayStay = home.spec?.availability !== NodeAvailability.DRAIN && satisfiesAll(home, placementConstraints(spec));
  return mayStay ? [] : volumes;
}

/** The rows whose homes the slot belongs on. */
export function homedVolumesOf(view: View, user: DataUser): readonly Volume[] {
  return user.data.flatMap((data) => {
    const row = view.table("volume").get(data.id);
    return row?.home && isBoundToHome(view, user, data, row) ? [row] : [];
  });
}

/** The volume for which the task must stop now. The task of a global service has its node's own copy, and stays. */
export function switchingVolumeOf(view: View, task: Task): Volume | undefined {
  if (task.nodeId === "" || task.slot === 0 || view.table("volume").size === 0) return undefined;
  return localDataOf(taskSpecOf(view, task), task.serviceId, task.slot)
    .map(({ id }) => view.table("volume").get(id))
    .find((volume) => volume?.home === task.nodeId && volume.move?.phase === MovePhase.SWITCHING);
}
