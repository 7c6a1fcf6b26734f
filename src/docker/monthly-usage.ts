// The JSON of a calendar month's usage. Docker has no such calls.

import type { Coverage } from "./journal.ts";

export interface MonthlyUsage extends Coverage {
  /** Such as `2026-01`, in UTC. */
  readonly Month: string;
  /** The months that the swarm has, the newest first. */
  readonly Months: readonly string[];
  readonly Stacks: readonly StackMonth[];
}

export interface StackMonth extends UsageTotals {
  readonly Stack: string;
  /** The days with any usage. Only in the response for named stacks. */
  readonly Days?: readonly UsageTotals[];
}

export interface UsageTotals {
  /** A month, or a day such as `2026-01-31`. */
  readonly Period: string;
  /** False: the period is not over, or has a gap. */
  readonly Complete: boolean;
  /** One core for one second. */
  readonly CPUSeconds: number;
  /** One byte for one hour. */
  readonly MemoryByteHours: number;
  readonly RxBytes: number;
  readonly TxBytes: number;
  readonly Requests: number;
  /** Requests that got a 5xx or no response. */
  readonly Errors: number;
  /** The most that was measured in the period. */
  readonly VolumeBytes: number;
  readonly BackupBytes: number;
}
