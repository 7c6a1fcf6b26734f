// Saves the stored images that revisions name, and restores those that every manager has lost. Their rows are part
// of the state, and each row names the snapshot that has its layers.

import { exponentialMs, isKind, messageOf, SwarmError, sleep } from "../../base/index.ts";
import type { Image } from "../../gen/skep/v1/images.ts";
import type { BackupSnapshot } from "../../model/index.ts";
import { LeaderLoop, neededImageIds, type View } from "../../store/index.ts";
import type { BackupModules } from "./modules.ts";
import { Target } from "./target.ts";

const rowsPerWrite = 50;
const checkEveryMs = 2_000;
const retry = { firstMs: 10_000, maxMs: 600_000 };

/**
 * Makes no snapshot while the newest one has all images. `hasErased`: a stack was just erased, so any existing snapshot
 * must be followed by one without its images. An image's `holders` are the managers that store it.
 */
export async function saveImages(
  target: Target,
  generation: number,
  modules: BackupModules,
  signal: AbortSignal,
  hasErased = false,
): Promise<void> {
  const { store, writer, imageFiles } = modules;
  const images = namedImages(store).filter(({ holders }) => holders.length > 0);
  if (imageFiles === undefined || (images.length === 0 && !hasErased)) return;
  const snapshots = await imageSnapshots(target, signal);
  const newest = snapshots?.at(-1);
  const isCurrent = hasErased
    ? newest === undefined
    : images.every(({ backupSnapshot }) => backupSnapshot === newest?.id);
  if (isCurrent) return;
  if (snapshots === undefined) await target.restic.create(target.images, signal);
  const facts = target.factsOf("files", {
    generation: Math.max(generation, newest?.generation ?? 0),
    number: (newest?.number ?? 0) + 1,
  });
  const saved = await imageFiles.blobs.lend(digestsOf(images), (directory) =>
    target.restic.saveDirectory(target.images, directory, facts, { signal }),
  );
  for (let at = 0; at < images.length; at += rowsPerWrite) {
    await writer.update((tx) => {
      for (const { id } of images.slice(at, at + rowsPerWrite)) {
        const row = tx.table("image").get(id);
        if (row) tx.put("image", { ...row, backupSnapshot: saved.id });
      }
    });
  }
}

/** Undefined: no image was ever saved to this target. */
export function imageSnapshots(target: Target, signal: AbortSignal): Promise<readonly BackupSnapshot[] | undefined> {
  return target.restic.snapshots(target.images, signal).catch((error: unknown) => {
    if (isKind(error, "NotFound")) return undefined;
    throw error;
  });
}

/** Restores lost images. It only reads the target, so it also runs in a restored swarm whose backups are suspended. */
export class ImageRestorer extends LeaderLoop<BackupModules> {
  readonly tables = ["image"] as const;
  readonly #jobs = this.newJobs(1);

  override onChanges(): void {
    this.wakeWithin(checkEveryMs);
  }

  async work(): Promise<void> {
    if (lostImages(this.modules.store).length > 0) this.#jobs.start("restore", (signal) => this.#restore(signal));
  }

  async #restore(signal: AbortSignal): Promise<void> {
    const { store, clock, log } = this.modules;
    for (let failures = 0; lostImages(store).length > 0;) {
      const { backups } = store.cluster ?? {};
      const errors = backups ? await restoreAll(new Target(backups, this.modules), this.modules, signal) : [];
      signal.throwIfAborted();
      // @log The leader retries. Deploying from source also rebuilds an image.
      for (const error of errors) log.warn("restoring images from the backup failed", { reason: messageOf(error) });
      failures = errors.length === 0 ? 0 : failures + 1;
      // The rows need a moment to show the new holder.
      await sleep(clock, exponentialMs(retry, Math.max(1, failures)), signal);
    }
  }
}

/** Resolves with the failures. */
async function restoreAll(
  target: Target,
  { store, log, imageFiles }: BackupModules,
  signal: AbortSignal,
): Promise<readonly unknown[]> {
  const errors: unknown[] = [];
  for (const [id, images] of Map.groupBy(lostImages(store), ({ backupSnapshot }) => backupSnapshot)) {
    try {
      const snapshot = (await imageSnapshots(target, signal))?.find((each) => each.id === id);
      if (snapshot === undefined)
        throw new SwarmError(
          "NotFound",
          `the backup target has no backup of stored images with the snapshot ID ${id.slice(0, 8)}`,
        );
      await imageFiles?.blobs.adopt(digestsOf(images), snapshot.bytes, async (directory) => {
        await target.restic.restoreDirectory(target.images, id, directory, { signal });
      });
      log.info("images restored from the backup", { count: images.length, snapshot: id.slice(0, 8) });
    } catch (error) {
      errors.push(error);
    }
  }
  return errors;
}

function namedImages(view: View): readonly Image[] {
  return [...neededImageIds(view)].flatMap((id) => view.table("image").get(id) ?? []);
}

function lostImages(view: View): readonly Image[] {
  return namedImages(view).filter(({ holders, backupSnapshot }) => holders.length === 0 && backupSnapshot !== "");
}

function digestsOf(images: readonly Image[]): readonly string[] {
  return [...new Set(images.flatMap(({ blobs }) => blobs.map(({ digest }) => digest)))];
}
