// Finds a sudden loss of data, by comparing a volume with its last backup (B1). Pure.
//
// A small database that starts empty is as large as before, so the age of the files counts too. A loss that a user has
// accepted becomes the volume's usual cleanup, and raises no alarm while it recurs.

import { millis } from "../../base/index.ts";
import type {
  BackupRecord,
  LastSnapshot,
  SnapshotContents,
  SuddenLoss,
  UsualCleanup,
} from "../../gen/skep/v1/backup_record.ts";
import type { FileAges } from "../../gen/skep/v1/transfer.ts";
import { lossBytesMin, lossSurvivorsMax, manyFiles } from "../../model/index.ts";

/** @limit Backups: period in which an accepted data loss can recur without an alert */
const cleanupMs = 35 * 86_400_000;
const bytesMin = { files: lossBytesMin, dump: 512 };

export type Contents = Omit<SnapshotContents, "generation">;

/** Sums up what a node has found. `ages` is absent for a dump. */
export function contentsOf(bytes: number, ages?: FileAges): Contents {
  // Hardly any file is older than the last backup, as when a database has been initialized again.
  const isRewritten = ages !== undefined && ages.older <= lossSurvivorsMax;
  return { bytes, hasManyFiles: (ages?.all ?? 0) >= manyFiles, isRewritten };
}

/** Returns the size below which the data counts as lost. */
export function leastBytes(record: BackupRecord, isDump: boolean, nowMs: number): number {
  const bytes = Math.min(baselineOf(record, isDump)?.bytes ?? 0, cleanupOf(record, nowMs)?.bytes ?? Infinity);
  // Less than half of the last size is a loss, unless the data was too small to judge.
  return bytes < bytesMin[isDump ? "dump" : "files"] ? 0 : Math.floor(bytes / 2);
}

/** Returns the loss since the last backup, unless it is the usual cleanup. */
export function suddenLoss(
  record: BackupRecord,
  now: Contents,
  isDump: boolean,
  nowMs: number,
): SuddenLoss | undefined {
  const before = baselineOf(record, isDump);
  if (before === undefined) return undefined;
  const isRewritten = before.hasManyFiles && now.isRewritten;
  // The data has shrunk to less than half, or nearly all of its many files were replaced.
  const isLost = now.bytes < leastBytes(record, isDump, nowMs) || (isRewritten && !cleanupOf(record, nowMs)?.rewrites);
  return isLost ? { beforeBytes: before.bytes, bytes: now.bytes, isRewritten, isDump } : undefined;
}

/** Whether the usual cleanup leaves next to nothing, so that an empty volume is no news. */
export function isUsuallyEmptied(record: BackupRecord, nowMs: number): boolean {
  return (cleanupOf(record, nowMs)?.bytes ?? Infinity) < bytesMin.files;
}

/** Turns an accepted loss into the usual cleanup, and prolongs a cleanup that has recurred in `last`. */
export function afterSnapshot(record: BackupRecord, last: LastSnapshot): Pick<BackupRecord, "loss" | "cleanup"> {
  const { loss } = record;
  const { at, contents, isDump } = last;
  const cleanup = cleanupOf(record, millis(at));
  // While `isUnconfirmed`, no user has accepted the present data. So a `loss` after this line is an accepted one.
  if (record.isUnconfirmed || contents === undefined) return { loss, cleanup };
  if (loss) {
    // The user may have fixed the dump's command, and its broken output must not become usual.
    const bytes = loss.isDump ? contents.bytes : loss.bytes;
    return { loss: undefined, cleanup: { at, bytes, rewrites: loss.isRewritten || cleanup?.rewrites === true } };
  }
  const hasRecurred = suddenLoss({ ...record, cleanup: undefined }, contents, isDump, millis(at)) !== undefined;
  return { loss, cleanup: cleanup && hasRecurred ? { ...cleanup, at } : cleanup };
}

/** Returns the contents of the last backup or restore, if the next backup continues it. */
export function baselineOf(
  { last, generation, isUnconfirmed, isRestored, restored }: BackupRecord,
  isDump: boolean,
): Contents | undefined {
  if (isUnconfirmed) return undefined;
  // A *generation* is a series of snapshots of the same data. Sizes from another one say nothing about this data.
  const known = [last?.contents, restored].find((each) => each?.generation === generation);
  // The size of a database dump cannot be compared with that of files.
  if ((known?.isDump ?? last?.isDump ?? false) !== isDump) return undefined;
  if (known || last?.contents || isRestored) return known;
  // A record in the stored format 4 has only a length. For files that includes their holes, so only a dump's is used.
  return last && isDump ? contentsOf(last.bytes) : undefined;
}

function cleanupOf({ cleanup }: BackupRecord, nowMs: number): UsualCleanup | undefined {
  return cleanup && nowMs - millis(cleanup.at) <= cleanupMs ? cleanup : undefined;
}
