// Chooses matching snapshots for volumes that are backed up together, so that a restore gives them the data of one
// moment. Pure.
//
// For example, `db` and `uploads` are saved together each night:
//
// 1. On Tuesday, the host dies after it has uploaded `db`, and before `uploads`.
// 2. The latest snapshot of `uploads` is Monday's, so `snapshotInGroup` chooses Monday's for `db` too.

import { type BackupSnapshot, snapshotTime } from "../../../model/index.ts";

export interface SavedMember {
  /** Oldest first. */
  readonly snapshots: readonly BackupSnapshot[];
  /** What a restore of this volume alone would use. */
  readonly latest: BackupSnapshot;
}

/**
 * A host may die between the uploads of one run. The members that were already uploaded then go back to the run before.
 * None goes back further, because a member whose backups have long failed would cost the others all their newer data.
 * `scheduled`: the members that every run of the group saves.
 */
export function snapshotInGroup({ snapshots, latest }: SavedMember, scheduled: readonly SavedMember[]): BackupSnapshot {
  const previous = snapshots[snapshots.indexOf(latest) - 1];
  // The snapshot before is no choice if it is of no group run, is unconfirmed, or holds another data set
  // (`generation`).
  if (previous?.run === undefined || previous.isUnconfirmed || previous.generation !== latest.generation) return latest;
  return scheduled.some((other) => other.latest.run === previous.run) ? previous : latest;
}

/** Warns if the snapshots may disagree. A dump is always older than the files of its run. */
export function instantWarnings(chosen: readonly BackupSnapshot[]): readonly string[] {
  const fileTimes = new Set(chosen.flatMap(({ kind, timeMs }) => (kind === "files" ? timeMs : [])));
  if (fileTimes.size <= 1 && new Set(chosen.map(({ id, run = id }) => run)).size <= 1) return [];
  const times = chosen.map(({ timeMs }) => timeMs);
  const span = `${snapshotTime(Math.min(...times))} to ${snapshotTime(Math.max(...times))}`;
  return [`the snapshots of this group are dated from ${span}, so its services' data may not match`];
}
