// Keeps the bind mounts of one directory tree on one node, so that they see the same files. For example, a task that
// mounts /srv/app/uploads goes to the node on which another service writes /srv/app. Pure.
//
// The first of these that exists says where the tree is:
//
// 1. A *home*: the node that the swarm has recorded for a path above or below the mount.
// 2. A *neighbour*: a placed task that writes what the mount shows, or sees what it writes.
// 3. A *sibling*: a home or a neighbour of another path that the project links to this one.

import type { Task } from "../../gen/skep/v1/objects.ts";
import type { Volume } from "../../gen/skep/v1/volume.ts";
import { hasOneSlot, isWithin, type LocalData, stackOf } from "../../model/index.ts";
import {
  type DataUser,
  hasOwner,
  homedVolumesOf,
  homesInTree,
  nestedHomesOf,
  type TreeNeighbour,
  treeMountsOf,
  treeNeighboursOf,
  type View,
} from "../../store/index.ts";
import type { DirectoryAnswers, DirectoryNeed } from "./directories.ts";
import { hasBeenOn } from "./history.ts";
import { homesText } from "./waits.ts";

/** A bind mount without a home, and where the rest of its tree is. */
export interface Tree {
  readonly mount: LocalData;
  readonly homes: readonly Volume[];
  /** Empty if it has homes. */
  readonly neighbours: readonly TreeNeighbour[];
  /** The nodes with paths that the project links to it. Empty if it has homes or neighbours. */
  readonly siblingNodeIds: readonly string[];
  readonly isReplicated: boolean;
  /** The home of the slot's other data. */
  readonly ownHome: string | undefined;
}

export function treesOf(view: View, user: DataUser): readonly Tree[] {
  return treeMountsOf(view, user).flatMap((mount) => {
    if (view.table("volume").get(mount.id)) return [];
    const homes = nestedHomesOf(view, user, [mount]);
    const neighbours = homes.length > 0 ? [] : treeNeighboursOf(view, user.serviceName, mount);
    const siblingNodeIds = homes.length + neighbours.length > 0 ? [] : siblingNodesOf(view, user, mount);
    if (homes.length + neighbours.length + siblingNodeIds.length === 0) return [];
    const ownHome = homedVolumesOf(view, user)[0]?.home;
    return { mount, homes, neighbours, siblingNodeIds, isReplicated: !hasOneSlot(user.spec), ownHome };
  });
}

function siblingNodesOf(view: View, { spec, serviceName }: DataUser, mount: LocalData): readonly string[] {
  const { linkedPaths = [] } = view.table("project").get(stackOf(spec) ?? "")?.declared ?? {};
  const { paths = [] } = linkedPaths.find((each) => each.paths.includes(mount.id)) ?? {};
  return paths.flatMap((id) => [
    ...homesInTree(view, id).map(({ home }) => home),
    // Readers count as writers here. On two nodes, they could not both see the files of a writer that starts later.
    ...treeNeighboursOf(view, serviceName, { ...mount, id, isWritten: true }).map(({ task }) => task.nodeId),
  ]);
}

export function treeNodeIds({ homes, neighbours, siblingNodeIds }: Tree): readonly string[] {
  return [
    ...new Set([...homes.map(({ home }) => home), ...neighbours.map(({ task }) => task.nodeId), ...siblingNodeIds]),
  ];
}

export interface TreeQuery {
  /** What each node has at the mount's path. */
  readonly answers: DirectoryAnswers;
  /** The slot's last task that had a container. */
  readonly last: Task | undefined;
  /** Whether the task could run on this node. It waits for a home, but not for a neighbour. */
  readonly fits: (nodeId: string) => boolean;
}

/** Undefined: the tree asks nothing of the task's node. */
export function treeNeedOf(view: View, tree: Tree, { answers, last, fits }: TreeQuery): DirectoryNeed | undefined {
  const { id: path } = tree.mount;
  const { homes } = tree;
  const copies = [...answers.values()];
  if (copies.some((copy) => copy?.isShared)) return undefined;
  const hasOwnFiles = (nodeId: string): boolean =>
    answers.get(nodeId)?.isEmpty === false && !homes.some((row) => hasBeenOn(row, nodeId));
  // Another node would hide the files that the slot has seen so far.
  if (last && hasOwnFiles(last.nodeId)) return undefined;
  // A path that all nodes have, such as /var/log, is each host's own. Tasks that mount it or a parent are ignored.
  const isEverywhere = copies.every((copy) => copy !== undefined);
  const neighbours = tree.neighbours.filter(
    ({ task, mount }) => !(isEverywhere && isWithin(path, mount.id)) && fits(task.nodeId),
  );
  const nodeIds = treeNodeIds({ ...tree, neighbours, siblingNodeIds: tree.siblingNodeIds.filter(fits) });
  if (nodeIds.length === 0) return undefined;
  const others = neighbours[0] ? `${neighbours[0].service} mounts it too` : "the project links it to other paths";
  const where = homes.length > 0 ? homesText(view, homes.slice(0, 1)) : others;
  const text = `${where}, and no suitable node has those files of ${path}`;
  const canJoin = (nodeId: string): boolean => fits(nodeId) && (tree.ownHome ?? nodeId) === nodeId;
  // A reader may use another node's own files if it has replicas, or cannot run where the tree is.
  const mayLeave = readsOwnCopy(view, tree) && (tree.isReplicated || !nodeIds.some(canJoin));
  return { id: path, path, text, isMetBy: ({ id }) => nodeIds.includes(id) || (mayLeave && hasOwnFiles(id)) };
}

/**
 * Whether files that the user has put on another node, such as certificates, can stand in for the tree. They cannot for
 * a parent of data that is in use, which would lack that data.
 */
function readsOwnCopy(view: View, { mount, homes, neighbours }: Tree): boolean {
  const used = [...homes.filter((row) => hasOwner(view, row)), ...neighbours.map((each) => each.mount)];
  return !mount.isWritten && used.every(({ id }) => isWithin(mount.id, id));
}
