// Saves volumes on top of their last snapshots, from which restic takes the content of the unchanged files.

import { isKind, messageOf, SwarmError } from "../../base/index.ts";
import type { Repository, UploadedSnapshot } from "../../gen/skep/v1/transfer.ts";
import type { Restic, SnapshotFacts } from "../../model/index.ts";
import type { SparseCopy, Step, VolumeFiles } from "../volumes/transfer/files.ts";

interface Upload {
  readonly restic: Restic;
  readonly repository: Repository;
  readonly path: string;
  readonly facts: SnapshotFacts;
  readonly attachment: string | undefined;
}

/**
 * Saves a staging copy in which each unchanged file is a *placeholder*: a hole with the file's length and mtime, which
 * restic should skip. It reads the zeros instead if the repository has lost that file. So the snapshot is a *draft*,
 * which is no backup, until the count of skipped files is right. Neither a crash nor a target that refuses deletions
 * then leaves a wrong backup.
 */
export function saveSparseCopy(sparse: SparseCopy, upload: Upload, step: Step): Promise<UploadedSnapshot> {
  const { restic, repository, path, facts, attachment } = upload;
  const { signal, onProgress } = step;
  return restic.withCache(repository, async () => {
    const parent = { id: await parentOf(sparse, upload, signal), unchangedFiles: sparse.unchangedFiles };
    const draft = await restic.saveDirectory(repository, path, facts, { signal, onProgress, parent, attachment });
    const isOnlyDraft = parent.id === sparse.parentId;
    return { ...draft, id: await restic.publishDraft(repository, draft.id, facts, signal, { isOnlyDraft }) };
  });
}

/**
 * restic can tell a placeholder only by its length and mtime, so it would skip a changed file that has kept both.
 * If there may be such a file, a draft of the unchanged files takes the parent's place.
 */
async function parentOf(
  sparse: SparseCopy,
  { restic, repository, facts }: Upload,
  signal: AbortSignal,
): Promise<string> {
  if (!sparse.hasLookalikes) return sparse.parentId;
  const call = { signal, parent: { id: sparse.parentId, unchangedFiles: sparse.unchangedFiles } };
  // Plain restic must not take the draft for the latest snapshot, also on a target that keeps it.
  const earlier = { ...facts, timeMs: Math.max(0, facts.timeMs - 1) };
  return (await sparse.withoutChanges((only) => restic.saveDirectory(repository, only, earlier, call))).id;
}

/**
 * Runs work that needs the last snapshots of these volumes. If they may have caused its failure, the node forgets them.
 * The leader then repeats the run, which reads all files, and so brings back what a repository has lost.
 */
export async function onParents<T>(volumes: readonly string[], files: VolumeFiles, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    const kinds = ["NotFound", "FailedPrecondition", "Unknown"] as const;
    if (volumes.length === 0 || !kinds.some((kind) => isKind(error, kind))) throw error;
    for (const volume of volumes) await files.increments?.forget(volume);
    if (isKind(error, "NotFound")) throw error;
    throw new SwarmError("Aborted", `the next attempt will read all files, because ${messageOf(error)}`);
  }
}
