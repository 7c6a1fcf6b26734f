// The state of a synced path travels as a label, because moves, archives and backups all carry labels. The data matters
// more than that state, so an error here fails no transfer.
//
// A move sends the whole state in its label. A stored label must be short, so an archive or a backup gets a long state
// twice: whole in its attachment, and less exact in its label.

import { type Log, messageOf, tryParseJson } from "../../../base/index.ts";
import type { EngineVolume } from "../../../engine/index.ts";
import { attachmentBytesMax, isBindDirectory, isDirectoryPath, isWithin } from "../../../model/index.ts";
import type { SyncedDirectories } from "../../project-files/storage.ts";
import { type ArchiveFacts, stagingTreePath } from "./files.ts";

/**
 * A *synced path* is a bind mount that Skep updates with project files. Its *state* lists the files that a task has
 * deleted, so that they do not return after a move or a restore.
 */
export const syncStateLabel = "skep.deleted-files";
/** The labels become tags of each snapshot. */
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

type StoredState = Pick<ArchiveFacts, "labels" | "attachment">;

/** The volume's labels for an archive or a backup, with the state of a synced path. */
export async function storedStateOf(volume: EngineVolume, modules: SyncStateModules): Promise<StoredState> {
  const { labels } = await withSyncState(volume, modules);
  const list = isBindDirectory(volume.name) ? labels[syncStateLabel] : undefined;
  const short = list && modules.syncedDirectories?.shortenState?.(list);
  return !short || short === list ? { labels } : { labels: { ...labels, [syncStateLabel]: short }, attachment: list };
}

/** The labels of a restored volume, with the whole state. */
export function restoredLabelsOf({ labels = {}, attachment }: Partial<StoredState>): EngineVolume["labels"] {
  return attachment ? { ...labels, [syncStateLabel]: attachment } : labels;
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

/**
 * Describes each synced one of a project's paths for their backup. The labels are named after the paths. The attachment
 * has the states that the labels lack or shorten, as JSON.
 */
export async function syncStatesOf(
  paths: readonly string[],
  { syncedDirectories, log }: SyncStateModules,
): Promise<StoredState> {
  const labels: Record<string, string> = {};
  const attached: Record<string, string> = {};
  for (const path of paths) {
    const list = await syncedDirectories?.exportState?.(path).catch(warnAbout(path, log));
    if (!list) continue;
    const short = syncedDirectories?.shortenState?.(list) ?? list;
    if (asciiJson({ ...labels, [path]: short }).length <= statesBytesMax) labels[path] = short;
    if (labels[path] === list) continue;
    if (asciiJson({ ...attached, [path]: list }).length <= attachmentBytesMax) attached[path] = list;
    else if (!labels[path]) warnAbout(path, log)(new Error("the backup has no room for the state of more paths"));
  }
  return { labels, attachment: Object.keys(attached).length > 0 ? asciiJson(attached) : undefined };
}

/** Call it for the paths that such a backup has restored. */
export async function keepSyncStates(
  paths: readonly string[],
  { labels, attachment = "{}" }: StoredState,
  { syncedDirectories, log }: SyncStateModules,
): Promise<void> {
  const states: object = Object.assign({ ...labels }, tryParseJson(attachment));
  for (const [path, list] of Object.entries(states))
    if (typeof list === "string" && isDirectoryPath(path) && paths.some((each) => isWithin(path, each)))
      await syncedDirectories?.importState?.(path, path, list).catch(warnAbout(path, log));
}

function asciiJson(value: object): string {
  return JSON.stringify(value).replace(/[^ -~]/g, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

function warnAbout(name: string, log: Log): (error: unknown) => undefined {
  return (error) => {
    // @log Project files that a task has deleted return in the moved or restored directory. Delete them again.
    log.warn("recording deleted project files failed", { path: name, error: messageOf(error) });
  };
}
