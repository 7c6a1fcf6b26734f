// Ties a bind-mounted directory that had files before Skep mounted it to its node, which becomes its *home*. Such a
// directory may belong to the host, so this happens only when a user asks for its move, or when backups need it.

import type { Service, Task } from "../../../gen/skep/v1/objects.ts";
import type { Volume } from "../../../gen/skep/v1/volume.ts";
import {
  firstRowOf,
  hasOneSlot,
  isBlankDirectory,
  isLive,
  isOnNode,
  isUserHome,
  type NodeCopies,
  type NodeVolumes,
} from "../../../model/index.ts";
import {
  dataUserOf,
  mountedPathsOf,
  type PathUse,
  type Transaction,
  treeMountsOf,
  type View,
} from "../../../store/index.ts";

/** Timeout for a node to inspect the directories without a home before a move, a drain or a backup. */
export const lookTimeoutMs = 5_000;

/**
 * Returns rows for the directories that these tasks alone write. A path that another node has too, such as `/var/log`,
 * belongs to each host, unless it is the one that the user has `named`.
 */
export async function findUnhomedDirectories(
  view: View,
  volumes: Pick<NodeVolumes, "list"> | undefined,
  tasks: Iterable<Task>,
  named?: string,
): Promise<readonly Volume[]> {
  const used = [...tasks].flatMap((task) => unhomedRowsOf(view, task));
  // No task shows where an idle service's directory is. It then belongs to the only node that has files at the path.
  const isIdle = named !== undefined && idleWriterOf(view, named) !== undefined;
  const names = [...new Set([...used.map(({ id }) => id), ...(isIdle ? [named] : [])])];
  if (names.length === 0 || volumes === undefined) return [];
  const responses = await volumes.list({ names, withinMs: lookTimeoutMs });
  const [holder, ...others] = isIdle ? holdersOf(named, responses) : [];
  const rows = [...used, ...(holder && others.length === 0 ? idleRowsOf(view, holder.copy.name, holder.node.id) : [])];
  return rows.filter(({ id, home }) => {
    const found = responses.flatMap(({ node, copies }) =>
      copies ? { isHome: node.id === home, copy: copies.find(({ name }) => name === id) } : [],
    );
    const own = found.find(({ isHome }) => isHome)?.copy;
    // A single file, a network file system, and a path that tasks write on two nodes get no home.
    if (!own || own.isFile || own.isShared || rows.some((row) => row.id === id && row.home !== home)) return false;
    const others = found.filter(({ isHome }) => !isHome);
    // Placeholders are files such as `.gitkeep`, which every clone of a repository has.
    const isUnique = others.length > 0 && others.every(({ copy }) => !copy || copy.hasOnlyPlaceholders);
    return id === named || (isUnique && !isUserHome(id));
  });
}

/** The nodes that have files at the path. */
export function holdersOf(id: string, responses: readonly NodeCopies[]) {
  return responses.flatMap(({ node, copies = [] }) =>
    copies.flatMap((copy) => (copy.name === id && !isBlankDirectory(copy) ? { node, copy } : [])),
  );
}

/** Stores the rows whose tasks are still on their nodes. */
export function adoptDirectories(tx: Transaction, rows: readonly Volume[]): void {
  for (const { id, home } of rows) {
    const current = [...tx.table("task").by("node", home)].flatMap((task) => unhomedRowsOf(tx, task));
    const row = current.find((each) => each.id === id) ?? idleRowsOf(tx, id, home)[0];
    if (row) tx.put("volume", row);
  }
}

/** Proposes a row, with the task's node as the home, for each directory that the task writes and that has no row. */
function unhomedRowsOf(view: View, task: Task): readonly Volume[] {
  if (task.localFolders.length + task.filledFolders.length === 0 || !isLive(task) || !isOnNode(task)) return [];
  const user = dataUserOf(view, task);
  const { nodeId: home, slot } = task;
  return (user.spec.task?.isOneOff ? [] : treeMountsOf(view, user))
    .filter(({ id, isWritten }) => isWritten && !view.table("volume").get(id))
    .map(({ id }) => firstRowOf(view.table("node"), home, { id, service: user.serviceName, slot }));
}

function idleRowsOf(view: View, id: string, home: string): readonly Volume[] {
  const service = idleWriterOf(view, id);
  return service ? [firstRowOf(view.table("node"), home, { id, service: service.name, slot: 1 })] : [];
}

/**
 * A service that writes this project directory, if the directory has no row and all its writers are idle: they have no
 * live task, like a tool that only `compose run` starts.
 */
function idleWriterOf(view: View, id: string): Service | undefined {
  const writers = mountedPathsOf(view)
    .filter(({ path, role, isInProject }) => path === id && role === "data" && isInProject)
    .flatMap(({ writers }) => writers);
  const isIdle = ({ service, spec }: PathUse) =>
    hasOneSlot(spec) && ![...view.table("task").by("service", service.id)].some(isLive);
  return !view.table("volume").get(id) && writers.every(isIdle) ? writers[0]?.service : undefined;
}
