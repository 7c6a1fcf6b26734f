// Prepares an overlay file system on top of a volume that is in use, for `service run --private-writes`. It declines if
// the mount would fail, or would hide a socket or a file lock.

import { chmod, chown, lstat, opendir, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import type { OverlayLayers } from "../volumes/copies.ts";
import { run } from "../volumes/transfer/host/programs.ts";

/** Files of a retained volume that a `service run` checks for sockets and locks. */
const entriesMax = 2_000;

/** Resolves with the options of the mount. Undefined: the overlay would not work, or would hide a socket or a lock. */
export async function prepareOverlay(
  { lower, upper, work }: OverlayLayers,
  signal: AbortSignal,
): Promise<string | undefined> {
  // The options of the mount cannot hold a path with a comma, a colon or a backslash.
  if ([lower, upper, work].some((path) => !/^\/[^,:\\]+$/.test(path))) return undefined;
  const options = `lowerdir=${lower},upperdir=${upper},workdir=${work},index=off`;
  try {
    if (await hasSocketOrLock(lower)) return undefined;
    // The overlay's root has the owner and the mode of the upper layer.
    const { uid, gid, mode } = await stat(lower);
    await chown(upper, uid, gid);
    await chmod(upper, mode);
    // The engine mounts it only at the start, when it is too late to fall back. This mount ends with its namespace.
    await run(["unshare", "--mount", "mount", "-t", "overlay", "-o", options, "overlay", work], { signal });
    return options;
  } catch {
    signal.throwIfAborted();
    return undefined;
  }
}

/** Neither works through an overlay, and a database's clients need them. It checks the uppermost entries. */
async function hasSocketOrLock(root: string): Promise<boolean> {
  // Each line of /proc/locks names its file as MAJOR:MINOR:INODE.
  const lockedInodes = new Set((await readFile("/proc/locks", "utf8")).match(/(?<= [\da-f]+:[\da-f]+:)\d+/g));
  const directories = [root];
  let count = 0;
  for (const directory of directories)
    for await (const { name } of await opendir(directory)) {
      if (++count > entriesMax) return false;
      const stats = await lstat(join(directory, name), { bigint: true }).catch(() => undefined);
      if (stats === undefined) continue;
      if (stats.isSocket() || stats.isFIFO() || lockedInodes.has(`${stats.ino}`)) return true;
      if (stats.isDirectory()) directories.push(join(directory, name));
    }
  return false;
}
