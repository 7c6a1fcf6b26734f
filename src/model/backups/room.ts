// How much of a disk a backup may borrow. The tasks write to the same disk, and they come first.

import type { TreeSize } from "../../gen/skep/v1/transfer.js";
import { copyReserveBytes } from "../volumes/copier.js";

/** @limit Backups: space that a scratch copy leaves free, unless half of the free space is less */
const taskRoomBytes = 2 * 1024 * 1024 * 1024;
const taskRoomFiles = 100_000;

/** What must stay free while a scratch copy exists. `free`: before the copy began. */
export function roomForTasks(free: TreeSize): TreeSize {
  return { bytes: Math.min(taskRoomBytes, free.bytes / 2), files: Math.min(taskRoomFiles, free.files / 2) };
}

/** Whether a scratch copy would stay well clear of the tasks' room. Work that nobody asked for makes no other copy. */
export function hasSpareRoom(size: TreeSize, free: TreeSize): boolean {
  const fits = (needed: number, left: number, kept: number): boolean =>
    needed <= Math.max(left / 10, left - 1.5 * kept);
  return (
    fits(size.bytes, free.bytes - copyReserveBytes, taskRoomBytes) &&
    (free.files === 0 || fits(size.files, free.files, taskRoomFiles))
  );
}
