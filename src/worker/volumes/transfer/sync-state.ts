// The state of a synced path travels as a label, because moves, archives and backups all carry labels. The data matters
// more than that state, so an error here fails no transfer.

import { type Log, messageOf } from "../../../base/index.js";
import type { EngineVolume } from "../../../engine/index.js";
import { isBindDirectory, isDirectoryPath, isWithin } from "../../../model/index.js";
import type { SyncedDirectories } from "../../project-files/storage.js";
import { stagingTreePath } from "./files.js";

export const syncStateLabel = "skep.deleted-files";
/**
 * The labels become tags of each snapshot.
 * @limit Backups: size of the edits and owners of project files that a checkout's backup records; the node logs the rest
 */
const statesBytesMax = 64 * 1024;

export interface SyncStateModules {
  readonly syncedDirectories?: SyncedDirectories | undefined;
  readonly log: Log;
}

export async function withSyncState(
  volume: EngineVolume,
  { syncedDirectories, log }: SyncStateModules,
): Promise<EngineVolume> {
  if (!isBindDirectory(volume.name)) return volume;
  const list = await syncedDirectories?.exportState?.(volume.mountpoint).catch(warnAbout(volume.name, log));
  return list ? { ...volume, labels: { [syncStateLabel]: list } } : volume;
}

export async function keepSyncState(
  list: string,
  staging: EngineVolume,
  target: EngineVolume,
  { syncedDirectories, log }: SyncStateModules,
): Promise<void> {
  if (isBindDirectory(target.name))
    await syncedDirectories
      ?.importState?.(target.mountpoint, stagingTreePath(staging.mountpoint), list)
      .catch(warnAbout(target.name, log));
}

/** Returns the labels for a backup of a project's paths: the state of each synced one, by its path. */
export async function syncStatesOf(paths: readonly string[], { syncedDirectories, log }: SyncStateModules) {
  const labels: Record<string, string> = {};
  let bytes = 0;
  for (const path of paths) {
    const list = await syncedDirectories?.exportState?.(path).catch(warnAbout(path, log));
    if (!list) continue;
    if (bytes + path.length + list.length > statesBytesMax) {
      warnAbout(path, log)(new Error("the backup has no room for the edits and owners of more paths"));
      continue;
    }
    bytes += path.length + list.length;
    labels[path] = list;
  }
  return labels;
}

/** Call it for the paths that such a backup has restored. */
export async function keepSyncStates(
  paths: readonly string[],
  labels: EngineVolume["labels"],
  { syncedDirectories, log }: SyncStateModules,
): Promise<void> {
  for (const [path, list] of Object.entries(labels))
    if (isDirectoryPath(path) && paths.some((each) => isWithin(path, each)))
      await syncedDirectories?.importState?.(path, path, list).catch(warnAbout(path, log));
}

function warnAbout(name: string, log: Log): (error: unknown) => undefined {
  return (error) => {
    // @log Project files that a task has deleted return in the moved or restored directory. Delete them again.
    log.warn("recording deleted project files failed", { path: name, error: messageOf(error) });
  };
}
