// What a run finds out about each of its volumes.

import { isKind, isNoSpace } from "../../../base/index.ts";
import type { LastSnapshot } from "../../../gen/skep/v1/backup_record.ts";
import type { BackupPlan } from "../../../store/index.ts";

export type Outcome = { last: LastSnapshot } | Failure;

export interface Failure {
  readonly error: unknown;
  /** Present once a restore point has its copy. True: the upload is tried again. */
  readonly keepsCopy?: boolean;
}

/** Each volume gets one outcome, unless it only came along with volumes that all failed. */
export type Report = (plan: BackupPlan, outcome: Outcome) => Promise<void>;

/** The instant that a copy shows, and how long the writers were paused for it. */
export interface Instant {
  readonly timeMs: number;
  readonly pauseMs: number;
  /** The writers are still paused. */
  readonly isHeld?: boolean | undefined;
}

export function outcomeOf(saving: Promise<LastSnapshot>): Promise<Outcome> {
  return saving.then(
    (last) => ({ last }),
    (error: unknown) => ({ error }),
  );
}

export function lacksRoom(error: unknown): boolean {
  return isKind(error, "ResourceExhausted") || isNoSpace(error);
}
