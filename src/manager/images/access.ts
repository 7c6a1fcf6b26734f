// Decides which of the managers' stored images a node may download (IM4). A worker gets only those that its tasks need.
// Pure.

import {
  backupLoad,
  holdsSentFiles,
  isOrBecomesManager,
  placementConstraints,
  satisfiesAll,
  sentFilesOf,
} from "../../model/index.ts";
import {
  claimedFilesOf,
  imageIdsOf,
  revisionId,
  specOf,
  standbySpecsOf,
  taskSpecOf,
  type View,
} from "../../store/index.ts";

/** A worker may read the images of its tasks, of their services' updates, and of tasks whose volume is moving to it. */
export function mayReadImage(view: View, nodeId: string, imageId: string): boolean {
  if (isManager(view, nodeId)) return true;
  const runs = (serviceId: string, revision: number | undefined): boolean =>
    imageIdsOf(view.table("revision").get(revisionId(serviceId, revision ?? 0))?.spec).includes(imageId);
  const hasTask = (id: string): boolean =>
    [...view.table("task").by("node", id)].some(
      ({ serviceId, revision }) =>
        runs(serviceId, revision) || runs(serviceId, view.table("service").get(serviceId)?.revision),
    );
  return (
    hasTask(nodeId) ||
    [...view.table("volume").all()].some(({ home, move }) => move?.to === nodeId && hasTask(home)) ||
    standsByWith(view, nodeId, imageId) ||
    claimsFiles(view, nodeId, imageId) ||
    mayLoadDumpWith(view, nodeId, imageId) ||
    syncsOtherVersion(view, nodeId, imageId)
  );
}

/** For project files: the other images of the same project path. */
export function otherVersionsOf(view: View, imageId: string): string[] {
  const versions = [...view.table("image").by("repository", imageId.split("@", 1)[0] ?? "")].filter(holdsSentFiles);
  if (!versions.some(({ id }) => id === imageId)) return [];
  return versions.flatMap(({ id, isReady, holders }) => (id !== imageId && isReady && holders.length > 0 ? id : []));
}

/** A *standby* keeps a copy of another node's data, and with it the images and project files of that data's tasks. */
function standsByWith(view: View, nodeId: string, imageId: string): boolean {
  return [...view.table("standby").by("node", nodeId)].some((row) =>
    standbySpecsOf(view, row).some(
      (spec) =>
        imageIdsOf(spec).includes(imageId) || claimedFilesOf(view, spec).some(({ version }) => version === imageId),
    ),
  );
}

/**
 * Project files are stored as images too. A task may need a newer version than its spec names, because the last deploy
 * may have sent newer files to its directory through another service.
 */
function claimsFiles(view: View, nodeId: string, imageId: string): boolean {
  return [...view.table("task").by("node", nodeId)].some((task) =>
    claimedFilesOf(view, taskSpecOf(view, task)).some(({ version }) => version === imageId),
  );
}

/** A node compares a restored directory with every version that its backup may hold. */
function syncsOtherVersion(view: View, nodeId: string, imageId: string): boolean {
  const versions = new Set<string | undefined>(otherVersionsOf(view, imageId));
  return [...view.table("task").by("node", nodeId)].some((task) =>
    taskSpecOf(view, task).task?.container?.mounts.some(({ files }) => versions.has(files)),
  );
}

/**
 * Allows the project files of a service that can load a database dump. A restore runs a container of that service for
 * the load, on a node that may have none of its tasks yet.
 */
function mayLoadDumpWith(view: View, nodeId: string, imageId: string): boolean {
  const node = view.table("node").get(nodeId);
  return [...view.table("service").all()].some((service) => {
    const spec = specOf(view, service);
    const loads = backupLoad.of(spec) !== undefined && spec.task?.container?.mounts.map(sentFilesOf).includes(imageId);
    return loads && node !== undefined && satisfiesAll(node, placementConstraints(spec));
  });
}

export function isManager(view: View, nodeId: string): boolean {
  const node = view.table("node").get(nodeId);
  return node !== undefined && isOrBecomesManager(node);
}
