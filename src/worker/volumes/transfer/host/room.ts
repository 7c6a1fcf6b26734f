// Ends a copy before it fills the disk. The tasks write to the same disk, and may have grown since the copy began.

import { statfs } from "node:fs/promises";
import { childController, SwarmError } from "../../../../base/index.ts";
import type { TreeSize } from "../../../../gen/skep/v1/transfer.ts";
import { copyReserveBytes, megabytes } from "../../../../model/index.ts";

const pollMs = 20;

/**
 * Aborts `work` when the disk has less than the reserve, or would have less soon at the current rate. The rate counts
 * only up to `expectedBytes`, which the work takes in all.
 */
export async function whileRoomIsLeft(
  measureFree: () => Promise<{ readonly bytes: number }>,
  work: (signal: AbortSignal) => Promise<void>,
  signal: AbortSignal,
  expectedBytes = Number.POSITIVE_INFINITY,
): Promise<void> {
  const bounded = childController(signal);
  let { bytes: beforeBytes } = await measureFree();
  const endBytes = beforeBytes - expectedBytes;
  const look = async (): Promise<void> => {
    const { bytes: freeBytes } = await measureFree();
    const takenBytes = beforeBytes - freeBytes;
    beforeBytes = freeBytes;
    // The free space at the next check if it shrinks as fast again, but no lower than the finished copy would leave it.
    const soonBytes = Math.min(freeBytes, Math.max(endBytes, freeBytes - takenBytes));
    if (takenBytes <= 0 || soonBytes >= copyReserveBytes) return;
    const text = `its volume disk has too little free space for the staging copy: only ${megabytes(freeBytes)} were left`;
    bounded.abort(new SwarmError("ResourceExhausted", text));
  };
  const timer = setInterval(() => void look().catch(() => undefined), pollMs);
  try {
    await work(bounded.signal);
    bounded.signal.throwIfAborted();
  } catch (error) {
    throw bounded.signal.aborted ? bounded.signal.reason : error;
  } finally {
    clearInterval(timer);
    bounded.abort();
  }
}

export async function freeBytesAt(path: string): Promise<TreeSize> {
  const { bavail, bsize, files, ffree } = await statfs(path);
  return { bytes: bavail * bsize, files: files > 0 ? Math.min(Math.max(1, ffree), Number.MAX_SAFE_INTEGER) : 0 };
}
