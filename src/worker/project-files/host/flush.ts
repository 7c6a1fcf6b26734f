// Makes writes survive a power failure. Callers that flush one file system at the same time share a single flush.

import { setTimeout as sleep } from "node:timers/promises";
import { runProgram } from "../../../base/host/index.ts";
import { sharedCalls } from "./shared-calls.ts";
import { onThread } from "./thread.ts";

/** Each fsync costs a journal commit. Above this number of files, one flush of the file system is quicker. */
const singleFlushesMax = 16;
const flushMaxMs = 10_000;
/** The least that the fallback would take for each file. */
const msPerFile = 1;
const gatherMs = 1;

interface Group {
  count: number;
  /** False: each caller must flush its own files. */
  readonly isFlushed: Promise<boolean>;
}

/** By device: the group whose flush has not begun, so that it will cover a new member's writes. */
const gathering = new Map<number, Group>();
const running = new Map<number, Promise<unknown>>();

export function flush(path: string): Promise<void> {
  return flushAll(path, [path], (each) => onThread("fsync", each));
}

/** Flushes the names in a directory. */
export const flushDirectory = sharedCalls((path) => onThread("fsync", `${path}/.`));

/** Flushes items on the file system of `path`. It falls back to `flushOne` if other writers keep that disk busy. */
export async function flushAll<T>(
  path: string,
  items: readonly T[],
  flushOne: (item: T) => Promise<void>,
): Promise<void> {
  const device = items.length > 0 ? await onThread("deviceOf", path) : undefined;
  if (device !== undefined) {
    const group = gathering.get(device) ?? { count: 0, isFlushed: flushGroup(device, path) };
    gathering.set(device, group);
    group.count += items.length;
    if (await group.isFlushed) return;
  }
  for (const item of items) await flushOne(item);
}

async function flushGroup(device: number, path: string): Promise<boolean> {
  const count = () => gathering.get(device)?.count ?? 0;
  // Other callers join the group during this pause, and while the device's previous flush is still running.
  await sleep(gatherMs);
  const isLarge = count() > singleFlushesMax;
  if (isLarge) await running.get(device);
  const timeoutMs = flushMaxMs + count() * msPerFile;
  gathering.delete(device);
  if (!isLarge) return false;
  const isFlushed = runProgram(["sync", "-f", path], { timeoutMs }).then(
    ({ code }) => code === 0,
    () => false,
  );
  running.set(device, isFlushed);
  return isFlushed;
}
