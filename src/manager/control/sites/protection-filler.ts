// Fills the table `protection` from the labels of format 5, once the swarm has format 6. That may take several
// transactions, so readers use the labels until the last one.

import { deepEqual } from "../../../model/index.ts";
import { rowsOfLabels, type Transaction, type View, type Writer } from "../../../store/index.ts";

/** The last transaction also deletes up to 1,000 rows of `leftGuards`. */
const writesMax = 500;
/** An address list has up to 10 kB, and a transaction up to 1 MiB. */
const bytesMax = 500_000;

/** Runs before a leader takes requests, because the control API writes only rows. */
export async function fillProtection(store: View, writer: Writer): Promise<void> {
  while (store.cluster?.isFillingProtection) await writer.update(fillSome);
}

/** It compares all rows again, because an earlier leader may have changed services between two steps. */
function fillSome(tx: Transaction): void {
  const { cluster } = tx;
  if (!cluster?.isFillingProtection) return;
  const wanted = rowsOfLabels(tx);
  const table = tx.table("protection");
  let writes = 0;
  let bytes = 0;
  for (const id of new Set([...wanted.keys(), ...[...table.all()].map((row) => row.id)])) {
    const row = wanted.get(id);
    const stored = table.get(id);
    if (row && stored && deepEqual({ ...row, meta: stored.meta }, stored)) continue;
    if ((writes += 1) > writesMax || (bytes += JSON.stringify(row ?? id).length) > bytesMax) return;
    if (row) tx.put("protection", row);
    else tx.delete("protection", id);
  }
  for (const { id } of [...tx.table("leftGuards").all()]) tx.delete("leftGuards", id);
  tx.put("cluster", { ...cluster, isFillingProtection: undefined });
}
