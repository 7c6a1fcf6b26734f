// Chooses the snapshots that have expired, for `restic forget` (B2). Pure.
//
// A snapshot's age is the sum of the gaps between it and the newest one, and a gap counts for at most one period of the
// schedule, or one day. So neither a clock that jumps nor a long time without backups ages the old snapshots out.

import { millis, wallTime } from "../../base/index.ts";
import type { BackupRecord } from "../../gen/skep/v1/backup_record.ts";
import { type BackupSnapshot, backupDefaults, backupKeep, withoutIncidental } from "../../model/index.ts";

const dayMs = 86_400_000;
/** The time for which every snapshot is kept. */
const keepAllMs = 2 * dayMs;
/** The time until a shorter `skep.backup.keep` deletes backups, in a stack that deployers can change. */
const shorteningMs = 30 * dayMs;

export interface Retention {
  readonly generation: number;
  readonly keepMs: number;
  /** Of the schedule. */
  readonly periodMs: number;
}

/**
 * `snapshots`: oldest first. Keeps all of two days, and then the last of each day in UTC. Only the current
 * *generation*, the series of snapshots of the same data, expires.
 */
export function expiredSnapshots(
  snapshots: readonly Pick<BackupSnapshot, "id" | "generation" | "timeMs" | "isIncidental">[],
  { generation, keepMs, periodMs }: Retention,
): readonly string[] {
  const newestFirst = snapshots.filter((each) => each.generation === generation).reverse();
  // The snapshot that a restore would choose never expires: the newest one that is not *incidental*, which means made
  // only because another service was backed up.
  const [latest] = withoutIncidental(newestFirst);
  const expired: string[] = [];
  let ageMs = 0;
  for (const [at, { id, timeMs }] of newestFirst.entries()) {
    const nextMs = newestFirst[at - 1]?.timeMs;
    if (nextMs === undefined) continue;
    // The age is that of the next snapshot: until then, this one was the newest.
    const isLastOfDay = Math.floor(timeMs / dayMs) !== Math.floor(nextMs / dayMs);
    if (ageMs >= (isLastOfDay ? keepMs : keepAllMs) && id !== latest?.id) expired.push(id);
    ageMs += Math.min(Math.max(0, nextMs - timeMs), Math.max(dayMs, periodMs));
  }
  return expired;
}

/**
 * The snapshots of stored images that no backup of the swarm's state from the time `ms` on can name, because a newer
 * one existed by then. They age only with new images, so an erased stack's would otherwise stay for good.
 */
export function replacedBefore(snapshots: readonly Pick<BackupSnapshot, "id" | "timeMs">[], ms = 0): readonly string[] {
  const newest = snapshots.findLastIndex(({ timeMs }) => timeMs < ms);
  return snapshots.slice(0, Math.max(0, newest)).map(({ id }) => id);
}

/** Returns how long the record's backups are kept now. */
export function keepMsOf({ labels, formerKeep, generation }: BackupRecord, nowMs: number): number {
  const holds = formerKeep?.generation === generation && nowMs < millis(formerKeep.until);
  return Math.max(labelledMs(labels), holds ? formerKeep.keepMs : 0);
}

/**
 * If the labels shorten the retention, the old one lasts 30 more days, so a stolen credential deletes nothing at once.
 */
export function formerKeepOf(
  record: BackupRecord,
  labels: BackupRecord["labels"],
  nowMs: number,
): BackupRecord["formerKeep"] {
  if (record.last === undefined || labelledMs(labels) >= labelledMs(record.labels)) return record.formerKeep;
  return { keepMs: keepMsOf(record, nowMs), generation: record.generation, until: wallTime(nowMs + shorteningMs) };
}

function labelledMs(labels: BackupRecord["labels"]): number {
  return Math.ceil(backupKeep.parse(labels[backupKeep.name] ?? "") ?? backupDefaults.keepMs);
}
