// Chooses how much data a check reads. Pure.

import { isKind } from "../../base/index.js";
import type { RepositoryCheck } from "../../gen/skep/v1/backup_record.js";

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

/** Whether the error is about the target, the network or a host, and says nothing about the data. */
export function isInconclusive(error: Error): boolean {
  const kinds = ["DeadlineExceeded", "Unavailable", "Aborted", "ResourceExhausted"] as const;
  return kinds.some((kind) => isKind(error, kind));
}
