/**
 * Turns what earlier releases stored into today's shape, so that no loop knows an old one.
 *
 * rows.ts migrates single rows wherever they are decoded. `migrate` makes the changes that span rows. Invariants:
 * M3  It runs before a leader's loops, and before a restore changes anything. Only they raise the level to the newest, so
 *     data at that level needs no pass.
 * M4  A migration derives its remaining writes from the rows alone, and any prefix of them is a valid state. So after a
 *     crash, the next leader simply runs it again.
 * M5  It writes only fields of `oldestRunningLevel`, and neither tasks nor revisions. So the release before reads the
 *     result, and no task restarts.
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
import { encodeTransaction } from "../entry.ts";
import { clusterLevel, newestLevel } from "../format.ts";
import type { Writer } from "../store.ts";
import type { View } from "../view.ts";
import { marksOfAuthors } from "./access.ts";
import { oldestLevel } from "./level.ts";
import { recordsOfLabels } from "./projects.ts";
import { boundsOfRestarts } from "./services.ts";
import { protectionOfLabels, withoutLeftGuards } from "./sites.ts";
import type { Migration, Write } from "./writes.ts";

/** Half of what a transaction may hold. A larger row is written alone. */
const bytesMax = 512 * 1024;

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
    for (;;) {
      const rows = await writer.update((tx) => apply(tx, firstBatchOf(writesOf(tx), writesMax)));
      if (rows === 0) break;
      // @log The leader converts data that an earlier release stored. If it is interrupted, the next leader continues.
      log?.info("stored rows migrated", { migration, rows });
    }
  }
}

function firstBatchOf(writes: Iterable<Write>, writesMax: number): readonly Write[] {
  const batch: Write[] = [];
  let bytes = 0;
  for (const write of writes) {
    bytes += encodeTransaction([write], oldestRunningLevel).length;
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
