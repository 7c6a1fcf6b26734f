// Makes writes survive a power failure.

import { open } from "node:fs/promises";
import { runProgram } from "../../../base/host/index.js";

/** Each fsync costs a journal commit. Above this number of files, one flush of the file system is quicker. */
const singleFlushesMax = 16;
const flushMaxMs = 10_000;

export async function flush(path: string): Promise<void> {
  await using file = await open(path);
  await file.sync();
}

/** Flushes items on the file system of `path`. It falls back to `flushOne` if other writers keep that disk busy. */
export async function flushAll<T>(
  path: string,
  items: readonly T[],
  flushOne: (item: T) => Promise<void>,
): Promise<void> {
  if (items.length > singleFlushesMax) {
    const { code } = await runProgram(["sync", "-f", path], { timeoutMs: flushMaxMs });
    if (code === 0) return;
  }
  for (const item of items) await flushOne(item);
}
