// The migrations of single rows. They run wherever a row is decoded: the log, snapshots and backups. Pure.
//
// MG1. A migration recognises an old row by its shape, and returns any other row as it is. So it writes nothing, has no
//     progress to lose, and gives every manager the same row.
// MG2. While a manager of the release before is in the swarm, rows are encoded in that release's shape.
//
// For example, with a leader of 0.11 and a follower of 0.10:
//
// 1. The mover puts a volume whose `copies` has a stale copy on B.
// 2. `downgraded` encodes it as `stale: [B]`, which the follower reads.
// 3. The follower becomes the leader, and writes `stale: [B, C]`.
// 4. `upgraded` decodes that as `copies` with two records.

import type { Rows, TableName } from "../schema.ts";
import { replicasWithOldLists, replicasWithOneList, volumeWithOldLists, volumeWithOneList } from "./copy-lists.ts";
import { taskWithReplacement } from "./tasks.ts";

type Migrations = { readonly [T in TableName]?: (row: Rows[T]) => Rows[T] };

const upgrades: Migrations = {
  task: taskWithReplacement,
  volume: volumeWithOneList,
  replicaCopies: replicasWithOneList,
};

/** By the last level that has the old shape. @compat 0.10 */
const downgrades = {
  lastLevel: 10,
  of: { volume: volumeWithOldLists, replicaCopies: replicasWithOldLists } as Migrations,
};

/** A stored row of any release in today's shape. */
export function upgraded<T extends TableName>(table: T, row: Rows[T]): Rows[T] {
  return upgrades[table]?.(row) ?? row;
}

/** The row as a swarm of this level encodes it. Only `upgraded` can read the result. */
export function downgraded<T extends TableName>(table: T, row: Rows[T], level: number): Rows[T] {
  return level > downgrades.lastLevel ? row : (downgrades.of[table]?.(row) ?? row);
}
