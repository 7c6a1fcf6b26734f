// Bounds the tables that remember removed services.

import type { Transaction } from "../../../store/index.js";

/** Deletes the rows that were written longest ago, so that the table can take one more. */
export function makeRoom(tx: Transaction, table: "leftFolders" | "mountedFolder", rowsMax: number): void {
  const newestFirst = [...tx.table(table).all()].sort((a, b) => (b.meta?.version ?? 0) - (a.meta?.version ?? 0));
  for (const { id } of newestFirst.slice(rowsMax - 1)) tx.delete(table, id);
}
