// Asks the kernel about the file system of a directory. It writes nothing.

import { access, constants, readFile, realpath, stat, statfs } from "node:fs/promises";
import type { DiskFacts } from "../disks.ts";
import { isOnSharedFileSystem } from "../volumes/file-systems.ts";

/** Undefined: the daemon cannot see the directory. */
export async function measureDisk(path: string): Promise<DiskFacts | undefined> {
  const found = await statfs(path).catch(() => undefined);
  if (found === undefined) return undefined;
  const isReadOnly = await access(path, constants.W_OK).then(
    () => false,
    (error: NodeJS.ErrnoException) => error.code === "EROFS",
  );
  // Some network file systems report sizes that no message can carry.
  const bytes = (blocks: number): number => Math.min(blocks * found.bsize, Number.MAX_SAFE_INTEGER);
  return {
    totalBytes: bytes(found.blocks),
    freeBytes: bytes(found.bavail),
    reservedBytes: bytes(Math.max(0, found.bfree - found.bavail)),
    totalInodes: found.files,
    freeInodes: found.ffree,
    isReadOnly,
    device: (await stat(path).catch(() => undefined))?.dev,
  };
}

/** Gives the device of each path on a local disk. A network file system may hang, so it is not touched. */
export async function devicesOf(paths: readonly string[]): Promise<ReadonlyMap<string, number>> {
  const mounts = await readFile("/proc/self/mountinfo", "utf8").catch(() => "");
  const devices = new Map<string, number>();
  for (const path of new Set(paths)) {
    const real = isOnSharedFileSystem(mounts, path) ? undefined : await realpath(path).catch(() => undefined);
    if (real === undefined || (real !== path && isOnSharedFileSystem(mounts, real))) continue;
    const found = await stat(real).catch(() => undefined);
    if (found) devices.set(path, found.dev);
  }
  return devices;
}
