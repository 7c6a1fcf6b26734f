// Renames the leftover copy of a bind-mounted directory after a move: on the old node, or on the target of a move that
// failed. The volume's row lists such a copy before it can exist, so a new leader or a returning node finishes the
// work.

import { type WallTime } from "../../../base/index.ts";
import type { OldCopy, Volume } from "../../../gen/skep/v1/volume.ts";
import { copyTransitions, isCopyLost, isResponsive, withoutRenames } from "../../../model/index.ts";
import { homesInTree, type Transaction, type View } from "../../../store/index.ts";

/**
 * The suffix of a renamed, or *set-aside*, copy: the time, and a part of the ID that keeps two copies of the same
 * second apart, as in `20260102T030405Zab12`.
 */
export function asideSuffix(atMs: number, id: string): string {
  return new Date(atMs).toISOString().replace(/[-:]|\.\d+/g, "") + id.slice(0, 4);
}

export function hasPendingCopy({ oldCopies }: Volume): boolean {
  return oldCopies.some(({ isSetAside }) => !isSetAside);
}

/**
 * Whether the entry no longer stands for an old copy: its node was removed, or has again become the *home*, the node
 * with the current data, of this directory, a parent or a child.
 */
export function isVoid(view: View, { id }: Volume, { nodeId, isSetAside }: OldCopy): boolean {
  if (view.table("node").get(nodeId) === undefined) return true;
  return !isSetAside && homesInTree(view, id).some(({ home }) => home === nodeId);
}

/** The copy to rename now. It stays while the data may return to it, or while it may be the best one left. */
export function dueOldCopy(view: View, row: Volume): OldCopy | undefined {
  const isUp = (nodeId: string): boolean => isResponsive(view.table("node").get(nodeId));
  // `arrival` is set while a finished move can still be undone, and `isUnverified` after the restore of a swarm.
  if (row.move || row.arrival || row.isUnverified || isCopyLost(row) || !isUp(row.home)) return undefined;
  return row.oldCopies.find((each) => !each.isSetAside && isUp(each.nodeId) && !isVoid(view, row, each));
}

export function dropVoidCopies(tx: Transaction, path: string): void {
  const row = tx.table("volume").get(path);
  if (row)
    tx.put(
      "volume",
      withoutRenames(row, (each) => isVoid(tx, row, each)),
    );
}

/** Notes the rename in the rows of the directory and of its parents and children. */
export function recordSetAside(tx: Transaction, path: string, { nodeId, suffix }: OldCopy): void {
  for (const row of homesInTree(tx, path)) {
    const renamed = { nodeId, name: row.id, suffix, mayHaveSetAside: true };
    if (row.home !== nodeId) tx.put("volume", copyTransitions.copyRemoved(row, tx.table("node"), renamed));
  }
}

/** Raises a problem, unless the row has one. */
export function recordNotSetAside(tx: Transaction, path: string, reason: string, at: WallTime): void {
  const row = tx.table("volume").get(path);
  const message = `An old copy of the directory ${path} could not be set aside, and the tasks do not see writes to it: ${reason}`;
  if (row && !row.warning) tx.put("volume", { ...row, warning: { message, at } });
}
