// Decides the size of a *pool*, a Btrfs file system in a file that holds volumes. It also decides when to check the
// pool again, and when its restore points (snapshots) are deleted to free space. Pure.
//
// Even an overwrite fails in a full pool, so it grows well before that. A pool never shrinks. So its spare restore points may
// make it grow only while the disk has plenty of room, and the application's own data until the disk is nearly full.
//
// A burst needs no pause. Btrfs writes out what is in memory before it fails a write, so a pool fills no faster than its
// disk writes. The next look comes before the fastest writer can take half of the free space, and the other half lasts
// while the pool grows. For example, with 256 MiB free the look comes after 128 ms, and the growth has another 128 ms at
// 1 GB/s, or 900 ms at 250 MB/s. From then on, the writer's measured pace decides the size.

const mebibyte = 1024 * 1024;
/** @limit Volumes: bytes of the smallest pool */
const sizeBytesMin = 384 * mebibyte;
const stepBytes = 64 * mebibyte;
const roomBytesMin = 256 * mebibyte;
const fastestBytesPerMs = mebibyte;
const lookMsMax = 1_000;
const lookStepMs = 16;
const halfLifeMsMin = 1_000;
/** The metadata of a file, for an estimate of the space that a copy takes. */
export const entryBytes = 1_024;

export interface Space {
  readonly sizeBytes: number;
  readonly usedBytes: number;
}

export interface Demand extends Space {
  /** What a fast writer is about to add. */
  readonly comingBytes: number;
}

/** The file system that has the pool's file. */
export interface Disk {
  readonly diskBytes: number;
  readonly diskFreeBytes: number;
}

export interface SpaceFacts extends Demand, Disk {
  readonly hasPoints: boolean;
  /** Some of its restore points may be deleted although the pool could grow instead. */
  readonly hasSparePoints?: boolean;
}

/**
 * A number is the size to grow to. `dropSpare`: delete a spare restore point instead of growing. `dropPoint`: the pool
 * cannot grow, so a restore point must be deleted. `full`: it cannot grow, and has no restore point left.
 */
export type SpaceStep = "fine" | "dropSpare" | "dropPoint" | "full" | number;

export function nextSpaceStep(facts: SpaceFacts): SpaceStep {
  const { sizeBytes, usedBytes, comingBytes, hasPoints, diskBytes, diskFreeBytes } = facts;
  if (hasRoom(facts)) return "fine";
  const wanted = sizeFor(usedBytes, comingBytes);
  // A pool that is small beside the free space is not what fills the disk, so its points would go in vain.
  const crowdsDisk = diskFreeBytes - (wanted - sizeBytes) < Math.min(diskBytes / 5, 4 * wanted);
  if (facts.hasSparePoints && crowdsDisk && !isUrgent(facts)) return "dropSpare";
  const possible = Math.floor((sizeBytes + spareBytesOf(facts)) / stepBytes) * stepBytes;
  if (possible > sizeBytes) return Math.min(wanted, possible);
  return hasPoints ? "dropPoint" : "full";
}

export function hasRoom({ sizeBytes, usedBytes, comingBytes }: Demand): boolean {
  return sizeBytes - usedBytes >= Math.max(roomFor(sizeBytes), roomBytesMin + comingBytes);
}

/**
 * Btrfs assigns space in chunks, to either content or metadata. After many deletions, half-empty chunks of content may
 * leave no room for metadata, and new files fail in a pool that looks empty. Returns a forecast that makes it grow then.
 */
export function metadataForecast({ sizeBytes, usedBytes }: Space, assignedBytes: number): number {
  return sizeBytes - assignedBytes < stepBytes ? Math.max(0, sizeBytes - usedBytes - roomBytesMin + stepBytes) : 0;
}

/** Whether the pool could fill while Btrfs frees the blocks of a snapshot, which takes seconds. */
export function isUrgent({ sizeBytes, usedBytes, comingBytes }: Demand): boolean {
  return sizeBytes - usedBytes - comingBytes < roomFor(sizeBytes) / 2;
}

/** What pools may take of a disk. Negative: it is nearly full. */
export function spareBytesOf({ diskBytes, diskFreeBytes }: Disk): number {
  return diskFreeBytes - Math.min(Math.max(128 * mebibyte, diskBytes / 20), 2048 * mebibyte);
}

export function sizeFor(dataBytes: number, comingBytes = 0): number {
  const bytes = Math.max(sizeBytesMin, 1.5 * dataBytes, dataBytes + 1.5 * comingBytes + roomBytesMin + stepBytes);
  return Math.ceil(bytes / stepBytes) * stepBytes;
}

/** The result is one of few values, so that several pools can share a wakeup. */
export function nextLookMs({ sizeBytes, usedBytes }: Space): number {
  const halfMs = Math.max(roomBytesMin, sizeBytes - usedBytes) / 2 / fastestBytesPerMs;
  return Math.min(lookMsMax, Math.floor(halfMs / lookStepMs) * lookStepMs);
}

/**
 * Returns the new forecast: the recent writes, whose weight halves every second. So a single write of 50 MB asks for 50 MB
 * more, and a steady writer for 1.4 s of its pace. On a host that grows a pool slowly, it asks for more.
 */
export function forecast(comingBytes: number, look: { addedBytes: number; afterMs: number; growthMs: number }): number {
  const halfLifeMs = Math.max(halfLifeMsMin, 2 * look.growthMs);
  return Math.floor(comingBytes * 0.5 ** (look.afterMs / halfLifeMs) + look.addedBytes);
}

function roomFor(sizeBytes: number): number {
  return Math.max(roomBytesMin, sizeBytes / 4);
}
