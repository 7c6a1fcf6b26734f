// What a volume's move means for its tasks. The orchestrator, the scheduler and the mover all decide by these rules.

import { NodeState, type Task } from "../../gen/skep/v1/objects.js";
import { NodeAvailability, type ServiceSpec } from "../../gen/skep/v1/specs.js";
import { MovePhase, type Volume } from "../../gen/skep/v1/volume.js";
import {
  dataPolicyOf,
  hasChosenPrefer,
  hasLocalMounts,
  isBindFolder,
  isCopyLost,
  isJob,
  localDataOf,
  placementConstraints,
  satisfiesAll,
} from "../../model/index.js";
import { specOf, taskSpecOf } from "../joins.js";
import { nameKey, slotKey } from "../schema.js";
import type { View } from "../view.js";
import { type DataUser, dataUserForSpec, isBoundToHome } from "./homes.js";

/**
 * The volumes that must leave their home before the slot can run as `spec` asks. Empty: the slot may stay, or its data
 * does not follow it. Until they have moved, the slot's task keeps running at home. A drain takes the data along
 * unless somebody has chosen otherwise. A bind folder never moves, so its task stays on a drained node.
 */
export function volumesToMove(
  view: View,
  spec: ServiceSpec,
  { serviceId, slot }: Pick<Task, "serviceId" | "slot">,
): readonly Volume[] {
  if (slot === 0 || !hasLocalMounts(spec)) return [];
  const policy = dataPolicyOf(spec, view.cluster);
  if (policy === "pin" || hasChosenPrefer(spec, view.cluster)) return [];
  const user = dataUserForSpec(view, { serviceId, slot }, spec);
  const volumes = homedVolumesOf(view, user);
  const home = view.table("node").get(volumes[0]?.home ?? "");
  if (home === undefined || home.status?.state === NodeState.DOWN) return [];
  if (volumes.some((volume) => volume.home !== home.id || volume.isUnverified || isCopyLost(volume))) return [];
  if (home.spec?.availability === NodeAvailability.DRAIN) return volumes;
  const mayStay = policy !== "follow" || satisfiesAll(home, placementConstraints(spec));
  if (mayStay || volumes.some(({ id }) => isBindFolder(id))) return [];
  const decides = (volume: Volume): boolean => decidesPlace(view, user, volume);
  return volumes.some(decides) && volumes.every((volume) => decides(volume) || !hasOwner(view, volume)) ? volumes : [];
}

/**
 * Whether the slot's constraints may move the volume. Readers, jobs and newcomers wait instead, because a move stops the
 * service that owns the data.
 */
function decidesPlace(view: View, user: DataUser, volume: Volume): boolean {
  if (!user.data.some(({ id, isWritten }) => id === volume.id && isWritten)) return false;
  if (volume.service === user.serviceName || !hasOwner(view, volume)) return true;
  const tasks = view.table("task").by("slot", slotKey(user.serviceId, user.slot, ""));
  return !isJob(user.spec) && [...tasks].some(({ nodeId }) => nodeId === volume.home);
}

function hasOwner(view: View, { id, service, slot }: Volume): boolean {
  const [owner] = view.table("service").by("name", nameKey(service));
  return (
    owner !== undefined && localDataOf(specOf(view, owner), owner.id, Math.max(1, slot)).some((data) => data.id === id)
  );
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
