// Chooses how much data `restic check` reads: none, a quarter or all. It also tells damage from a target that is only
// unavailable. Pure.

import { hasErrorCode, isKind } from "../../base/index.ts";
import type { RepositoryCheck } from "../../gen/skep/v1/backup_record.ts";

export const quarters = 4;

export interface CheckSituation {
  readonly before: RepositoryCheck | undefined;
  /** A user has asked for all data, or a restore test has just failed. */
  readonly wantsAll: boolean;
  readonly wantsQuarter: boolean;
}

/** Undefined: only the structure. A sound quarter would say nothing about the damage that an earlier check has found. */
export function subsetToRead({
  before,
  wantsAll,
  wantsQuarter,
}: CheckSituation): { part: number; parts: number } | undefined {
  if (wantsAll || isDamaged(before)) return { part: 1, parts: 1 };
  return wantsQuarter ? { part: ((before?.quarter ?? 0) % quarters) + 1, parts: quarters } : undefined;
}

export function isDamaged(check: RepositoryCheck | undefined): boolean {
  return check !== undefined && check.failure !== "" && !check.isInconclusive;
}

/** Whether restic or a comparison has found a fault in the backup. Any other error says nothing about the data. */
export function isFinding(error: Error): boolean {
  return hasErrorCode(error, "bad-backup");
}

/** Whether the error comes from a busy or unreachable target, or from a host without capacity. */
export function isTransient(error: Error): boolean {
  const kinds = ["DeadlineExceeded", "Unavailable", "Aborted", "ResourceExhausted"] as const;
  return kinds.some((kind) => isKind(error, kind));
}
