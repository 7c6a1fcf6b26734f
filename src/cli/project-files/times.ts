// Tells from a file's timestamps whether a user has set its mode on purpose, as with `chmod`.

import { lstatSync } from "node:fs";

/**
 * Whether the last change of the entry was one of its attributes, as by `chmod`, even to the mode that it had. A copy
 * with preserved times does not count, and neither does a change of the owner.
 */
export function wasModeSet(path: string, owner?: number): boolean {
  const stats = lstatSync(path, { bigint: true, throwIfNoEntry: false });
  if (stats === undefined || (owner !== undefined && Number(stats.uid) !== owner)) return false;
  return stats.ctimeNs > stats.mtimeNs && stats.mtimeNs >= stats.birthtimeNs;
}
