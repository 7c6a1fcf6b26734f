// How much disk space a backup or a restore must leave free for the tasks, which write to the same disk.

import type { TreeSize } from "../../gen/skep/v1/transfer.ts";
import { copyReserveBytes } from "../volumes/copier.ts";

/** @limit Backups: space that a scratch copy leaves free, unless half of the free space is less */
const taskRoomBytes = 2 * 1024 * 1024 * 1024;
const taskRoomFiles = 100_000;

/** What must stay free while a scratch copy exists. `free`: before the copy began. */
export function roomForTasks(free: TreeSize): TreeSize {
  return { bytes: Math.min(taskRoomBytes, free.bytes / 2), files: Math.min(taskRoomFiles, free.files / 2) };
}

/**
 * Whether a scratch copy would stay well clear of the tasks' space: it takes at most a tenth of what is free, or leaves
 * 1.5 times the tasks' reserve. Work that no user has asked for makes a copy only in that case.
 */
export function hasSpareRoom(size: TreeSize, free: TreeSize): boolean {
  const fits = (needed: number, left: number, kept: number): boolean =>
    needed <= Math.max(left / 10, left - 1.5 * kept);
  return (
    fits(size.bytes, free.bytes - copyReserveBytes, taskRoomBytes) &&
    // A file system without a limit on inodes reports 0.
    (free.files === 0 || fits(size.files, free.files, taskRoomFiles))
  );
}

/**
 * What must stay free during a restore of `bytes`, which is 0 if unknown. A restore beside existing data
 * (`isSecondCopy`) leaves the tasks their usual space. A restore of the only copy must fit even on a disk that the data
 * nearly filled before, so it keeps free only a part of what it would leave anyway.
 */
export function roomDuringRestore(bytes: number, free: TreeSize, isSecondCopy: boolean): TreeSize {
  const kept = roomForTasks(
    isSecondCopy ? free : { bytes: Math.max(0, Math.min(free.bytes - bytes, free.bytes / 10)), files: free.files / 50 },
  );
  return { bytes: Math.floor(kept.bytes), files: Math.floor(kept.files) };
}

/** Whether the tasks would have less than their space after a restore of `bytes`. */
export function crowdsTasks(bytes: number, freeBytes: number): boolean {
  return freeBytes - bytes < roomForTasks({ bytes: freeBytes, files: 0 }).bytes;
}
