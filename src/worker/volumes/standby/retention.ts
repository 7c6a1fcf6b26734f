// Decides which snapshots a node keeps. Pure.
//
// A standby keeps its newest snapshot, and the *anchor*: the last one that it has measured and found sound. A snapshot
// replaces the anchor only after it was measured too, so a loss of data never erases the state before it.
//
// For example, the anchor has 100 MB, and `rm -r` begins. The next measurement finds 70 MB, so the anchor stays. The one
// after that finds nothing, so the anchor is held for a week, and the empty snapshot becomes the anchor.

import type { StandbySnapshot } from "../../../gen/skep/v1/transfer.ts";
import { lossBytesMin, lossSurvivorsMax, manyFiles } from "../../../model/index.ts";

/** @limit Volumes: time for which a standby keeps its snapshot from before a sudden loss of data */
export const heldMs = 7 * 86_400_000;
/** So many of the first and of the last held snapshots stay. */
const heldAtEachEnd = 4;
/** Data that shrinks more slowly than this counts as cleaned up. */
const shrinkingMs = 3_600_000;

/** The regular files of one *member*, which is one of the volumes in a snapshot. */
export interface Contents {
  readonly bytes: number;
  readonly files: number;
  /** The files that were last written before the anchor's `lastWriteMs`, or then. */
  readonly older: number;
  readonly lastWriteMs: number;
}

export interface KeptSnapshot extends StandbySnapshot {
  /** By member. Only the anchor has it. */
  readonly contents?: Readonly<Record<string, Contents>> | undefined;
}

export function anchorOf(snapshots: readonly KeptSnapshot[]): KeptSnapshot | undefined {
  return snapshots.findLast(({ contents }) => contents);
}

/** Keeps the newest, the held ones, and those with these UUIDs. */
export function retained(
  snapshots: readonly KeptSnapshot[],
  needed: readonly (string | undefined)[],
  nowMs: number,
): readonly KeptSnapshot[] {
  const held = snapshots.filter(({ heldUntilMs = 0 }) => heldUntilMs > nowMs);
  const kept = new Set([snapshots.at(-1), ...held.slice(0, heldAtEachEnd), ...held.slice(-heldAtEachEnd)]);
  return snapshots.filter((each) => kept.has(each) || needed.includes(each.uuid));
}

/** Returns the snapshots once one of them was measured, and the members that have suddenly lost their data. */
export function afterMeasurement(
  snapshots: readonly KeptSnapshot[],
  { uuid, timeMs }: StandbySnapshot,
  contents: Readonly<Record<string, Contents>>,
): { readonly snapshots: readonly KeptSnapshot[]; readonly lost: readonly string[] } {
  const anchor = anchorOf(snapshots);
  const pairs = Object.entries(anchor?.contents ?? {}).flatMap(([id, before]) => {
    const now = contents[id];
    return now ? { id, before, now } : [];
  });
  const lost = pairs.filter(({ before, now }) => isSuddenLoss(before, now)).map(({ id }) => id);
  const isShrinking = pairs.some(({ before, now }) => now.bytes < 0.9 * before.bytes);
  // The data is shrinking, which may be the start of a loss. So the anchor stays for up to an hour.
  if (lost.length === 0 && isShrinking && timeMs - (anchor?.timeMs ?? 0) < shrinkingMs) return { snapshots, lost };
  const hold = lost.length > 0 ? { heldUntilMs: timeMs + heldMs } : {};
  const changed = snapshots.map((each) => {
    if (each.uuid === uuid) return { ...each, contents };
    return each === anchor ? { ...each, ...hold, contents: undefined } : each;
  });
  return { snapshots: changed, lost };
}

/** As for backups, a database that starts empty counts too, although it is as large as before. */
function isSuddenLoss(before: Contents, now: Contents): boolean {
  const isHalved = before.bytes >= lossBytesMin && now.bytes < before.bytes / 2;
  const isRewritten = before.files >= manyFiles && now.older <= lossSurvivorsMax;
  return isHalved || isRewritten || (before.files > 0 && now.files === 0);
}
