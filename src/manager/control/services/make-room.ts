// Evicts the oldest rows from a table that remembers removed services, so that the table stays bounded.

import type { Transaction } from "../../../store/index.ts";

/** Deletes the rows that were written longest ago, so that the table can take one more. Returns their IDs. */
export function makeRoom(tx: Transaction, table: "leftFolders" | "mountedFolder", rowsMax: number): readonly string[] {
  if (tx.table(table).size < rowsMax) return [];
  const newestFirst = [...tx.table(table).all()].sort((a, b) => (b.meta?.version ?? 0) - (a.meta?.version ?? 0));
  const ids = newestFirst.slice(rowsMax - 1).map(({ id }) => id);
  for (const id of ids) tx.delete(table, id);
  return ids;
}
