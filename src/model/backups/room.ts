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

/** Whether a scratch copy would stay well clear of the tasks' space. Work that nobody asked for makes no other copy. */
export function hasSpareRoom(size: TreeSize, free: TreeSize): boolean {
  const fits = (needed: number, left: number, kept: number): boolean =>
    needed <= Math.max(left / 10, left - 1.5 * kept);
  return (
    fits(size.bytes, free.bytes - copyReserveBytes, taskRoomBytes) &&
    (free.files === 0 || fits(size.files, free.files, taskRoomFiles))
  );
}

/**
 * What must stay free during a restore of `bytes`, which is 0 if unknown. A second copy leaves the tasks their space.
 * The only copy must fit where it was, so it gives way only when the tasks use up what it would leave.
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
