// The names of records and repositories. Users read the repositories with plain restic, so the names never change.

import { type BackupSnapshot, stateRepositoryName, volumeRepositoryName } from "./restic.js";

/** The id of the state's record. No volume can have this name. */
export const stateId = "@state";

/** Its newest snapshot says which swarm may write to the target. */
export const claimsRepositoryName = "claims";

/** Its snapshots hold the layers of the stored images. */
export const imagesRepositoryName = "images";

export function repositoryNameOf(id: string): string {
  return id === stateId ? stateRepositoryName : volumeRepositoryName(id);
}

/** Only such a name may become a part of a repository's address. */
export function isVolumeName(name: string): boolean {
  return /^[a-zA-Z0-9][\w.-]{0,199}$/.test(name);
}

/** What a restore takes unless the user names a snapshot. `snapshots`: in the order of `Restic.snapshots`. */
export function latestSnapshot<T extends Pick<BackupSnapshot, "isUnconfirmed">>(
  snapshots: readonly T[],
): T | undefined {
  return snapshots.findLast(({ isUnconfirmed }) => !isUnconfirmed);
}
