// The stored form of daily totals, and how a new count joins them. Pure.
//
// 1. A day is always counted as a whole, from the samples, in which each tick occurs once. Nothing is added to a stored
//    total, so a repeated or interrupted count, or one by another leader, cannot count anything twice.
// 2. A count never lowers a total, because the samples may have been lost since.
// 3. Age alone deletes nothing, so a wrong clock cannot empty the table. A new month replaces the oldest.

import { CountedDay, StackUsage } from "../../../gen/skep/v1/usage.ts";
import { deepEqual } from "../../../model/index.ts";
import type { View } from "../../../store/index.ts";

export const dayMs = 86_400_000;
/** @limit History: months of daily totals, with the present one */
export const monthsKept = 14;
/** @limit History: stacks with daily totals in one month */
const stacksMax = 2_000;

/** In the order of the stored format. `spaceQuality` is one of `spaceQualities`. */
const figureNames = [
  "cpuMs",
  "memoryByteHours",
  "rxBytes",
  "txBytes",
  "requests",
  "errors",
  "volumeBytes",
  "backupBytes",
  "spaceQuality",
] as const;
export type Figures = Record<(typeof figureNames)[number], number>;
/** Whether all of a stack's volumes were measured. A day keeps the higher value, so one whole measurement is enough. */
export const spaceQualities = { partial: 1, whole: 2 } as const;

/** What a leader has counted for one day. */
export interface DayCount {
  readonly day: CountedDay;
  readonly stacks: ReadonlyMap<string, Partial<Figures>>;
}

export const dateOf = (day: number): string => new Date(day * dayMs).toISOString().slice(0, 10);
export const monthOf = (day: number): string => dateOf(day).slice(0, 7);
export const firstDayOf = (month: string): number => Date.parse(`${month}-01`) / dayMs;

/** A row's `figures` is one flat list: all of `figureNames` for the 1st of the month, then for the 2nd, and so on. */
export function figuresOn({ month, figures }: StackUsage, day: number): Figures {
  const first = (day - firstDayOf(month)) * figureNames.length;
  return Object.fromEntries(figureNames.map((name, at) => [name, figures[first + at] ?? 0])) as Figures;
}

export function countedDayOf(view: View, day: number): CountedDay | undefined {
  return view
    .table("stackUsage")
    .get(`${monthOf(day)}/`)
    ?.days.find(({ number }) => number === day);
}

/**
 * Returns a month's stored rows by stack, with `counts` merged in. The extra row with the key "" belongs to the whole
 * swarm, and lists the days that have been counted.
 */
export function rowsOfMonth(view: View, month: string, counts: readonly DayCount[]): ReadonlyMap<string, StackUsage> {
  const rows = new Map([...view.table("stackUsage").by("month", month)].map((row) => [row.stack, row]));
  const rowOf = (stack: string) => rows.get(stack) ?? StackUsage.fromPartial({ id: `${month}/${stack}`, month, stack });
  for (const { day, stacks } of counts.filter((each) => monthOf(each.day.number) === month)) {
    const swarm = rowOf("");
    const others = swarm.days.filter(({ number }) => number !== day.number);
    const hasSpace = day.hasSpace || swarm.days.some((each) => each.number === day.number && each.hasSpace);
    rows.set("", { ...swarm, days: [...others, CountedDay.fromPartial({ ...day, hasSpace })] });
    for (const [stack, figures] of stacks) {
      if (rows.has(stack) || rows.size <= stacksMax) rows.set(stack, withFigures(rowOf(stack), day.number, figures));
      else rows.set("", { ...rowOf(""), isFull: true });
    }
  }
  return rows;
}

function withFigures(row: StackUsage, day: number, counted: Partial<Figures>): StackUsage {
  const first = (day - firstDayOf(row.month)) * figureNames.length;
  const figures = Array.from({ length: Math.max(row.figures.length, first + figureNames.length) }, (_, at) => {
    const name = figureNames[at - first];
    return Math.max(row.figures[at] ?? 0, Math.min(Math.round((name && counted[name]) ?? 0), Number.MAX_SAFE_INTEGER));
  });
  return deepEqual(figures, row.figures) ? row : { ...row, figures };
}

/** The newest first. */
export function storedMonthsOf(view: View): readonly string[] {
  return [...view.table("stackUsage").by("stack", "/")]
    .map(({ month }) => month)
    .sort()
    .reverse();
}
