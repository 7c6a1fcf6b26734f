// The tables of `service stats`, `node stats` and `site ls` with `--since`: a row for each period of each object.
import { formatSeconds, mapAtMost } from "../../base/index.ts";
import type { PastFigures, PastNodeUsage, PastPeriods, PastRequests, PastUsage } from "../../docker/index.ts";
import { pastObjects } from "../board/past-usage.ts";
import { type Client, type Query, segment } from "../client.ts";
import { CliError } from "../errors.ts";
import { text } from "../flags/basic.ts";
import { showBytes } from "../flags/quantities.ts";
import { renderListing } from "../format.ts";
import type { Io } from "../io.ts";
import { requestsAtOnce } from "../parallel.ts";
import { compareNatural } from "../words.ts";
import { listingOf, reportCoverage } from "./coverage.ts";
import { type PeriodFlags, periodQuery } from "./service/logs.ts";

/** Periods of each object that `--since` prints. */
const periodsMax = 48;
const unknown = "--";

export const pastFlags = {
  since: text('Show means and peaks since a timestamp (e.g. "2026-01-02T13:23:37Z") or relative (e.g. "7d")'),
  until: text('With --since, end at a timestamp (e.g. "2026-01-02T13:23:37Z") or relative (e.g. "42m")'),
};

/** Undefined: the command shows the present. */
export function pastQueryOf(flags: PeriodFlags, nowMs: number): Query | undefined {
  if (!flags.since && flags.until) throw new CliError("--until needs --since");
  const query = periodQuery(flags, nowMs);
  if (Number(query.since) >= Number(query.until || Infinity)) throw new CliError("--since must be before --until");
  return query.since === undefined ? undefined : query;
}

type Value = number | null | undefined;

interface Table<Past extends PastPeriods> {
  readonly type: "service" | "site" | "node";
  /** The series whose samples count as measured, besides the main one. */
  readonly others?: (past: Past) => readonly PastFigures<never>[];
  /** The default columns: their headers, and their texts. */
  readonly shown: Readonly<Record<string, readonly [string, (past: Past, at: number) => string]>>;
  /** Numbers for `--format`, besides the mean and the peak of each main figure. */
  readonly numbers?: (past: Past, at: number) => Readonly<Record<string, Value>>;
}

const cores = (nanoCpus: number) => `${(nanoCpus / 1e7).toFixed(1)}%`;
const speed = (bytes: number) => `${showBytes(bytes)}/s`;
const share = (value: number) => `${(100 * value).toFixed(0)}%`;

export const serviceTable: Table<PastUsage> = {
  type: "service",
  shown: {
    CPUPerc: ["CPU % / PEAK", (past, at) => meanAndPeak(past, "NanoCPUs", at, cores)],
    MemUsage: ["MEM USAGE / PEAK", (past, at) => meanAndPeak(past, "MemoryBytes", at, showBytes)],
    NetIO: ["NET IN / OUT", (past, at) => pair(past.RxBytesPerSecond[at], past.TxBytesPerSecond[at], speed)],
  },
};

export const nodeTable: Table<PastNodeUsage> = {
  type: "node",
  others: ({ Host, Disks }) => [Host, ...Disks],
  shown: {
    HostCPU: ["HOST CPU / PEAK", ({ Host }, at) => meanAndPeak(Host, "CPUShare", at, share)],
    HostMem: ["HOST MEM / PEAK", ({ Host }, at) => meanAndPeak(Host, "MemoryShare", at, share)],
    Disk: ["DISK / PEAK", (past, at) => pair(...fullestDisk(past, at), share)],
    CPUPerc: ["TASK CPU % / PEAK", (past, at) => meanAndPeak(past, "NanoCPUs", at, cores)],
    MemUsage: ["TASK MEM / PEAK", (past, at) => meanAndPeak(past, "MemoryBytes", at, showBytes)],
  },
  numbers(past, at) {
    const [DiskShare, PeakDiskShare] = fullestDisk(past, at);
    return { ...numbersOf(past.Host, at), DiskShare, PeakDiskShare };
  },
};

export const siteTable: Table<PastRequests> = {
  type: "site",
  shown: {
    Requests: ["REQUESTS", (past, at) => String(countOf(past, "RequestsPerSecond", at) ?? unknown)],
    Rate: ["PER SECOND / PEAK", (past, at) => meanAndPeak(past, "RequestsPerSecond", at, (rate) => rate.toFixed(1))],
    Errors: ["5XX", errorsText],
    Latency: ["LATENCY / PEAK", (past, at) => meanAndPeak(past, "ResponseMs", at, (ms) => `${Math.ceil(ms)}ms`)],
  },
  numbers: (past, at) => ({
    RequestCount: countOf(past, "RequestsPerSecond", at),
    ErrorCount: countOf(past, "ErrorsPerSecond", at),
  }),
};

interface Request {
  readonly client: Client;
  readonly io: Io;
  readonly query: Query;
  readonly format: string | undefined;
  /** Empty: all that exist now, or were measured in the period. */
  readonly names?: readonly string[];
  /** What to print instead of these names. */
  readonly labels?: ReadonlyMap<string, string>;
}

export async function printPast<Past extends PastPeriods & PastFigures<never>>(
  { type, others, shown, numbers }: Table<Past>,
  { client, io, query, format, names = [], labels }: Request,
): Promise<void> {
  const { Objects, ...coverage } = await pastObjects(client, type, query, names);
  const measured = (past: Past, at: number) =>
    Math.max(...[past, ...(others?.(past) ?? [])].map(({ MeasuredSeconds }) => MeasuredSeconds[at] ?? 0));
  const objects = Objects.map((each) => ({ ...each, name: labels?.get(each.Name) ?? each.Name }));
  objects.sort((a, b) => compareNatural(a.name, b.name));
  const rows = await mapAtMost(objects, requestsAtOnce, async ({ ID, Removed, name }) => {
    const path = `/skep/v1/${type === "node" ? "nodes" : "services"}/${segment(ID)}/${type === "site" ? "requests" : "usage"}`;
    const past = await client.get<Past>(path, { query: { ...query, points: periodsMax } });
    if (Removed && names.length === 0 && past.Times.every((_, at) => measured(past, at) === 0)) return [];
    // Consecutive periods without samples share a row.
    const starts = [...past.Times.keys()].filter((at) => at === 0 || measured(past, at) + measured(past, at - 1) > 0);
    return starts.map((at, row) => {
      const seconds = ((starts[row + 1] ?? past.Times.length) - at) * past.StepSeconds;
      return {
        Name: name,
        Time: new Date((past.Times[at] ?? 0) * 1000).toISOString().replace(".000", ""),
        Period: formatSeconds(seconds),
        Measured: measured(past, at) > 0 ? formatSeconds(measured(past, at)) : unknown,
        ...Object.fromEntries(Object.entries(shown).map(([field, [, textOf]]) => [field, textOf(past, at)])),
        Seconds: seconds,
        MeasuredSeconds: measured(past, at),
        ...numbersOf(past, at),
        ...numbers?.(past, at),
      };
    });
  });
  const fields = ["Name", "Time", "Period", "Measured", ...Object.keys(shown)];
  const headers = Object.fromEntries(Object.entries(shown).map(([field, [header]]) => [field, header]));
  const allFields = [...fields, ...Object.keys(rows.flat()[0] ?? {})];
  const listing = listingOf("*formatter.periodContext", allFields, fields, headers);
  io.stdout.write(renderListing(listing, rows.flat(), { format, quiet: false }));
  reportCoverage(coverage, io);
}

function meanAndPeak<F extends string>(past: PastFigures<F>, figure: F, at: number, show: (value: number) => string) {
  return pair(past[figure][at], past.Peaks[figure][at], show);
}

function pair(first: Value, second: Value, show: (value: number) => string): string {
  return typeof first === "number" && typeof second === "number" ? `${show(first)} / ${show(second)}` : unknown;
}

function numbersOf<F extends string>(past: PastFigures<F>, at: number): Record<string, Value> {
  const figures = Object.keys(past.Peaks) as F[];
  const means = figures.map((figure) => [figure, past[figure][at]]);
  return Object.fromEntries([...means, ...figures.map((figure) => [`Peak${figure}`, past.Peaks[figure][at]])]);
}

/** The mean and the highest used share of the disk that was fullest. */
function fullestDisk({ Disks }: PastNodeUsage, at: number): readonly [Value, Value] {
  const shares = Disks.flatMap(({ UsedBytes, TotalBytes, Peaks }) => {
    const total = TotalBytes[at];
    const peak = (Peaks.UsedBytes[at] ?? 0) / (Peaks.TotalBytes[at] ?? 1);
    return total ? [[(UsedBytes[at] ?? 0) / total, Math.max(peak, (UsedBytes[at] ?? 0) / total)] as const] : [];
  });
  return shares.sort((a, b) => b[1] - a[1])[0] ?? [null, null];
}

function countOf(past: PastRequests, figure: "RequestsPerSecond" | "ErrorsPerSecond", at: number): Value {
  const rate = past[figure][at];
  if (typeof rate !== "number") return null;
  // A request at the edge of two periods counts partly in each, and a single failure must not vanish.
  return Math.max(rate > 0 ? 1 : 0, Math.round(rate * (past.MeasuredSeconds[at] ?? 0)));
}

function errorsText(past: PastRequests, at: number): string {
  const errors = countOf(past, "ErrorsPerSecond", at);
  if (!errors) return String(errors ?? unknown);
  const percent = (100 * errors) / (countOf(past, "RequestsPerSecond", at) ?? errors);
  return `${errors} (${percent < 0.1 ? "<0.1" : percent.toFixed(1)}%)`;
}
