// The responses of /skep/v1/usage and /skep/v1/{nodes,services,tasks}/{id}/usage. Docker has no such calls.

import type { Coverage } from "./journal.ts";

/** The resources that containers use. Rates are averages since the previous sample. */
export interface UsageSample {
  /** 1e9 is one busy processor. */
  readonly NanoCPUs: number;
  /** Without the inactive file cache, as in `docker stats`. */
  readonly MemoryBytes: number;
  readonly RxBytesPerSecond: number;
  readonly TxBytesPerSecond: number;
}

/** The sum of the sampled tasks of a node or a service. */
export interface UsageSum extends UsageSample {
  readonly Tasks: number;
}

/** The file system of one directory of a node. Skep's directory and the engine's may be on the same file system. */
export interface DiskUsage {
  /** Which component uses the directory. */
  readonly Use: "skep" | "engine" | "data";
  readonly Path: string;
  readonly TotalBytes: number;
  /** Without the blocks that only root may use, as in `df`. */
  readonly FreeBytes: number;
}

/** What all programs of a node's host use, from 0 to 1. */
export interface HostShares {
  readonly CPUShare: number;
  /** Without the caches that the kernel can free. */
  readonly MemoryShare: number;
}

/** The newest samples by id. An object without a recent sample is absent. */
export interface Usage {
  readonly Nodes: Readonly<Record<string, UsageSum>>;
  readonly Services: Readonly<Record<string, UsageSum>>;
  readonly Tasks: Readonly<Record<string, UsageSample>>;
  /** By the id of a node. Absent if no node measures its host, or with a filter by service. */
  readonly Hosts?: Readonly<Record<string, HostShares>>;
  /** By the id of a node that is ready. Absent if no node has reported a disk, or with a filter by service. */
  readonly Disks?: Readonly<Record<string, readonly DiskUsage[]>>;
}

/** Up to an hour in columns of equal length, oldest first. Null marks a time without a sample. */
export interface UsageHistory extends Readonly<Record<keyof UsageSample, readonly (number | null)[]>> {
  /** Seconds since 1970. */
  readonly Times: readonly number[];
}

/** One value for each period. Null marks a period that was not measured. */
export type PastColumn = readonly (number | null)[];

/** The response of a history route with `since`: consecutive periods of equal length, oldest first. */
export interface PastPeriods {
  /** The start of each period, in seconds since 1970. */
  readonly Times: readonly number[];
  /** The length of a period. */
  readonly StepSeconds: number;
}

/** The mean of each figure in each period. */
export type PastFigures<Figure extends string> = Readonly<Record<Figure, PastColumn>> & {
  /** The highest sample of each period. A sample covers 10 seconds. */
  readonly Peaks: Readonly<Record<Figure, PastColumn>>;
  /** How much of each period the figures cover. */
  readonly MeasuredSeconds: readonly number[];
};

/** The sums of the tasks of a service or a node. */
export type PastUsage = PastPeriods & PastFigures<keyof UsageSample>;

export type PastDisk = Pick<DiskUsage, "Use" | "Path"> & PastFigures<"UsedBytes" | "TotalBytes">;

export type PastNodeUsage = PastUsage & {
  /** The host as a whole. */
  readonly Host: PastFigures<keyof HostShares>;
  /** Every disk that was measured in these periods. */
  readonly Disks: readonly PastDisk[];
};

/** The requests to all routes of a service. A rate times `MeasuredSeconds` is a count. */
export type PastRequests = PastPeriods & PastFigures<"RequestsPerSecond" | "ErrorsPerSecond" | "ResponseMs">;

/** What has a history, and the gaps that all of it has in a period. */
export interface PastObjects extends Coverage {
  /** The history routes take the `ID`, which for a service or a site is the service's name. */
  readonly Objects: readonly { readonly ID: string; readonly Name: string; readonly Removed: boolean }[];
}
