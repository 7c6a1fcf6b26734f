// Gives each volume a random ID, its *mark*, which tells it from a later volume with the same name.
//
// The mark is a symlink beside the volume's `_data` directory. No container sees it, the engine removes it with the
// volume, and a copy of the engine's data root keeps it. A short symlink needs no block of the disk.

import { lstat, open, readdir, readlink, rm, symlink, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { makeDirectories } from "../../base/host/index.ts";
import { type Clock, newId, type Random } from "../../base/index.ts";
import type { EngineVolume } from "../../engine/index.ts";
import type { DiskStamp, VolumeMarks } from "../volumes/marks.ts";
import { HostDiskStamp } from "./disk-stamp.ts";

/**
 * Removals through Skep's socket that a node remembers.
 * The leader reads a note within a minute.
 */
const removalsMax = 1_000;
const markPattern = /^[a-z0-9]{1,64}$/;

export class HostVolumeMarks implements VolumeMarks {
  readonly diskStamp: DiskStamp;
  readonly #removals: string;
  readonly #random: Random;

  constructor(dataDir: string, random: Random, clock: Clock) {
    this.diskStamp = new HostDiskStamp(join(dataDir, "disk-stamp"), clock);
    this.#removals = join(dataDir, "removed-volumes");
    this.#random = random;
  }

  /** The volume's mark. Empty: it has none yet. Undefined: it cannot have one, or the mark cannot be read. */
  async read({ driver, mountpoint }: EngineVolume): Promise<string | undefined> {
    if (driver !== "local" || basename(mountpoint) !== "_data") return undefined;
    const mark = await readlink(markPath(mountpoint)).catch(() => undefined);
    if (mark !== undefined) return markPattern.test(mark) ? mark : undefined;
    const names = await readdir(dirname(mountpoint)).catch(() => undefined);
    return names?.includes(markName) === false ? "" : undefined;
  }

  /** As `read`, but first gives a volume without a mark the mark `wanted`, or a random one. */
  async ensure(volume: EngineVolume, wanted?: string): Promise<string | undefined> {
    const mark = await this.read(volume);
    if (mark !== "") return mark;
    try {
      await symlink(wanted || newId(this.#random), markPath(volume.mountpoint));
      await syncDirectory(dirname(volume.mountpoint));
    } catch {
      // The disk is full, or another request was faster.
    }
    return this.read(volume);
  }

  /** Notes that a user has removed the volume through Skep, so that the leader does not take it for lost. */
  async setRemoved(mark: string, isRemoved: boolean): Promise<void> {
    if (!isRemoved) return rm(join(this.#removals, mark), { force: true });
    await makeDirectories(this.#removals);
    await this.#dropOldest();
    await writeFile(join(this.#removals, mark), "");
    await syncDirectory(this.#removals);
  }

  async isRemoved(mark: string): Promise<boolean> {
    return markPattern.test(mark) && (await lstat(join(this.#removals, mark)).catch(() => undefined)) !== undefined;
  }

  async #dropOldest(): Promise<void> {
    const paths = (await readdir(this.#removals)).map((name) => join(this.#removals, name));
    if (paths.length < removalsMax) return;
    const notes = await Promise.all(paths.map(async (path) => ({ path, atMs: (await lstat(path)).mtimeMs })));
    for (const { path } of notes.sort((a, b) => b.atMs - a.atMs).slice(removalsMax - 1))
      await rm(path, { force: true });
  }
}

const markName = "skep-id";

function markPath(mountpoint: string): string {
  return join(dirname(mountpoint), markName);
}

async function syncDirectory(path: string): Promise<void> {
  const directory = await open(path, "r");
  try {
    await directory.sync();
  } finally {
    await directory.close();
  }
}
