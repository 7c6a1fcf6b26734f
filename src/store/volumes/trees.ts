// Relates the bind mounts of one directory tree. A row names one path, but a mount of its parent or its child needs the
// same node to see the same files. Pure.

import { listSome } from "../../base/index.ts";
import type { Task } from "../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import type { Volume } from "../../gen/skep/v1/volume.ts";
import {
  hasChosenPrefer,
  hasOneSlot,
  isCopyLost,
  isDataSource,
  isDirectoryPath,
  isGlobal,
  isLive,
  isOnNode,
  isWithin,
  keepsReplicasTogether,
  type LocalData,
  localDataOf,
  pathsOverlap,
  placementConstraints,
  satisfiesAll,
  syncsTreeOf,
  whyReplicasSpread,
  writesData,
} from "../../model/index.ts";
import { overlapKeys } from "../index-keys.ts";
import { nodeNameById, servicesBy, specOf } from "../joins.ts";
import { nameKey } from "../schema.ts";
import type { View } from "../view.ts";
import type { DataUser } from "./homes.ts";

/**
 * The slot's bind mounts that must see their whole tree. Tasks that are meant to run on several nodes each see their
 * own node's files, and so do replicas that write, because they may be the members of a database cluster.
 */
export function treeMountsOf(view: View, { spec, data }: Pick<DataUser, "spec" | "data">): readonly LocalData[] {
  const mounts = data.filter(({ id }) => isDirectoryPath(id) && isDataSource(id));
  if (mounts.length === 0 || isGlobal(spec) || hasChosenPrefer(spec, view.cluster)) return [];
  if (hasOneSlot(spec) || keepsReplicasTogether(spec)) return mounts;
  return data.some(writesData) || whyReplicasSpread(spec) ? [] : mounts;
}

/** The directories with a home that overlap the path, including its own. */
export function homesInTree(view: View, path: string): readonly Volume[] {
  return directoriesInTree(view, path).filter(
    (row) =>
      view.table("node").get(row.home) !== undefined &&
      !isCopyLost(row) &&
      !(row.copy?.isAbsent && !isAboutToExist(view, row)),
  );
}

/** The homes above and below the slot's bind mounts, on the nodes that its constraints allow. */
export function nestedHomesOf(view: View, user: DataUser, mounts = treeMountsOf(view, user)): readonly Volume[] {
  return mounts
    .flatMap(({ id }) => homesInTree(view, id))
    .filter((row) => !user.data.some(({ id }) => id === row.id) && allowsNode(view, user.spec, row.home));
}

/** Whether the slot only reads children of the directory. A copy of those on another node then serves it as well. */
export function onlyReadsChildrenOf({ data }: DataUser, directory: Volume): boolean {
  return data.every(
    ({ id, isWritten }) => !pathsOverlap(id, directory.id) || !(isWritten || isWithin(directory.id, id)),
  );
}

export function allowsNode(view: View, spec: ServiceSpec, nodeId: string): boolean {
  const node = view.table("node").get(nodeId);
  return node !== undefined && satisfiesAll(node, placementConstraints(spec));
}

/** A task of another service, with its mount in the same tree. */
export interface TreeNeighbour {
  readonly task: Task;
  readonly service: string;
  readonly spec: ServiceSpec;
  readonly mount: LocalData;
}

/** Finds the placed tasks that write what this mount shows, or see what it writes. */
export function treeNeighboursOf(view: View, serviceName: string, own: LocalData): readonly TreeNeighbour[] {
  return servicesBy(view, "data", overlapKeys(own.id)).flatMap((other) => {
    const { id, name: service } = other;
    const spec = specOf(view, other);
    if (service === serviceName || !hasOneSlot(spec)) return [];
    const data = localDataOf(spec, id, 1);
    return treeMountsOf(view, { spec, data })
      .filter((mount) => (mount.isWritten || own.isWritten) && pathsOverlap(mount.id, own.id))
      .flatMap((mount) => placedTasksOf(view, id).map((task) => ({ task, service, spec, mount })));
  });
}

/** Whether a service gets project files at this path, or in one of its parents. */
export function isInSyncedTree(view: View, path: string): boolean {
  return servicesBy(view, "data", overlapKeys(path)).some((service) => syncsTreeOf(specOf(view, service), path));
}

/** A directory in a mount's tree that is on one node. */
export interface TreePart {
  readonly path: string;
  readonly nodeId: string;
}

/** The data that a mount should show, apart from what the slot names itself. */
export function treePartsOf(view: View, user: DataUser, own: LocalData): readonly TreePart[] {
  // Homes inside the mount always count. A home above it counts only if the mount has no row of its own.
  const homes = homesInTree(view, own.id).filter(({ id }) => isWithin(id, own.id) || !view.table("volume").get(own.id));
  // Subdirectories without a home count too, if another service's task writes them on its node's own disk.
  const written = treeNeighboursOf(view, user.serviceName, own).filter(
    ({ task, mount: { id } }) =>
      task.localFolders.includes(id) && isWithin(id, own.id) && !view.table("volume").get(id),
  );
  return [
    ...homes.map(({ id, home }) => ({ path: id, nodeId: home })),
    ...written.map(({ mount, task }) => ({ path: mount.id, nodeId: task.nodeId })),
  ].filter(({ path }) => !user.data.some(({ id }) => id === path));
}

/** `/srv/a is on h1, /srv/b is on h2`, with one path for each node. */
export function treePartsText(view: View, parts: readonly TreePart[]): string {
  const byNode = new Map(parts.map(({ nodeId, path }) => [nodeId, `${path} is on ${nodeNameById(view, nodeId)}`]));
  return listSome([...byNode.values()], 5);
}

export const splitTreeRemedies = [
  "bring the data to one node with 'skep volume move PATH NODE'",
  "add a constraint such as node.hostname==NAME, or use mode: global, to see only one node's files",
] as const;

/** The rows of the directories at, above and below the path. */
export function directoriesInTree(view: View, path: string): readonly Volume[] {
  return overlapKeys(path).flatMap((key) => [...view.table("volume").by("path", key)]);
}

function placedTasksOf(view: View, serviceId: string): readonly Task[] {
  return [...view.table("task").by("service", serviceId)].filter((task) => isLive(task) && isOnNode(task));
}

/** The engine creates a directory only when its first task starts. */
function isAboutToExist(view: View, { service }: Volume): boolean {
  return [...view.table("service").by("name", nameKey(service))].some(({ id }) => placedTasksOf(view, id).length > 0);
}
