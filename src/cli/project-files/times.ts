// Reads from the times of a checkout's files what a user has done to them.

import { lstatSync, readdirSync } from "node:fs";
import { join } from "node:path";

/**
 * Whether the last change of the entry was one of its attributes, as by `chmod`, even to the mode that it had. A copy
 * with preserved times does not count, and neither does a change of the owner.
 */
export function wasModeSet(path: string, owner?: number): boolean {
  const stats = lstatSync(path, { bigint: true, throwIfNoEntry: false });
  if (stats === undefined || (owner !== undefined && Number(stats.uid) !== owner)) return false;
  return stats.ctimeNs > stats.mtimeNs && stats.mtimeNs >= stats.birthtimeNs;
}

/** Whether the directory existed at that time, and has since lost an entry while all its other entries are untouched. */
export function hasLostEntrySince(directory: string, ms: number): boolean {
  const stats = lstatSync(directory, { throwIfNoEntry: false });
  if (!stats?.isDirectory() || !(stats.birthtimeMs > 0 && stats.birthtimeMs < ms && ms < stats.mtimeMs)) return false;
  return readdirSync(directory).every((name) => lstatSync(join(directory, name)).ctimeMs < ms);
}
