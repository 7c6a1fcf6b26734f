// The intervals, limits and types of resource usage reports, shared by workers, managers and the API.

import type { DiskSpace, UsageCopyAnswer, UsageCopyRequest } from "../../gen/skep/v1/dispatcher.ts";

/** The shortest time between two reports of a node, and the finest step of the history. */
export const usagePeriodMs = 10_000;
/** This long after the end of such a step, every proxy has reported its requests. */
export const requestsSettleMs = 3_000;
/** @limit Logs and dashboards: sampled tasks per node */
export const usageTasksMax = 1_000;

/** A part of the last 30 days, and how to divide it into periods. */
export interface PastRange {
  readonly sinceMs: number;
  readonly untilMs: number;
  /** The shortest length of a period. Absent: the shortest with which `points` periods suffice, and at most a day. */
  readonly stepMs?: number;
  readonly points?: number;
  /** True: the other managers are not asked to fill gaps. */
  readonly isLocal?: boolean;
}

/** The usage history of the manager on a worker's host. */
export interface LocalUsageCopy {
  /** Deletes the usage of these services. `key` is the same on all managers. False: it failed. */
  erase(services: readonly string[], key: string): Promise<boolean>;
  /** Never rejects. */
  answer(request: Omit<UsageCopyRequest, "number">): Promise<Omit<UsageCopyAnswer, "number">>;
  /** Takes each measurement of the disk with Skep's directory. Never rejects. */
  diskMeasured(space: DiskSpace, hasScratchCopy: boolean, beforeDeletion: () => Promise<void>): Promise<void>;
}
