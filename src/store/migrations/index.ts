/**
 * Turns what earlier releases stored into today's shape, so that no loop knows an old one.
 *
 * rows.ts migrates single rows wherever they are decoded. `migrate` makes the changes that span rows. Invariants:
 * MG3  It runs before a leader's loops, and before a restore changes anything. Only they raise the level to the newest, so
 *      data at that level needs no pass.
 * MG4  A migration derives its remaining writes from the rows alone, and any prefix of them is a valid state. So after a
 *      crash, the next leader simply runs it again.
 * MG5  It writes only fields of `oldestRunningLevel`, and neither tasks nor revisions. So the release before reads the
 *      result, and no task restarts.
 *
 * For example, with 700 services that a deployer changed under 0.3:
 *
 * 1. The leader stores the marks of 500 services in one transaction, and is killed.
 * 2. The next leader finds 200 services without their mark, and stores those.
 * 3. It finds nothing more to write, and starts its loops. Once all managers are upgraded, it raises the level.
 */

import type { Log } from "../../base/index.ts";
import type { Network } from "../../gen/skep/v1/objects.ts";
import { oldestRunningLevel } from "../agent-features.ts";
import type { Transaction } from "../draft.ts";
import { encodeTransaction, entryBytesMax } from "../entry.ts";
import { clusterLevel, newestLevel } from "../format.ts";
import type { Writer } from "../store.ts";
import type { View } from "../view.ts";
import { marksOfAuthors } from "./access.ts";
import { oldestLevel } from "./level.ts";
import { recordsOfLabels } from "./projects.ts";
import { boundsOfRestarts } from "./services.ts";
import { protectionOfLabels, withoutLeftGuards } from "./sites.ts";
import type { Migration, Write } from "./writes.ts";

export { asMigrated } from "./sites.ts";

/** Half of what a transaction may hold. A larger row is written alone. */
const bytesMax = entryBytesMax / 2;
/** Leaves room for the row's `meta`. */
const rowBytesMax = entryBytesMax - 64;

export interface MigrateOptions {
  /** Makes the ingress network for a swarm from before overlay networks. */
  readonly newIngress: () => Network;
  readonly writesMax?: number;
  readonly log?: Log;
}

export async function migrate(store: View, writer: Writer, options: MigrateOptions): Promise<void> {
  if (clusterLevel(store.cluster) >= newestLevel) return;
  const { newIngress, writesMax = 500, log } = options;
  const migrations: Readonly<Record<string, Migration>> = {
    level: (view) => oldestLevel(view, newIngress),
    protection: protectionOfLabels,
    "removed routes": withoutLeftGuards,
    deployers: marksOfAuthors,
    projects: recordsOfLabels,
    restarts: boundsOfRestarts,
  };
  for (const [migration, writesOf] of Object.entries(migrations)) {
    const tooLarge = new Set<string>();
    for (;;) {
      const rows = await writer.update((tx) => apply(tx, firstBatchOf(writesOf(tx), writesMax, tooLarge)));
      if (rows === 0) break;
      // @log The leader converts data that an earlier release stored. If it is interrupted, the next leader continues.
      log?.info("stored rows migrated", { migration, rows });
    }
    // @log The converted row would exceed 1 MiB, so the service or project `id` keeps what the earlier release stored. Remove it, and deploy it again.
    for (const id of tooLarge) log?.warn("a stored row is too large to migrate", { migration, id });
  }
}

/** Adds the rows that fit in no transaction to `tooLarge`. A failed write would keep every leader from starting. */
function firstBatchOf(writes: Iterable<Write>, writesMax: number, tooLarge: Set<string>): readonly Write[] {
  const batch: Write[] = [];
  let bytes = 0;
  for (const write of writes) {
    const size = encodeTransaction([write], oldestRunningLevel).length;
    if (write.kind === "put" && size > rowBytesMax) {
      tooLarge.add(write.row.id);
      continue;
    }
    bytes += size;
    if (batch.length > 0 && (batch.length >= writesMax || bytes > bytesMax)) break;
    batch.push(write);
  }
  return batch;
}

function apply(tx: Transaction, writes: readonly Write[]): number {
  for (const write of writes)
    if (write.kind === "put") tx.put(write.table, write.row);
    else tx.delete(write.table, write.id);
  return writes.length;
}
