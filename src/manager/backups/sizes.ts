// Measures the space that each volume's backups take in the target, for the monthly usage.

import { messageOf, millis, wallTime, within } from "../../base/index.ts";
import type { BackupRecord } from "../../gen/skep/v1/backup_record.ts";
import { downloadsArePaused, stateId } from "../../model/index.ts";
import type { BackupModules } from "./modules.ts";
import { Target } from "./target.ts";

/** A measurement downloads the repository's index and listings, so there is about one a day. */
const ageMaxMs = 23 * 3_600_000;
const forReadMs = 5_000;
const allMs = 3_600_000;

/**
 * Never rejects: a record that cannot be measured keeps its size. `isForRead`: a user is waiting for the report, so
 * only the records without a size are measured, and only for a few seconds.
 */
export async function measureBackups(modules: BackupModules, isForRead: boolean, signal: AbortSignal): Promise<void> {
  const { store, writer, clock, log } = modules;
  const settings = store.cluster?.backups;
  if (settings === undefined) return;
  const target = new Target(settings, modules);
  const isDue = ({ id, last, size, check }: BackupRecord): boolean => {
    if (id === stateId || last === undefined || downloadsArePaused(check, clock.now())) return false;
    return size === undefined || (!isForRead && Math.abs(clock.now() - millis(size.at)) > ageMaxMs);
  };
  const measure = async ({ id }: BackupRecord, limited: AbortSignal): Promise<void> => {
    const size = {
      bytes: await target.restic.storedBytes(target.repositoryOf(id), limited),
      at: wallTime(clock.now()),
    };
    await writer.update((tx) => {
      const record = tx.table("backup").get(id);
      if (record) tx.put("backup", { ...record, size });
    });
  };
  const noteFailure = (error: unknown) => log.debug("backups not measured", { reason: messageOf(error) });
  const measureAll = async (limited: AbortSignal): Promise<void> => {
    for (const record of [...store.table("backup").all()].filter(isDue))
      if (!limited.aborted) await measure(record, limited).catch(noteFailure);
  };
  await within(clock, isForRead ? forReadMs : allMs, measureAll, signal).catch(noteFailure);
}
