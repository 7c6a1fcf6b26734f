// Decides how the row of an image changes. Pure.

import { millis, wallTime } from "../../base/index.ts";
import type { Image, ImageHoldings } from "../../gen/skep/v1/images.ts";
import { holdsSentFiles } from "../../model/index.ts";

/** The retention of an image that no revision and no project's record references. */
const unusedMs = 24 * 3_600_000;
/** @limit Images: total size of the unused project files that the managers keep for that long */
const unusedFilesBytesMax = 1024 ** 3;
/**
 * A running deploy has sent files that no service names yet.
 * @limit Images: retention of unused project files above that size
 */
const surplusMs = 3_600_000;

export interface Managers {
  /** Node ids. */
  readonly all: readonly string[];
  readonly voters: readonly string[];
}

/**
 * The row after a manager has said whether it has the image. `holders` are the managers that do. An image is ready for
 * good once a majority of the voters has held it.
 */
export function withHoldings(image: Image, nodeId: string, answer: ImageHoldings, { all, voters }: Managers): Image {
  const holders = all
    .filter((id) => (id === nodeId ? answer.imageIds.includes(image.id) : image.holders.includes(id)))
    .toSorted();
  const faultOf = (id: string): string | undefined => (id === nodeId ? answer.faults[image.id] : image.faults[id]);
  const faults = Object.fromEntries(all.flatMap((id) => (faultOf(id) ? [[id, faultOf(id) ?? ""]] : [])));
  const hasMajority = voters.filter((id) => holders.includes(id)).length > voters.length / 2;
  return { ...image, holders, faults, isReady: image.isReady || hasMajority };
}

/** The unused project files above their size limit. The newest stay, and a layer that is shared counts once. */
export function surplusFilesOf(images: readonly Image[], needed: ReadonlySet<string>): ReadonlySet<string> {
  const counted = new Set(images.flatMap(({ id, blobs }) => (needed.has(id) ? blobs.map(({ digest }) => digest) : [])));
  const sinceMs = ({ unusedSince }: Image): number => (unusedSince ? millis(unusedSince) : Number.MAX_SAFE_INTEGER);
  const unused = images.filter((image) => holdsSentFiles(image) && !needed.has(image.id));
  const surplus = new Set<string>();
  let freeBytes = unusedFilesBytesMax;
  for (const { id, blobs } of unused.sort((a, b) => sinceMs(b) - sinceMs(a))) {
    const ownBytes = blobs.reduce((sum, { digest, bytes }) => (counted.has(digest) ? sum : sum + bytes), 0);
    if (ownBytes > freeBytes) {
      surplus.add(id);
      continue;
    }
    freeBytes -= ownBytes;
    for (const { digest } of blobs) counted.add(digest);
  }
  return surplus;
}

/** The row with `unusedSince` set or cleared. Undefined: the image has been unused for long enough to be deleted. */
export function withUse(image: Image, isUsed: boolean, nowMs: number, isSurplus = false): Image | undefined {
  const { unusedSince } = image;
  if (isUsed) return unusedSince ? { ...image, unusedSince: undefined } : image;
  // A time far in the future comes from a wrong clock, and would keep the image for too long.
  if (unusedSince === undefined || millis(unusedSince) > nowMs + unusedMs)
    return { ...image, unusedSince: wallTime(nowMs) };
  return nowMs - millis(unusedSince) < (isSurplus ? surplusMs : unusedMs) ? image : undefined;
}
