// Turns the rows of a month into its report, and names its gaps. Pure.

import { formatSeconds, listSome } from "../../../base/index.ts";
import type { MonthlyUsage, StackMonth, UsageTotals } from "../../../docker/index.ts";
import type { StackUsage } from "../../../gen/skep/v1/usage.ts";
import { dateOf, type Figures, figuresOn, firstDayOf, monthOf, spaceQualities } from "./days.ts";

const datesMax = 5;

interface Query {
  readonly month: string;
  /** The days on which the swarm was created, and of its present time. */
  readonly firstDay: number;
  readonly today: number;
  readonly isShown: (stack: string) => boolean;
  readonly withDays: boolean;
}

export function reportOf(
  rows: ReadonlyMap<string, StackUsage>,
  query: Query,
): Pick<MonthlyUsage, "Stacks" | "Incomplete"> {
  const { month, firstDay, today, isShown, withDays } = query;
  // `rows` has one row for each stack. The row "" belongs to the whole swarm, and lists the days that were counted.
  const counted = new Map(rows.get("")?.days.map((day) => [day.number, day]));
  const allDays = Array.from({ length: 31 }, (_, at) => firstDayOf(month) + at).filter((day) => monthOf(day) === month);
  const days = allDays.filter((day) => day >= firstDay && day <= today);
  const dates = (some: readonly number[]) => listSome(some.map(dateOf), datesMax);
  // Today and yesterday need only a provisional count. An earlier day needs a final one.
  const uncounted = days.filter((day) => !counted.get(day)?.isFinal && !(day >= today - 1 && counted.has(day)));
  const gapped = days.filter((day) => counted.get(day)?.missingSeconds);
  const unmeasured = days.filter((day) => counted.get(day)?.hasSpace === false && day < today);
  const missingSeconds = gapped.reduce((sum, day) => sum + (counted.get(day)?.missingSeconds ?? 0), 0);
  const Incomplete = [
    uncounted.length > 0 && `The history has no totals for ${dates(uncounted)}.`,
    gapped.length > 0 && `The history lacks usage for ${formatSeconds(missingSeconds)} in all, on ${dates(gapped)}.`,
    unmeasured.length > 0 && `The space of volumes and backups was not measured on ${dates(unmeasured)}.`,
    rows.get("")?.isFull && "The month had too many stacks, so some have no totals.",
  ].filter((text) => typeof text === "string");
  const isWhole = (day: number) => counted.get(day)?.isFinal === true && ![gapped, unmeasured].flat().includes(day);
  const shown = [...rows.values()].filter(({ stack }) => stack !== "" && isShown(stack));
  const Stacks = shown
    .toSorted((a, b) => (a.stack < b.stack ? -1 : 1))
    .map((row): StackMonth => {
      const figures = days.map((day) => [day, figuresOn(row, day)] as const);
      const partial = figures.flatMap(([day, { spaceQuality }]) =>
        spaceQuality === spaceQualities.partial ? day : [],
      );
      if (partial.length > 0)
        Incomplete.push(`Some volumes of ${row.stack} were not measured in full on ${dates(partial)}.`);
      const isComplete = (day: number) => isWhole(day) && !partial.includes(day);
      const used = figures.filter(([, each]) => Object.values(each).some(Boolean));
      const isOver = monthOf(today) > month;
      return {
        Stack: row.stack,
        ...totalsOf(
          month,
          isOver && days.every(isComplete),
          used.map(([, each]) => each),
        ),
        ...(withDays && { Days: used.map(([day, each]) => totalsOf(dateOf(day), isComplete(day), [each])) }),
      };
    });
  return { Stacks, Incomplete };
}

function totalsOf(Period: string, Complete: boolean, days: readonly Figures[]): UsageTotals {
  const sum = (name: keyof Figures) => days.reduce((total, day) => total + day[name], 0);
  const most = (name: keyof Figures) => Math.max(0, ...days.map((day) => day[name]));
  return {
    Period,
    Complete,
    CPUSeconds: sum("cpuMs") / 1000,
    MemoryByteHours: sum("memoryByteHours"),
    RxBytes: sum("rxBytes"),
    TxBytes: sum("txBytes"),
    Requests: sum("requests"),
    Errors: sum("errors"),
    VolumeBytes: most("volumeBytes"),
    BackupBytes: most("backupBytes"),
  };
}
