// Computes when a backup, a check or a restore test is due, and when a backup is overdue. Clocks may be wrong, and an
// extra backup does no harm, so a stored time in the future counts as long ago.

import { millis, type WallTime } from "../../base/index.ts";
import type { BackupRecord, RepositoryCheck, RestoreTest } from "../../gen/skep/v1/backup_record.ts";
import { dueAfter } from "../jobs/schedule/due-times.ts";
import type { CronPattern } from "../jobs/schedule/pattern.ts";

const hourMs = 3_600_000;
/** The clocks of two leaders may differ by this much without a spare run. */
const skewMs = 5 * 60_000;
/** Initial backoff after a failure; it quadruples with each further failure. */
const retryFirstMs = 30_000;
/** The maximum backoff after a failure. */
const retryMaxMs = 6 * hourMs;
/** The time past its schedule before a backup is reported as late, and may stop a busy task. */
const lateMs = 2 * hourMs;
/** The interval between checks. */
const checkEveryMs = 7 * 24 * hourMs;
/** The time from a failed check to the next check. */
const recheckMs = 24 * hourMs;

/** The interval between restore tests. */
const restoreTestEveryMs = 4 * checkEveryMs;

export function hasOpenRequest({ requested, answered }: BackupRecord): boolean {
  return requested > answered;
}

/** The wall time of the next run. Undefined: only a request starts a run. */
export function nextRunMs(record: BackupRecord, pattern: CronPattern | undefined, nowMs: number): number | undefined {
  if (hasOpenRequest(record)) return 0;
  if (pattern === undefined) return undefined;
  const { failure } = record;
  if (failure === undefined) return firstDueMs(pastMs(record.handledUntil, nowMs), pattern);
  const failedMs = pastMs(failure.at, nowMs);
  const waitMs = Math.min(retryMaxMs, retryFirstMs * 4 ** (failure.count - 1));
  return Math.min(failedMs + waitMs, firstDueMs(failedMs, pattern));
}

/** When the backup became late. Undefined: it is not. */
export function lateSinceMs(record: BackupRecord, pattern: CronPattern | undefined, nowMs: number): number | undefined {
  if (pattern === undefined || record.handledUntil === undefined) return undefined;
  const sinceMs = firstDueMs(millis(record.handledUntil), pattern) + lateMs;
  return nowMs >= sinceMs ? sinceMs : undefined;
}

/**
 * Whether a run may stop the volume's tasks instead of pausing them: the last run failed because a pause was too short
 * for its copy, and the backup is late.
 */
export function mayStopForBackup(record: BackupRecord, pattern: CronPattern | undefined, nowMs: number): boolean {
  return record.failure?.isTooBusy === true && lateSinceMs(record, pattern, nowMs) !== undefined;
}

export function isCheckDue({ check, last }: BackupRecord, nowMs: number): boolean {
  if (last === undefined || check === undefined) return false;
  return nowMs - pastMs(check.at, nowMs) >= (check.failure === "" ? checkEveryMs : recheckMs);
}

export function isRestoreTestDue(test: RestoreTest | undefined, nowMs: number): boolean {
  return (
    test?.passedAt === undefined || test.failure !== "" || nowMs - pastMs(test.passedAt, nowMs) >= restoreTestEveryMs
  );
}

/**
 * Whether checks download no data, because one has hit the storage provider's download cap. That blocks backups and
 * restores for the rest of the day, and the next download would hit it again.
 */
export function downloadsArePaused(check: RepositoryCheck | undefined, nowMs: number): boolean {
  return check?.cappedAt !== undefined && nowMs - pastMs(check.cappedAt, nowMs) < restoreTestEveryMs;
}

/** The time between the next two due times. */
export function periodMs(pattern: CronPattern, nowMs: number): number {
  const firstMs = firstDueMs(nowMs, pattern);
  return firstDueMs(firstMs, pattern) - firstMs;
}

export function firstDueMs(afterMs: number, pattern: CronPattern): number {
  return dueAfter({ pattern, timeZone: "UTC" }, afterMs);
}

function pastMs(time: WallTime | undefined, nowMs: number): number {
  return millis(time) > nowMs + skewMs ? 0 : millis(time);
}
