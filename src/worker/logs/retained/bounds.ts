// Decides which retained lines a node gives up, and tells a reader what is missing. Pure.
//
// - Whatever is deleted leaves a gap, so a read never looks complete when it is not.
// - The largest service loses its oldest file first, so a noisy service displaces no other.

import { diskBounds, logTimeText, type PastRange } from "../../../model/index.ts";
import type { DiskFacts } from "../../disks.ts";
import { isOpen, type Loss, losses, requestsSource, type Segment } from "./segment.ts";

/** @limit Logs and dashboards: disk space for retained logs and requests on a node, or 2% of a smaller disk */
const bytesMax = 1024 * 1024 * 1024;
const diskShareMax = 0.02;
/** @limit Logs and dashboards: compressed size of one service's retained requests on a node */
export const requestBytesMax = 8 * 1024 * 1024;
/** @limit Logs and dashboards: files of retained logs and requests on a node; each container has at least one */
const filesMax = 5_000;
/** Beyond these, the oldest gaps of a service are joined, and the oldest gaps of the node are forgotten. */
const serviceGapsMax = 10;
export const gapsMax = 2_000;
/** The used percent at which a disk is nearly full, with `--disk-limit off`. */
const fullPercent = 97;
/** @limit Logs and dashboards: free space below which a node retains no further logs, or 4% of a small disk */
const freeBytesMin = 128 * 1024 * 1024;
const freeShareMin = 0.04;

/** The space that a file takes on a disk. */
export const costOf = ({ bytes }: Pick<Segment, "bytes">): number => Math.ceil(bytes / 4096) * 4096;

export const sum = (segments: readonly Segment[], of: (each: Segment) => number): number =>
  segments.reduce((total, each) => total + of(each), 0);

/** The percent of the disk that the files may fill it to. */
export function fillPercentOf(diskLimit: string | undefined): number {
  return Math.floor(diskBounds(diskLimit)?.pressureAbove ?? fullPercent) - 1;
}

/** What a disk allows. `lackingBytes`: how far it is filled beyond `fillPercent`. */
export function roomOn({ totalBytes, freeBytes }: Pick<DiskFacts, "totalBytes" | "freeBytes">, fillPercent: number) {
  return {
    bytesMax: Math.min(bytesMax, totalBytes * diskShareMax),
    mayGrow: freeBytes > Math.min(freeBytesMin, totalBytes * freeShareMin),
    lackingBytes: (totalBytes * (100 - fillPercent)) / 100 - freeBytes,
  };
}

/** A service's logs and its requests count as two owners. */
const ownerOf = ({ serviceId, source }: Segment): string => `${serviceId} ${source === requestsSource}`;

/** Returns the files that remain within the bounds, and a gap for each other one. Both lists are ordered by number. */
export function withinBounds(all: readonly Segment[], space: number, isExpired: (each: Segment) => boolean): Segment[] {
  const lost = new Map<Segment, Loss>(all.flatMap((each) => (!each.loss && isExpired(each) ? [[each, "age"]] : [])));
  const files = all.filter((each) => !each.loss && !lost.has(each));
  const owners = [...Map.groupBy(files, ownerOf).values()].map((own) => ({ own, bytes: sum(own, costOf) }));
  let bytes = sum(files, costOf);
  let count = files.length;
  const dropOldest = (owner: (typeof owners)[number]): void => {
    for (const oldest of owner.own.splice(0, 1)) {
      lost.set(oldest, "space");
      owner.bytes -= costOf(oldest);
      bytes -= costOf(oldest);
      count -= 1;
    }
  };
  for (const owner of owners)
    while (owner.own[0]?.source === requestsSource && owner.bytes > requestBytesMax) dropOldest(owner);
  while (bytes > space) dropOldest(owners.reduce((a, b) => (b.bytes > a.bytes ? b : a)));
  while (count > filesMax) dropOldest(owners.reduce((a, b) => (b.own.length > a.own.length ? b : a)));
  // Existing gaps stay, and each dropped file that had lines becomes one. A `queued` gap stands for a pending copy.
  const gaps = all.flatMap((each) => {
    const loss = each.lines > 0 ? lost.get(each) : undefined;
    if (each.loss === "queued") return isExpired(each) ? { ...each, loss: "age" as const } : each;
    return each.loss ? each : loss ? { ...each, lines: 0, bytes: 0, loss } : [];
  });
  // An *open* gap is stored in advance, in case lines get lost. Its author will remove it, so it is never joined.
  const groupOf = (gap: Segment) => (isOpen(gap) ? gap : `${ownerOf(gap)} ${gap.loss}`);
  const joined = [...Map.groupBy(gaps, groupOf).values()].flatMap(fewerGaps);
  return [...owners.flatMap(({ own }) => own), ...joined].sort((a, b) => a.number - b.number);
}

/** A container keeps one gap of its own while it can, because that gap does not count while the container exists. */
function fewerGaps(gaps: readonly Segment[]): readonly Segment[] {
  const sources = Map.groupBy(gaps, ({ source, number }) => (source === requestsSource ? number : source));
  const each = [...sources.values()].map((own) => own.reduce(spanning));
  const oldest = each.splice(0, Math.max(0, each.length - serviceGapsMax + 1));
  return oldest.length > 0 ? [oldest.reduce(spanning), ...each] : each;
}

function spanning(a: Segment, b: Segment): Segment {
  const origin = a.source === b.source ? {} : { source: "", taskId: "" };
  return { ...a, ...origin, fromMs: Math.min(a.fromMs, b.fromMs), toMs: Math.max(a.toMs, b.toMs) };
}

export type Span = Pick<Segment, "fromMs" | "toMs" | "loss">;

export const overlaps = ({ fromMs, toMs }: Span, { sinceMs, untilMs }: PastRange): boolean =>
  toMs >= Math.max(fromMs, Math.floor(sinceMs)) && fromMs <= untilMs;

/** One sentence for each cause of the gaps in the period. `what` names the lines. */
export function gapTexts(segments: readonly Span[], period: PastRange, what: string): string[] {
  const gaps = segments.filter((each) => each.loss && overlaps(each, period));
  return [...Map.groupBy(gaps, ({ loss = "corrupt" }) => loss)].map(([loss, own]) => {
    const from = logTimeText(Math.max(period.sinceMs, Math.min(...own.map(({ fromMs }) => fromMs))));
    const to = logTimeText(Math.min(period.untilMs, Math.max(...own.map(({ toMs }) => toMs))));
    return `${what} between ${from} and ${to} are missing, because ${losses[loss]}`;
  });
}
