// Decides which nodes can run a task with a bind mount, when no row ties the directory to one node. Pure.
//
// For example, `app` has one replica, and writes to /srv/app, which had files before Skep mounted it:
//
// 1. Its task runs on h1, where the directory has content.
// 2. h1 is drained. h2 lacks the directory, and h3 has an empty one. Neither meets the need, so the new task waits
//    instead of starting without its files.
// 3. The user copies the files to h3, which now meets the need.
//
// If a written directory is on a network file system, only the nodes that mount that file system qualify.

import type { VolumeCopy } from "../../gen/skep/v1/copies.ts";
import { type Node, NodeState, type Task } from "../../gen/skep/v1/objects.ts";
import { type Volume } from "../../gen/skep/v1/volume.ts";
import {
  asksForOneHome,
  isBindDirectory,
  isBlankDirectory,
  isOnNode,
  isResponsive,
  isWithin,
  type LocalData,
  lastNameOf,
  placementConstraints,
  satisfiesAll,
  sourceRoleOf,
  syncsFilesTo,
  writesData,
} from "../../model/index.ts";
import {
  type DataUser,
  dataUserOf,
  groupVolumesOf,
  homedVolumesOf,
  isInSyncedTree,
  nodeNameById,
  syncsOneFile,
  type View,
} from "../../store/index.ts";
import { hasBeenOn } from "./history.ts";
import { filledDirectoryText, sharedDirectoryText } from "./waits.ts";

/** By the id of each node that answered. Undefined: the node has no such directory. */
export type DirectoryAnswers = ReadonlyMap<string, VolumeCopy | undefined>;

export interface DirectoryNeed {
  readonly id: string;
  readonly path: string;
  /** Why the task cannot start on a node that lacks the directory. */
  readonly text: string;
  isMetBy(node: Node): boolean;
}

export interface DirectoryQuery {
  readonly user: DataUser;
  readonly data: LocalData;
  readonly path: string;
  readonly answers: DirectoryAnswers;
  /** The slot's last task that had a container. */
  readonly last: Task | undefined;
}

/** Undefined: any node will do. */
export function directoryNeedOf(view: View, query: DirectoryQuery): DirectoryNeed | undefined {
  const { data, path, answers } = query;
  const needOf = (text: string, suffices: (copy: VolumeCopy) => boolean): DirectoryNeed => ({
    id: data.id,
    path,
    text,
    isMetBy: (node) => {
      const copy = answers.get(node.id);
      // A node that cannot answer checks the directory itself.
      return answers.has(node.id) ? copy !== undefined && suffices(copy) : isResponsive(node);
    },
  });
  const sharing = [...answers].find(([nodeId, copy]) => copy?.isShared && isEligible(view, query, nodeId));
  if (sharing !== undefined && data.isWritten) {
    const text = sharedDirectoryText(path);
    return needOf(text, ({ isShared }) => isShared);
  }
  // A directory is *filled* if it has content. The ID differs from the path for a volume that binds a directory.
  const filledId = data.id === path ? filledNodeOf(view, query) : undefined;
  if (filledId === undefined) return undefined;
  const text = filledDirectoryText(path, nodeNameById(view, filledId));
  const filled = answers.get(filledId);
  // A clone on another node has only the directory's `.gitkeep`.
  const isFilled = (copy: VolumeCopy) =>
    filled && !isBlankDirectory(filled) ? !isBlankDirectory(copy) : !copy.isEmpty;
  // The directory's only writer, or a one-off task, needs the content too. For other tasks it only has to exist.
  return needOf(text, (copy) => !(data.isOnlyCopy || query.user.spec.task?.isOneOff) || isFilled(copy));
}

/**
 * A node on which the slot had the directory with content. If no earlier task of the slot mounted it, the directory's
 * only writer or a one-off task looks for content on any eligible node, which a task that is gone may have left.
 */
function filledNodeOf(view: View, query: DirectoryQuery): string | undefined {
  const { data, path, answers, last } = query;
  const isFilled = (nodeId: string): boolean => answers.get(nodeId)?.isEmpty === false;
  if (last !== undefined && dataUserOf(view, last).data.some(({ id }) => id === path)) {
    const isKnown = answers.has(last.nodeId);
    // A program may empty its directory, and so may a user who wants a new start.
    if (answers.get(last.nodeId)?.isEmpty) return undefined;
    if (isResent(view, query, last)) return undefined;
    // If the node does not answer, a directory that only this slot writes is assumed to have content.
    const hadContent = isFilled(last.nodeId) || last.filledFolders.includes(path) || (!isKnown && data.isOnlyCopy);
    return hadContent ? last.nodeId : undefined;
  }
  const needsContent = data.isOnlyCopy || query.user.spec.task?.isOneOff;
  return needsContent ? [...answers.keys()].find((id) => isFilled(id) && isEligible(view, query, id)) : undefined;
}

/** Whether the slot's data has moved away from unmodified project files, which its new home gets from the managers. */
function isResent(view: View, { user, path, answers }: DirectoryQuery, last: Task): boolean {
  // `laid` describes the project files that Skep has synced to this path on that node.
  // The last task must have ended, or it could still change those files.
  const isUnchanged = !isOnNode(last) && answers.get(last.nodeId)?.laid?.isUnchanged;
  // A single file has no home, so a restore may leave the project's version as the only one.
  const isLost = (view.table("node").get(last.nodeId)?.status?.state ?? NodeState.DOWN) === NodeState.DOWN;
  if (
    !(isLost
      ? syncsOneFile(view, user.spec, path)
      : isUnchanged && (syncsFilesTo(user.spec, path) || isInSyncedTree(view, path)))
  )
    return false;
  // Some data of the slot or its group now has another *home*, the node that stores it, than the last task's node.
  return [...homedVolumesOf(view, user), ...groupVolumesOf(view, user)].some(
    (row) => row.home !== last.nodeId && (!view.table("node").get(last.nodeId) || hasBeenOn(row, last.nodeId)),
  );
}

/** Whether a node's directory counts. On a node that the constraints exclude, it does only if the slot ran there. */
function isEligible(view: View, { user, last }: DirectoryQuery, nodeId: string): boolean {
  const node = view.table("node").get(nodeId);
  return nodeId === last?.nodeId || (node !== undefined && satisfiesAll(node, placementConstraints(user.spec)));
}

/**
 * Whether a directory that the task writes, and that exists on its node, gets its home there. Being data is not enough,
 * because most such directories belong to the host, or come with the project. A home is for one that the service pins,
 * and for one that no other node has if it is blank, was created by Skep, or was moved there by a user.
 */
export function adoptsDirectory(
  view: View,
  task: DataUser,
  node: Node,
  answers: DirectoryAnswers | undefined,
): boolean {
  // A one-off task counts as the first slot of its service.
  const user = task.owner ?? task;
  const copy = answers?.get(node.id);
  if (copy === undefined || sourceRoleOf(copy.name, { isWritten: true, isFile: copy.isFile }) !== "data") return false;
  if (asksForOneHome(user.spec)) return true;
  if ([...(answers ?? [])].some(([nodeId, other]) => nodeId !== node.id && other !== undefined)) return false;
  // The service has a recorded directory on this node that it does not mount any more, with the same last name or above
  // this path. So the user has probably moved it, as from /srv/db to /data/db.
  const isFormerPath = ({ id, service }: Volume): boolean =>
    isBindDirectory(id) &&
    (lastNameOf(id) === lastNameOf(copy.name) || isWithin(copy.name, id)) &&
    service === user.serviceName &&
    !user.data.some((data) => data.id === id);
  // Skep has created it, for a task that started first and mounts a path inside it.
  const isCreated = copy.laid !== undefined;
  return isBlankDirectory(copy) || isCreated || [...view.table("volume").by("home", node.id)].some(isFormerPath);
}

export function writtenDirectoryOf(data: LocalData): string | undefined {
  return isBindDirectory(data.id) && writesData(data) ? data.id : undefined;
}
