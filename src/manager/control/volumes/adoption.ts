// Gives a home to a directory that had files before Skep mounted it, as after a handover from Docker Compose. Such a
// directory may belong to the host, so it gets a home only when a user asks for its move.

import type { Task } from "../../../gen/skep/v1/objects.js";
import type { Volume } from "../../../gen/skep/v1/volume.js";
import { firstRowOf, isLive, isOnNode, type NodeVolumes } from "../../../model/index.js";
import { dataUserOf, type Transaction, treeMountsOf, type View } from "../../../store/index.js";

/** Timeout for a node to inspect the directories without a home before a move or a drain. */
const lookTimeoutMs = 5_000;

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
  const rows = [...tasks].flatMap((task) => unhomedRowsOf(view, task));
  if (rows.length === 0 || volumes === undefined) return [];
  const responses = await volumes.list({ names: [...new Set(rows.map(({ id }) => id))], withinMs: lookTimeoutMs });
  return rows.filter(({ id, home }) => {
    const found = responses.flatMap(({ node, copies }) =>
      copies ? { isHome: node.id === home, copy: copies.find(({ name }) => name === id) } : [],
    );
    const own = found.find(({ isHome }) => isHome)?.copy;
    if (!own || own.isFile || own.isShared || rows.some((row) => row.id === id && row.home !== home)) return false;
    const others = found.filter(({ isHome }) => !isHome);
    const isUnique = others.length > 0 && others.every(({ copy }) => !copy || copy.hasOnlyPlaceholders);
    // Renaming a user's home directory would lock that user out of the host.
    return id === named || (isUnique && !/^\/home\/[^/]+\/*$/.test(id));
  });
}

/** Stores the rows whose tasks are still on their nodes. */
export function adoptDirectories(tx: Transaction, rows: readonly Volume[]): void {
  for (const { id, home } of rows) {
    const current = [...tx.table("task").by("node", home)].flatMap((task) => unhomedRowsOf(tx, task));
    const row = current.find((each) => each.id === id);
    if (row) tx.put("volume", row);
  }
}

function unhomedRowsOf(view: View, task: Task): readonly Volume[] {
  if (task.localFolders.length + task.filledFolders.length === 0 || !isLive(task) || !isOnNode(task)) return [];
  const user = dataUserOf(view, task);
  const { nodeId: home, slot } = task;
  return (user.spec.task?.isOneOff ? [] : treeMountsOf(view, user))
    .filter(({ id, isWritten }) => isWritten && !view.table("volume").get(id))
    .map(({ id }) => firstRowOf(view.table("node"), home, { id, service: user.serviceName, slot }));
}
