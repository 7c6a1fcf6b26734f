// Decides how the row of an image changes. Pure.

import { millis, wallTime } from "../../base/index.js";
import type { Image, ImageHoldings } from "../../gen/skep/v1/images.js";

/** @limit Images: retention of an image that no revision and no project's record references */
const unusedMs = 24 * 3_600_000;

export interface Managers {
  /** Node ids. */
  readonly all: readonly string[];
  readonly voters: readonly string[];
}

/** The row after a manager's answer about it. */
export function withHoldings(image: Image, nodeId: string, answer: ImageHoldings, { all, voters }: Managers): Image {
  const holders = all
    .filter((id) => (id === nodeId ? answer.imageIds.includes(image.id) : image.holders.includes(id)))
    .toSorted();
  const faultOf = (id: string): string | undefined => (id === nodeId ? answer.faults[image.id] : image.faults[id]);
  const faults = Object.fromEntries(all.flatMap((id) => (faultOf(id) ? [[id, faultOf(id) ?? ""]] : [])));
  const hasMajority = voters.filter((id) => holders.includes(id)).length > voters.length / 2;
  return { ...image, holders, faults, isReady: image.isReady || hasMajority };
}

/** Undefined: the image has been unused for long enough. */
export function withUse(image: Image, isUsed: boolean, nowMs: number): Image | undefined {
  const { unusedSince } = image;
  if (isUsed) return unusedSince ? { ...image, unusedSince: undefined } : image;
  if (unusedSince === undefined || millis(unusedSince) > nowMs + unusedMs)
    return { ...image, unusedSince: wallTime(nowMs) };
  return nowMs - millis(unusedSince) < unusedMs ? image : undefined;
}
