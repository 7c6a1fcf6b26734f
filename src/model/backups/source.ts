// Tells whether a volume still has the data that its backups have.

import type { BackupRecord } from "../../gen/skep/v1/backup_record.ts";
import type { Volume } from "../../gen/skep/v1/volume.ts";

/** Whether the copy on the home is the record's source. A host that joins again has a new id, and the same mark. */
export function continuesBackups({ source }: BackupRecord, { home, copy }: Pick<Volume, "home" | "copy">): boolean {
  if (source === undefined) return false;
  return source.mark === "" ? source.nodeId === home : source.mark === copy?.mark;
}

/** Programs with fewer files, such as Redis and SQLite, write all of them each day. */
export const manyFiles = 20;
/** Smaller data halves by chance. */
export const lossBytesMin = 64 * 1024;
/** A few files survive a loss, for example hidden files under `rm *`. */
export const lossSurvivorsMax = 4;
