// Turns the responses of the history routes into the lines of charts, and sums them up. Times are in seconds.

import type {
  PastColumn,
  PastDisk,
  PastFigures,
  PastNodeUsage,
  PastSiteHistory,
  PastUsage,
  UsageSample,
} from "../../../docker/index.ts";
import { percentText } from "../../board/node-use.ts";
import { perSecond, responseTime } from "../../board/sites.ts";
import type { Period } from "../messages.ts";
import { bytes, cpuPercent, rate } from "./format.ts";

export interface Line {
  /** Empty if it is the chart's only line. */
  readonly name: string;
  readonly means: PastColumn;
  readonly peaks: PastColumn;
  /** What each point counts for in a longer mean. Absent: all count alike. */
  readonly weights?: readonly number[] | undefined;
}

export interface Figure {
  readonly title: string;
  readonly lines: readonly Line[];
  readonly show: (value: number) => string;
  /** The possible distances between two grid lines, smallest first. */
  readonly steps: readonly number[];
  /** The top of the chart, if there is a natural one. */
  readonly max?: number;
  /** The name of a colour in theme.css. Absent: each line has the colour of its number. */
  readonly colour?: string;
  /** Null where nothing was measured. Absent: the first line tells. */
  readonly measured?: PastColumn;
}

const decimalSteps = (from: number): number[] =>
  Array.from({ length: 8 }, (_, at) => [1, 2, 5].map((step) => step * from * 10 ** at)).flat();
const inBytes = { show: bytes, steps: Array.from({ length: 45 }, (_, at) => 256 * 2 ** at) };
const inShares = { show: percentText, steps: [0.25, 0.5], max: 1 };

function lineOf<Key extends string>(figures: PastFigures<Key>, key: Key, name = ""): Line {
  return { name, means: figures[key], peaks: figures.Peaks[key], weights: figures.MeasuredSeconds };
}

export function taskFigures(history: PastUsage): readonly Figure[] {
  const line = (key: keyof UsageSample, name = ""): Line => lineOf<keyof UsageSample>(history, key, name);
  return [
    { title: "CPU", lines: [line("NanoCPUs")], show: cpuPercent, steps: decimalSteps(1e6) },
    { title: "Memory", lines: [line("MemoryBytes")], ...inBytes },
    {
      title: "Network",
      lines: [line("RxBytesPerSecond", "in"), line("TxBytesPerSecond", "out")],
      ...inBytes,
      show: rate,
    },
  ];
}

export function hostFigures({ Host, Disks }: PastNodeUsage): readonly Figure[] {
  const disks = Disks.filter((disk) => Disks.find((other) => isSameDisk(disk, other)) === disk);
  const lines = disks.map((disk) => diskLine(disk, disks.length > 1 ? disk.Use : ""));
  return [
    { title: "CPU", lines: [lineOf(Host, "CPUShare")], ...inShares },
    { title: "Memory", lines: [lineOf(Host, "MemoryShare")], ...inShares },
    { title: lines.length > 1 ? "Disks" : "Disk", lines, ...inShares },
  ];
}

/** Two directories on one file system are measured one after the other, so their use differs a little. */
function isSameDisk(a: PastDisk, b: PastDisk): boolean {
  const isNear = (used: number | null, at: number): boolean =>
    Math.abs((used ?? 0) - (b.UsedBytes[at] ?? 0)) <= 0.001 * (a.TotalBytes[at] ?? 0);
  return a.TotalBytes.every((total, at) => total === b.TotalBytes[at]) && a.UsedBytes.every(isNear);
}

function diskLine({ UsedBytes, TotalBytes, Peaks, MeasuredSeconds }: PastDisk, name: string): Line {
  const shares = (used: PastColumn, totals: PastColumn): PastColumn =>
    used.map((value, at) => (value === null || !totals[at] ? null : value / totals[at]));
  const peaks = shares(Peaks.UsedBytes, Peaks.TotalBytes);
  return { name, means: shares(UsedBytes, TotalBytes), peaks, weights: MeasuredSeconds };
}

export function requestFigures(history: PastSiteHistory): readonly Figure[] {
  type Key = "RequestsPerSecond" | "ErrorsPerSecond" | "ResponseMs";
  const requests = lineOf<Key>(history, "RequestsPerSecond");
  const weights = requests.means.map((each, at) => (each ?? 0) * (requests.weights?.[at] ?? 1));
  const common = { show: perSecond, steps: decimalSteps(0.1), measured: requests.means };
  const latency = { ...lineOf<Key>(history, "ResponseMs"), weights };
  return [
    { ...common, title: "Requests", lines: [requests] },
    { ...common, title: "5xx or no response", lines: [lineOf<Key>(history, "ErrorsPerSecond")], colour: "errors" },
    { ...common, title: "Response time", lines: [latency], show: responseTime, colour: "line-1" },
  ];
}

/** The mean and the peak of the points that begin in a period. Undefined: none of them was measured. */
export function summaryOf({ means, peaks, weights }: Line, times: readonly number[], { since, until }: Period) {
  let sum = 0;
  let weight = 0;
  let peak = 0;
  for (const [at, time] of times.entries()) {
    const mean = means[at] ?? null;
    if (mean === null || time < since || time >= until) continue;
    sum += mean * (weights?.[at] ?? 1);
    weight += weights?.[at] ?? 1;
    peak = Math.max(peak, peaks[at] ?? mean);
  }
  return weight > 0 ? { mean: sum / weight, peak } : undefined;
}

/** The parts of a period without a measurement. The last `step` is none, because it may not be measured yet. */
export function gapsOf({ lines, measured }: Figure, times: readonly number[], step: number, shown: Period): Period[] {
  const columns = measured ? [measured] : lines.map(({ means }) => means);
  const gaps: Period[] = [];
  let since = shown.since;
  for (const [at, time] of times.entries()) {
    if (columns.every((column) => (column[at] ?? null) === null)) continue;
    if (time - since >= step / 2) gaps.push({ since, until: time });
    since = time + step;
  }
  if (shown.until - since > Math.max(step, 30)) gaps.push({ since, until: shown.until });
  return gaps;
}
