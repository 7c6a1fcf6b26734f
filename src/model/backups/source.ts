// Tells whether a volume still has the data that its backups have.

import type { BackupRecord } from "../../gen/skep/v1/backup_record.js";
import type { Volume } from "../../gen/skep/v1/volume.js";

/** Whether the copy on the home is the record's source. */
export function continuesBackups({ source }: BackupRecord, { home, copy }: Volume): boolean {
  return source !== undefined && source.nodeId === home && (source.mark === "" || source.mark === copy?.mark);
}
