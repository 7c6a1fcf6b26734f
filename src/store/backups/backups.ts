// Updates the backup record of a volume when its data is restored. A *generation* is a series of snapshots of the same
// data. A move continues it, a restore starts the next, and any other copy under the volume's name is unknown data.

import { BackupRecord } from "../../gen/skep/v1/backup_record.ts";
import type { Volume } from "../../gen/skep/v1/volume.ts";
import { type BackupSnapshot, continuesBackups, latestSnapshot, manyFiles, stateId } from "../../model/index.ts";
import type { Transaction } from "../draft.ts";
import type { View } from "../view.ts";

/** The stored record, or an empty one. */
export function backupRecordOf(view: View, id: string): BackupRecord {
  return view.table("backup").get(id) ?? BackupRecord.fromPartial({ id });
}

interface RestoredData {
  /** Absent: the source is an archive, or another volume's backup. */
  readonly snapshot?: BackupSnapshot | undefined;
  /** All snapshots of its repository. */
  readonly listed?: readonly BackupSnapshot[] | undefined;
  /** What the node has measured, since a restore turns zeros into holes. */
  readonly diskBytes?: number | undefined;
}

/** Belongs in the transaction that records a restore on `nodeId`. */
export function raiseGeneration(tx: Transaction, volume: string, nodeId: string, data: RestoredData): void {
  if (tx.cluster?.backups === undefined && tx.table("backup").get(volume) === undefined) return;
  const record = backupRecordOf(tx, volume);
  const source = { nodeId, mark: "" };
  // If the last snapshot is unconfirmed, it has the very data that this restore rejects, and must not pass for the
  // volume's backup. Raising the counter `requested` asks for a new one.
  const requested = record.requested + Number(record.isUnconfirmed);
  const raised = { generation: record.generation + 1, isRestored: true, isUnconfirmed: false, loss: undefined };
  tx.put("backup", { ...record, ...raised, restored: contentsAfter(record, data), source, requested });
  if (data.snapshot) recordRestoredSnapshot(tx, volume, data.snapshot, data.listed ?? []);
}

/** Makes a restored snapshot the record's latest. `listed`: all snapshots of its repository. */
export function recordRestoredSnapshot(
  tx: Transaction,
  id: string,
  snapshot: BackupSnapshot,
  listed: readonly BackupSnapshot[],
): void {
  const record = backupRecordOf(tx, id);
  // A restored state may not know the last snapshots.
  const lastNumber = listed.reduce((most, { number }) => Math.max(most, number), record.number);
  tx.put("backup", { ...record, restoredSnapshot: { id: snapshot.id, lastNumber } });
  // The user has chosen an older snapshot. A backup of the swarm's state keeps that choice if the swarm is lost.
  if (latestSnapshot(listed, record.restoredSnapshot)?.id !== snapshot.id) requestStateRun(tx);
}

export function requestStateRun(tx: Transaction): void {
  const record = backupRecordOf(tx, stateId);
  tx.put("backup", { ...record, requested: record.requested + 1 });
}

/** Belongs in the transaction that takes a right away. A restore learns of it only from a later state in the target. */
export function saveRevocation(tx: Transaction): void {
  if (tx.cluster?.backups === undefined) return;
  requestStateRun(tx);
  const record = backupRecordOf(tx, stateId);
  tx.put("backup", { ...record, revocationRequest: record.requested });
}

/** Sums up restored data, so that the next backup notices its loss. */
function contentsAfter(
  { last, generation }: BackupRecord,
  { snapshot, diskBytes = 0 }: RestoredData,
): BackupRecord["restored"] {
  const isDump = snapshot?.kind === "dump";
  if ((last ?? snapshot) === undefined) return undefined;
  const hasManyFiles = last?.contents?.hasManyFiles === true && (snapshot?.tree?.files ?? 0) >= manyFiles;
  const bytes = snapshot && isDump ? snapshot.bytes : diskBytes;
  return { generation: generation + 1, bytes, hasManyFiles, isRewritten: false, isDump };
}

/**
 * Notes that the generation continues on the new home, if it did on the former one. Belongs in the transaction that
 * ends a move. `row` still has the former home.
 */
export function passSourceOn(tx: Transaction, row: Volume, nodeId: string): void {
  const record = tx.table("backup").get(row.id);
  if (record === undefined) return;
  tx.put("backup", { ...record, source: continuesBackups(record, row) ? { nodeId, mark: "" } : undefined });
}
