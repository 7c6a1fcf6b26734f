// The names of records and repositories. Users read the repositories with plain restic, so the names never change.

import type { RestoredSnapshot } from "../../gen/skep/v1/backup_record.ts";
import { directoryKey } from "../volumes/directories.ts";
import { type BackupSnapshot, stateRepositoryName, volumeRepositoryName } from "./restic.ts";

/** The ID of the backup record for the swarm's own state. No volume can have this name. */
export const stateId = "@state";

/** Its newest snapshot says which swarm may write to the target. */
export const claimsRepositoryName = "claims";

/** Its snapshots hold the layers of the stored images. */
export const imagesRepositoryName = "images";

/** The ID of the backup record for a project's *checkout*: its bind-mounted paths that no volume backup includes. */
export const checkoutIdOf = (stack: string): string => `@files:${stack}`;
export const isCheckoutId = (id: string): boolean => /^@files:[^/\p{Cc}]{1,200}$/u.test(id);

export function repositoryNameOf(id: string): string {
  // The underscore avoids a clash with a volume's repository, because no volume's name starts with one.
  if (isCheckoutId(id)) return `volume-_${directoryKey(id)}`;
  return id === stateId ? stateRepositoryName : volumeRepositoryName(id);
}

/** Only such a name may become a part of a repository's address. */
export function isVolumeName(name: string): boolean {
  return /^[a-zA-Z0-9][\w.-]{0,199}$/.test(name);
}

/** What a restore takes unless the user names a snapshot. `snapshots`: in the order of `Restic.snapshots`. */
export function latestSnapshot(
  snapshots: readonly BackupSnapshot[],
  restored?: RestoredSnapshot,
): BackupSnapshot | undefined {
  return restoredLatest(snapshots, restored) ?? snapshots.findLast(({ isUnconfirmed }) => !isUnconfirmed);
}

/**
 * The snapshot that was last restored, unless a backup was confirmed since. Whoever restores an older snapshot rejects
 * the ones after it: of 1, 2 and 3, a restore of 1 makes it the latest until there is a 4.
 */
export function restoredLatest(
  snapshots: readonly BackupSnapshot[],
  restored: RestoredSnapshot | undefined,
): BackupSnapshot | undefined {
  if (!restored || snapshots.some((each) => each.number > restored.lastNumber && !each.isUnconfirmed)) return undefined;
  return snapshots.find(({ id }) => id === restored.id);
}

/**
 * A made-up volume name for a project's files, such as `files-shop`. Each transfer request to a node must name a
 * volume, and here the name only tells the requests apart.
 */
export const checkoutTransferOf = (stack: string): string => `files-${stack.replace(/[^\w.-]/g, "-")}`;
