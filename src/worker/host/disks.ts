// Asks the kernel about the file system of a folder. It writes nothing.

import { access, constants, statfs } from "node:fs/promises";
import type { DiskFacts } from "../disks.js";

/** Undefined: the daemon cannot see the folder. */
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
    totalInodes: found.files,
    freeInodes: found.ffree,
    isReadOnly,
  };
}
