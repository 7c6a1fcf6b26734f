// Decides whether the next snapshot continues a volume's earlier backups, or starts a new series of them: a generation
// (B1). Pure.
//
// For example, the volume `shop_db` has the snapshots 1 to 40 in generation 1:
//
// 1. The next backup finds the same volume with its data. `nextNumbering` returns snapshot 41 in generation 1.
// 2. Somebody empties the volume. The next snapshot is 42 in generation 2, which is unconfirmed. A restore still uses
//    41.
// 3. If the user confirms that the volume is meant to be empty, the next snapshot counts as the latest backup.

import type { BackupRecord, BackupSource, SuddenLoss } from "../../gen/skep/v1/backup_record.ts";
import { areRivals, type BackupSnapshot, continuesBackups, optionalCopy } from "../../model/index.ts";

export interface FoundData {
  /** What the home has just said. Undefined: the swarm's state. */
  readonly source: BackupSource | undefined;
  readonly isEmpty: boolean;
  readonly loss?: SuddenLoss | undefined;
  /** A user has said that this is the volume's data now. */
  readonly isConfirmed: boolean;
  /** The result of `hasDiverged`. */
  readonly isDiverged?: boolean;
}

export type Numbering = Pick<BackupRecord, "generation" | "number" | "isUnconfirmed">;
type Known = Pick<BackupSnapshot, "generation" | "number">;

/** Whether the record alone tells the generation. Otherwise the repository must be read. */
export function continuesGeneration(record: BackupRecord, found: FoundData): boolean {
  return record.generation > 0 && !record.isRestored && isKnownData(record, found);
}

/**
 * Whether the repository has backups that the record does not know, although they carry this swarm's claim. Then the
 * managers' disks were cloned or rolled back. A later generation counts only once it is confirmed, so that a clone which
 * has stepped aside does not disturb the original.
 */
export function hasDiverged(record: Known, snapshots: readonly BackupSnapshot[], claim: string): boolean {
  const own = snapshots.filter(({ writer }) => writer === claim);
  return own.some((each) => {
    if (each.generation !== record.generation) return each.generation > record.generation && !each.isUnconfirmed;
    return each.number === record.number ? own.some((other) => areRivals(each, other)) : each.number > record.number;
  });
}

/** `snapshots`: those of the repository. They may be left out while `continuesGeneration` holds. */
export function nextNumbering(record: BackupRecord, found: FoundData, snapshots?: readonly Known[]): Numbering {
  const highest = (field: keyof Known): number =>
    snapshots?.reduce((most, each) => Math.max(most, each[field]), 0) ?? 0;
  const number = Math.max(record.number, highest("number")) + 1;
  // If the repository has earlier snapshots, unknown data must not become the latest backup without the user's consent.
  const mayHideBackups = snapshots?.length !== 0 && !found.isConfirmed;
  // A higher generation in the repository is from a time that this record does not know.
  if (continuesGeneration(record, found) && highest("generation") <= record.generation)
    return { generation: record.generation, number, isUnconfirmed: record.isUnconfirmed && mayHideBackups };
  // A new generation needs no confirmation if the data is known: the swarm's own state, or what a restore has put
  // there.
  const isTrusted =
    (found.source === undefined ? !record.isUnconfirmed : record.isRestored) && isKnownData(record, found);
  // A restore has already raised the record's generation.
  const generation = Math.max(record.generation + (record.isRestored ? 0 : 1), highest("generation") + 1);
  return { generation, number, isUnconfirmed: !isTrusted && mayHideBackups };
}

/**
 * Whether the data continues its backups. A *mark* tells a volume from a later one with the same name. An emptied
 * volume keeps its mark, so that case is checked separately.
 */
function isKnownData(record: BackupRecord, { source, isEmpty, loss, isDiverged }: FoundData): boolean {
  if (isDiverged) return false;
  if (source === undefined) return true;
  if (loss) return false;
  const isEmptied = isEmpty && record.last?.isEmpty === false && !record.isUnconfirmed;
  return !isEmptied && continuesBackups(record, { home: source.nodeId, copy: { ...optionalCopy, mark: source.mark } });
}
