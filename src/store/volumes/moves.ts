// Decides which volumes must move to another node before a task can run, and which tasks must stop for a move. The
// orchestrator, the scheduler and the volume mover all use these rules.
//
// For example, `db.1` runs on node A with the volume `shop_db`, and a user drains A:
//
// 1. `volumesToMove` returns `shop_db`, so the task keeps running on A while the mover copies the files.
// 2. The move enters the phase SWITCHING for its last pass. `switchingVolumeOf` now returns the volume, so the task
//    stops.
// 3. The volume's home becomes node B. Both functions return nothing, and the next task starts on B.

import { NodeState, type Task } from "../../gen/skep/v1/objects.ts";
import { NodeAvailability, type ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { MovePhase, type Volume } from "../../gen/skep/v1/volume.ts";
import {
  dataPolicyOf,
  hasChosenPrefer,
  hasLocalMounts,
  isBindDirectory,
  isCopyLost,
  isJob,
  isOnNode,
  isWithin,
  localDataOf,
  placementConstraints,
  satisfiesAll,
  volumesFrom,
} from "../../model/index.ts";
import { derived } from "../derived.ts";
import { groupMembersOf, isGrouped, perGroup } from "../groups/members.ts";
import { memberVolumesOf, nodeOfGroup } from "../groups/node.ts";
import { specOf, taskSpecOf } from "../joins.ts";
import { nameKey, slotKey } from "../schema.ts";
import type { View } from "../view.ts";
import { type DataUser, dataUserForSpec, dataUserOf, homedVolumesOf } from "./homes.ts";
import { nestedHomesOf, onlyReadsChildrenOf } from "./trees.ts";

/**
 * The volumes that must leave their home before the slot can run as `spec` asks. Empty: the slot may stay, or its data
 * does not follow it. Until they have moved, the slot's task keeps running at home. A drain takes the data along
 * unless somebody has chosen otherwise. A constraint never moves a directory.
 */
export function volumesToMove(
  view: View,
  spec: ServiceSpec,
  user: Pick<Task, "serviceId" | "slot">,
): readonly Volume[] {
  const own = ownVolumesToMove(view, spec, user);
  return own.length > 0 || user.slot === 0 || !isGrouped(view, spec) ? own : groupVolumesToMove(view, spec, user);
}

/**
 * The volumes of the slot's *group*, the services that must run on one node, that have to move first. As with its own
 * data, the slot's constraints move them only if it has run before.
 */
function groupVolumesToMove(
  view: View,
  spec: ServiceSpec,
  { serviceId, slot }: Pick<Task, "serviceId" | "slot">,
): readonly Volume[] {
  // Finding the group's node may read the tasks of all members, so what needs no node is ruled out first.
  const leaving = hasDrainedHome(view) ? leavingVolumesOfGroup(view, serviceId, slot) : [];
  const mayObject = !isJob(spec) && placementConstraints(spec).length > 0;
  if (leaving.length === 0 && !(mayObject && volumesOfGroup(view, serviceId, slot).length > 0)) return [];
  const home = view.table("node").get(nodeOfGroup(view, serviceId, slot)?.nodeId ?? "");
  if (home === undefined || home.status?.state === NodeState.DOWN) return [];
  const isThere = (volume: Volume): boolean => volume.home === home.id;
  if (home.spec?.availability === NodeAvailability.DRAIN) return leaving.filter(isThere);
  if (isJob(spec) || satisfiesAll(home, placementConstraints(spec))) return [];
  const hasRun =
    view.table("service").get(serviceId)?.lastGoodRevision !== undefined ||
    [...view.table("task").by("slot", slotKey(serviceId, slot, ""))].some(({ nodeId }) => nodeId === home.id);
  const volumes = volumesOfGroup(view, serviceId, slot).filter(isThere);
  const follows = groupMembersOf(view, serviceId).every((each) => dataPolicyOf(each.spec, view.cluster) === "follow");
  return hasRun && follows && !volumes.some(({ id }) => isBindDirectory(id)) ? volumes : [];
}

const volumesOfGroup = perGroup((view, members, slot) => members.flatMap((each) => memberVolumesOf(view, each, slot)));

const leavingVolumesOfGroup = perGroup((view, members, slot) =>
  members.flatMap(({ service, spec }) => ownVolumesToMove(view, spec, { serviceId: service.id, slot })),
);

const hasDrainedHome = derived((view) =>
  [...view.table("node").all()].some(
    ({ id, spec }) =>
      spec?.availability === NodeAvailability.DRAIN && Iterator.from(view.table("volume").by("home", id)).some(Boolean),
  ),
);

function ownVolumesToMove(
  view: View,
  spec: ServiceSpec,
  { serviceId, slot }: Pick<Task, "serviceId" | "slot">,
): readonly Volume[] {
  if (slot === 0 || !hasLocalMounts(spec)) return [];
  const policy = dataPolicyOf(spec, view.cluster);
  // With the data policy `pin`, the data never moves. With a chosen `prefer`, the task leaves without it.
  if (policy === "pin" || hasChosenPrefer(spec, view.cluster)) return [];
  const user = dataUserForSpec(view, { serviceId, slot }, spec);
  const volumes = homedVolumesOf(view, user);
  if (volumes.length === 0) return drainedTreeOf(view, user);
  const home = view.table("node").get(volumes[0]?.home ?? "");
  if (home === undefined || home.status?.state === NodeState.DOWN) return [];
  // Nothing moves while the volumes are on different nodes, await a check after a restore, or are missing.
  if (volumes.some((volume) => volume.home !== home.id || volume.isUnverified || isCopyLost(volume))) return [];
  if (home.spec?.availability === NodeAvailability.DRAIN) return volumes;
  // Only the data policy `follow` moves volumes to satisfy a constraint.
  const mayStay = policy !== "follow" || satisfiesAll(home, placementConstraints(spec));
  if (mayStay || volumes.some(({ id }) => isBindDirectory(id))) return [];
  // Constraints move the volumes only if the slot may move at least one, and no other service owns the rest.
  const decides = (volume: Volume): boolean => decidesPlace(view, user, volume);
  return volumes.some(decides) && volumes.every((volume) => decides(volume) || !hasOwner(view, volume)) ? volumes : [];
}

/** The directories above or below the mounts of the slot's task on a drained node. The task stays until they have moved. */
function drainedTreeOf(view: View, user: DataUser): readonly Volume[] {
  const nested = nestedHomesOf(view, user);
  if (nested.length === 0) return [];
  const task = [...view.table("task").by("slot", slotKey(user.serviceId, user.slot, ""))].find(isOnNode);
  const node = view.table("node").get(task?.nodeId ?? "");
  if (node?.spec?.availability !== NodeAvailability.DRAIN || node.status?.state === NodeState.DOWN) return [];
  // A slot that only reads subdirectories need not wait for the move, unless the drain moves all directories.
  return nested.filter(
    (row) => row.home === node.id && (node.spec?.movesDirectories || !onlyReadsChildrenOf(user, row)),
  );
}

/**
 * Whether the task or its group mounts a parent or a child of a directory that is stored on its node. No other node may
 * then be able to run it.
 */
export function usesTreeOfNode(view: View, task: Task): boolean {
  const members = groupMembersOf(view, task.serviceId).map(({ service, spec }) =>
    dataUserForSpec(view, { serviceId: service.id, slot: task.slot }, spec),
  );
  return [dataUserOf(view, task), ...members].some((user) =>
    nestedHomesOf(view, user).some(({ home }) => home === task.nodeId),
  );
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

/** Whether the service that the row names still exists, and still mounts the volume. */
export function hasOwner(view: View, { id, service, slot }: Volume): boolean {
  const [owner] = view.table("service").by("name", nameKey(service));
  return (
    owner !== undefined && localDataOf(specOf(view, owner), owner.id, Math.max(1, slot)).some((data) => data.id === id)
  );
}

/** The volume for which the task must stop now. The task of a global service has its node's own copy, and stays. */
export function switchingVolumeOf(view: View, task: Task): Volume | undefined {
  const [anySwitching] = view.table("volume").by("switching", task.nodeId);
  if (task.slot === 0 || anySwitching === undefined) return undefined;
  const isSwitching = (volume: Volume | undefined): boolean =>
    volume?.home === task.nodeId && volume.move?.phase === MovePhase.SWITCHING;
  // The whole group stops for a move. A restore is stored as a move to the home itself, and stops only the members that
  // may have a retained anonymous volume (`keptAt`) through `volumes_from`.
  const borrows = volumesFrom.of(taskSpecOf(view, task)) !== undefined;
  const own = localDataOf(taskSpecOf(view, task), task.serviceId, task.slot).map(({ id }) =>
    view.table("volume").get(id),
  );
  const inTree = own.length > 0 ? switchingTreeOf(view, dataUserOf(view, task)) : [];
  return (
    own.find(isSwitching) ??
    inTree.find(isSwitching) ??
    groupVolumesOf(view, task).find(
      (each) => isSwitching(each) && (each.move?.to !== each.home || (borrows && each.keptAt)),
    )
  );
}

/**
 * The directories above or below the slot's mounts for which it must not run now. A restore renames a directory too, so
 * a reader of its child would keep the old files.
 */
export function switchingTreeOf(view: View, user: DataUser): readonly Volume[] {
  return nestedHomesOf(view, user).filter(
    ({ id, home, move }) =>
      move?.phase === MovePhase.SWITCHING &&
      (move.to !== home || user.data.some((data) => !data.isWritten && isWithin(data.id, id))),
  );
}

/** The volumes of all members of the slot's group. Empty: it has no group. */
export function groupVolumesOf(view: View, { serviceId, slot }: Pick<Task, "serviceId" | "slot">): readonly Volume[] {
  const service = view.table("service").get(serviceId);
  if (slot === 0 || service === undefined || !isGrouped(view, specOf(view, service))) return [];
  return volumesOfGroup(view, serviceId, slot);
}
