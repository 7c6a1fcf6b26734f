// Tells whether a volume still has the data that its backups have.

import type { BackupRecord } from "../../gen/skep/v1/backup_record.ts";
import type { Volume } from "../../gen/skep/v1/volume.ts";

/**
 * Whether the volume on its *home*, the node that has its data, is the one that was backed up. A *mark* tells a volume
 * from a later one with the same name. It decides if there is one, because a host that joins again has a new node ID.
 */
export function continuesBackups({ source }: BackupRecord, { home, copy }: Pick<Volume, "home" | "copy">): boolean {
  if (source === undefined) return false;
  return source.mark === "" ? source.nodeId === home : source.mark === copy?.mark;
}

/** With fewer files, it is normal that all of them are new. Redis and SQLite, for example, rewrite theirs each day. */
export const manyFiles = 20;
/** Below this size, a volume that has shrunk by half is no sign of data loss. */
export const lossBytesMin = 64 * 1024;
/** A few files survive a loss, for example hidden files under `rm *`. */
export const lossSurvivorsMax = 4;
