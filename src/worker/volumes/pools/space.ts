// Decides the size of a pool, and when its restore points give way. Pure.
//
// Even an overwrite fails in a full pool, so it grows well before that. A pool never shrinks. So its restore points may
// make it grow only while the disk has plenty of room, and the application's own data until the disk is nearly full.

const mebibyte = 1024 * 1024;
/** @limit Volumes: bytes of the smallest pool */
const sizeBytesMin = 256 * mebibyte;
const stepBytes = 64 * mebibyte;
const roomBytesMin = 128 * mebibyte;

export interface SpaceFacts {
  readonly sizeBytes: number;
  readonly usedBytes: number;
  /** What a copy or a fast writer is about to add. */
  readonly comingBytes: number;
  readonly hasPoints: boolean;
  /** Of the file system that has the pool's file. */
  readonly diskBytes: number;
  readonly diskFreeBytes: number;
}

/** A number is the size to grow to. */
export type SpaceStep = "fine" | "dropPoint" | "full" | number;

export function nextSpaceStep(facts: SpaceFacts): SpaceStep {
  const { sizeBytes, usedBytes, comingBytes, hasPoints, diskBytes, diskFreeBytes } = facts;
  if (hasRoom(facts)) return "fine";
  const wanted = sizeFor(usedBytes + comingBytes);
  // Btrfs frees a snapshot's blocks slowly, which a pool that is almost full cannot wait for.
  const isUrgent = sizeBytes - usedBytes - comingBytes < roomFor(sizeBytes) / 2;
  if (hasPoints && !isUrgent && diskFreeBytes - (wanted - sizeBytes) < diskBytes / 5) return "dropPoint";
  const reserveBytes = Math.min(Math.max(roomBytesMin, diskBytes / 20), 2048 * mebibyte);
  const possible = Math.floor((sizeBytes + diskFreeBytes - reserveBytes) / stepBytes) * stepBytes;
  if (possible > sizeBytes) return Math.min(wanted, possible);
  return hasPoints ? "dropPoint" : "full";
}

export function hasRoom(facts: Pick<SpaceFacts, "sizeBytes" | "usedBytes" | "comingBytes">): boolean {
  return facts.sizeBytes - facts.usedBytes - facts.comingBytes >= roomFor(facts.sizeBytes);
}

export function sizeFor(dataBytes: number): number {
  const bytes = Math.max(sizeBytesMin, 1.5 * dataBytes, dataBytes + roomBytesMin + stepBytes);
  return Math.ceil(bytes / stepBytes) * stepBytes;
}

function roomFor(sizeBytes: number): number {
  return Math.max(roomBytesMin, sizeBytes / 4);
}
