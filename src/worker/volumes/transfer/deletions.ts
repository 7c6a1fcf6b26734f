// A directory's deleted project files travel as a label, because moves, archives and backups all carry labels. The data
// matters more than that list, so an error here fails no transfer.

import { type Log, messageOf } from "../../../base/index.js";
import type { EngineVolume } from "../../../engine/index.js";
import { isBindFolder } from "../../../model/index.js";
import type { SyncedDirectories } from "../../project-files/storage.js";
import { stagingTreePath } from "./files.js";

export const deletionsLabel = "skep.deleted-files";

export interface DeletionModules {
  readonly syncedDirectories?: SyncedDirectories | undefined;
  readonly log: Log;
}

export async function withDeletions(
  volume: EngineVolume,
  { syncedDirectories, log }: DeletionModules,
): Promise<EngineVolume> {
  if (!isBindFolder(volume.name)) return volume;
  const list = await syncedDirectories?.exportDeletions?.(volume.mountpoint).catch(warnAbout(volume, log));
  return list ? { ...volume, labels: { [deletionsLabel]: list } } : volume;
}

export async function keepDeleted(
  list: string,
  staging: EngineVolume,
  target: EngineVolume,
  { syncedDirectories, log }: DeletionModules,
): Promise<void> {
  if (isBindFolder(target.name))
    await syncedDirectories
      ?.importDeletions?.(target.mountpoint, stagingTreePath(staging.mountpoint), list)
      .catch(warnAbout(target, log));
}

function warnAbout({ name }: EngineVolume, log: Log): (error: unknown) => undefined {
  return (error) => {
    // @log Project files that a task has deleted return in the moved or restored directory. Delete them again.
    log.warn("recording deleted project files failed", { path: name, error: messageOf(error) });
  };
}
