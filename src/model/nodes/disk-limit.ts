// The swarm's disk limit: when a node removes old images, and when its disk counts as nearly full.

import { engineNameOf, familiarImage, parseImage, rpcError, truncate } from "../../base/index.ts";
import type { DiskSpace } from "../../gen/skep/v1/dispatcher.ts";
import { type Node, NodeState } from "../../gen/skep/v1/objects.ts";

/** The default disk usage, in percent, above which old images are removed (`--disk-limit`). */
const defaultPercent = 80;
/** @limit Nodes: lowest `--disk-limit`, in percent */
const percentMin = 20;
/** @limit Nodes: highest `--disk-limit`, in percent */
const percentMax = 95;
/** Disks in the report of a node: Skep's, the engine's, and the fullest others with data. */
export const reportedDisksMax = 10;
/** Image names per request from a node to the leader. */
export const askedImageKeysMax = 500;

/**
 * Percentages of a disk's space or inodes. With a limit of 80%, old images are removed above 80% until 70% is reached,
 * and the node is under disk pressure from above 90% until below 85%.
 */
export interface DiskBounds {
  readonly removeAbove: number;
  readonly removeDownTo: number;
  readonly pressureAbove: number;
  readonly pressureEndsBelow: number;
}

/** Undefined: the limit is off. */
export function diskBounds(limit: string | undefined): DiskBounds | undefined {
  const percent = limit === undefined ? defaultPercent : percentIn(limit);
  if (percent === undefined) return undefined;
  const rest = 100 - percent;
  return {
    removeAbove: percent,
    removeDownTo: percent - 10,
    pressureAbove: percent + rest / 2,
    pressureEndsBelow: percent + rest / 4,
  };
}

export function validateDiskLimit(limit: string | undefined): void {
  if (limit === undefined || limit === "off" || percentIn(limit) !== undefined) return;
  const asked = JSON.stringify(truncate(limit, 64));
  throw rpcError("InvalidArgument", `DiskLimit must be off, or from ${percentMin}% to ${percentMax}%, not ${asked}`);
}

function percentIn(limit: string): number | undefined {
  const percent = Number(/^(\d\d)%$/.exec(limit)?.[1]);
  return percent >= percentMin && percent <= percentMax ? percent : undefined;
}

/** The used percent of the space or of the inodes, whichever is higher. */
export function diskUse({ totalBytes, freeBytes, usedInodesShare = 0 }: DiskSpace) {
  const space = totalBytes > 0 ? (100 * (totalBytes - freeBytes)) / totalBytes : 0;
  const inodes = 100 * usedInodesShare;
  return inodes > space ? ({ percent: inodes, of: "inodes" } as const) : ({ percent: space, of: "space" } as const);
}

export function diskDirectoryText({ use, path }: Pick<DiskSpace, "use" | "path">): string {
  return `${use === "skep" ? "Skep's" : use === "data" ? "the data" : "the engine's"} directory ${path}`.trimEnd();
}

/** The node's disk pressure, for which the scheduler prefers other nodes. Undefined: it has none, or is not ready. */
export function diskPressureOf({ status }: Node): string | undefined {
  return status?.state === NodeState.READY ? status.diskPressure?.message : undefined;
}

/** The same text for all spellings of a reference. A digest or an id names the content, whatever its repository is. */
export function imageKey(reference: string): string {
  if (/^(sha256:)?[0-9a-f]{64}$/.test(reference)) return `sha256:${reference.slice(-64)}`;
  const image = parseImage(engineNameOf(reference));
  if (image === undefined) return reference;
  return image.digest ?? familiarImage({ ...image, tag: image.tag ?? "latest" });
}

/** Tests whether a key is among the wanted keys. An engine accepts a shortened id. */
export function imageMatcher(wanted: ReadonlySet<string>): (key: string) => boolean {
  // A shortened ID has the key `sha256:3f57`, or `3f57:latest` if it was written without the prefix.
  const shortIds = [...wanted].flatMap(
    (key) => /^(?:sha256:([0-9a-f]{4,63})|([0-9a-f]{4,63}):latest)$/.exec(key)?.slice(1).join("") ?? [],
  );
  return (key) => wanted.has(key) || shortIds.some((id) => key.startsWith(`sha256:${id}`));
}
