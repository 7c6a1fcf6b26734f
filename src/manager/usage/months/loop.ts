// Counts the days of all stacks, stores their totals four times a day, and answers for a month. A read counts the open
// days too, so its figures are at most a minute old.

import { atMost, millis, SwarmError } from "../../../base/index.ts";
import type { MonthlyUsage } from "../../../docker/index.ts";
import { CountedDay } from "../../../gen/skep/v1/usage.ts";
import { deepEqual, type NodeVolumes } from "../../../model/index.ts";
import {
  LeaderLoop,
  type LoopModules,
  mayWrite,
  type RowChange,
  requireWritable,
  type View,
} from "../../../store/index.ts";
import { keptMs } from "../past/rings.ts";
import type { SwarmTime } from "../past/time.ts";
import { countedDayOf, type DayCount, dayMs, monthOf, monthsKept, rowsOfMonth, storedMonthsOf } from "./days.ts";
import { reportOf } from "./report.ts";
import { missingSecondsIn, type Samples, sumSamples } from "./samples.ts";
import { measureSpace } from "./space.ts";

const storeEveryMs = dayMs / 4;
/** All samples of a day are written this long after its end. */
const settleMs = 3 * 60_000;
/** A new leader has more urgent work, and its copy of the samples may still have gaps. */
const firstStoreMs = 15 * 60_000;
const checkEveryMs = 60_000;
const countAgeMaxMs = 60_000;
/** A new swarm takes its first sample within this time, so that much at its start is not a gap. */
const foundingMs = 60_000;
/** A forwarded request ends after 25 s. */
const readWaitMs = 20_000;
const rowsPerWrite = 100;

export interface MonthModules extends LoopModules {
  readonly signal: AbortSignal;
  readonly time: Pick<SwarmTime, "nowMs" | "isCertain">;
  readonly pastUsage: Samples;
  readonly volumes: Pick<NodeVolumes, "list">;
  /** Never rejects. With `isForRead`, it takes a few seconds at most. */
  readonly measureBackups: (isForRead: boolean, signal: AbortSignal) => Promise<void>;
}

export interface MonthQuery {
  /** `YYYY-MM`, `this` or `last`. */
  readonly month: string;
  /** Empty: all stacks, without their days. */
  readonly stacks: readonly string[];
  readonly isVisible?: (stack: string) => boolean;
}

export class MonthlyTotals extends LeaderLoop<MonthModules> {
  readonly tables = ["erasure"] as const;
  readonly #startedMs = this.modules.clock.monotonic();
  /** The quarter of a day in which this leader last stored the totals. */
  #storedQuarter: number | undefined;
  #recent: { readonly counts: Promise<readonly DayCount[]>; endedMs: number } | undefined;
  /**
   * By stack: when a request to erase its data last changed. An older count must not store that stack's totals again.
   */
  readonly #erasedMs = new Map<string, number>();

  override onChanges(changes: readonly RowChange[]): void {
    for (const { id } of changes) this.#erasedMs.set(id, this.modules.clock.monotonic());
    this.#recent = undefined;
  }

  async read({
    month: asked,
    stacks,
    isVisible = () => true,
  }: MonthQuery): Promise<Omit<MonthlyUsage, "SwarmCreatedAt">> {
    const { store, clock, signal } = this.modules;
    requireWritable(store, "stackUsage", "the usage of a month");
    const { today, firstDay, open } = this.#days();
    const Month = { this: monthOf(today), last: monthOf(today - new Date(today * dayMs).getUTCDate()) }[asked] ?? asked;
    const isOpen = open.some((day) => monthOf(day) === Month);
    // Reads share one count. Its `endedMs` is Infinity while it runs, so that no second one starts, and -Infinity after
    // a failure, so that the next read tries again.
    if (isOpen && clock.monotonic() - (this.#recent?.endedMs ?? -Infinity) > countAgeMaxMs) {
      const recent = { counts: this.#count(true, signal), endedMs: Infinity };
      void recent.counts
        .then(
          () => clock.monotonic(),
          () => -Infinity,
        )
        .then((ms) => (recent.endedMs = ms));
      this.#recent = recent;
    }
    const counts = isOpen && this.#recent ? await atMost(clock, readWaitMs, this.#recent.counts) : [];
    if (counts === undefined)
      throw new SwarmError("Unavailable", "the leader is still counting: try again in a minute");
    const isShown = (stack: string) => isVisible(stack) && (stacks.length === 0 || stacks.includes(stack));
    const query = { month: Month, firstDay, today, isShown, withDays: stacks.length > 0 };
    const Months = [...new Set([...open.map(monthOf), ...storedMonthsOf(store)])].sort().reverse();
    return { Month, Months, ...reportOf(rowsOfMonth(store, Month, counts), query) };
  }

  async work(signal: AbortSignal): Promise<number> {
    const { store, clock, time } = this.modules;
    const quarter = Math.floor((time.nowMs - settleMs) / storeEveryMs);
    const isReady =
      clock.monotonic() - this.#startedMs >= firstStoreMs && time.isCertain && mayWrite(store, "stackUsage");
    if (isReady && quarter !== this.#storedQuarter) {
      await this.#store(signal);
      this.#storedQuarter = quarter;
    }
    return checkEveryMs;
  }

  /**
   * Days are numbered from 1970. The `open` days still have to be counted: their samples are still kept, and their
   * totals are not final. Today is always open, even if a clock that ran ahead once marked it as final.
   */
  #days() {
    const { store, time } = this.modules;
    const foundedMs = millis(store.cluster?.meta?.createdAt);
    const today = Math.floor(time.nowMs / dayMs);
    const firstDay = Math.min(today, Math.floor(foundedMs / dayMs));
    const reached = Array.from({ length: keptMs / dayMs }, (_, age) => today - age).filter((day) => day >= firstDay);
    return {
      foundedMs,
      firstDay,
      today,
      open: reached.filter((day) => day === today || !countedDayOf(store, day)?.isFinal).reverse(),
    };
  }

  async #count(isForRead: boolean, signal: AbortSignal): Promise<readonly DayCount[]> {
    const { store, clock, time, pastUsage, volumes, measureBackups } = this.modules;
    const beganMs = clock.monotonic();
    const { nowMs } = time;
    const { foundedMs, today, open } = this.#days();
    const [missing] = await Promise.all([
      this.#missingSeconds(open, foundedMs, signal),
      measureBackups(isForRead, signal),
    ]);
    // The search for gaps has filled the leader's copy from the others.
    const range = { sinceMs: (open[0] ?? today) * dayMs, untilMs: Infinity, isLocal: isForRead };
    const [sums, spaces] = await Promise.all([
      sumSamples(pastUsage, store, range, signal),
      measureSpace(store, volumes),
    ]);
    return open.map((number, at) => {
      const stacks = sums.get(number) ?? new Map();
      // Disk space can only be measured now, so it counts for today alone.
      if (number === today) for (const [stack, space] of spaces) stacks.set(stack, { ...stacks.get(stack), ...space });
      for (const stack of stacks.keys()) if (this.#isErased(stack, beganMs, store)) stacks.delete(stack);
      const isFinal = nowMs >= (number + 1) * dayMs + settleMs;
      return {
        day: CountedDay.fromPartial({ number, isFinal, missingSeconds: missing[at] ?? 0, hasSpace: number === today }),
        stacks,
      };
    });
  }

  async #missingSeconds(days: readonly number[], foundedMs: number, signal: AbortSignal): Promise<readonly number[]> {
    const seconds: number[] = [];
    for (const day of days) {
      signal.throwIfAborted();
      const range = { sinceMs: Math.max(day * dayMs, foundedMs + foundingMs), untilMs: (day + 1) * dayMs };
      seconds.push(await missingSecondsIn(this.modules.pastUsage, range));
    }
    return seconds;
  }

  /**
   * Writes the totals. The row with the stack name "" marks days as final, so it is sorted last: no day is final before
   * all its totals are stored.
   */
  async #store(signal: AbortSignal): Promise<void> {
    const { store, writer, clock } = this.modules;
    const beganMs = clock.monotonic();
    const counts = await this.#count(false, signal);
    for (const month of new Set(counts.map(({ day }) => monthOf(day.number)))) {
      const rows = [...rowsOfMonth(store, month, counts).values()].sort((a, b) => b.stack.length - a.stack.length);
      const changed = rows.filter((row) => !deepEqual(row, store.table("stackUsage").get(row.id)));
      while (changed.length > 0) {
        const batch = changed.splice(0, rowsPerWrite);
        await writer.update((tx) => {
          for (const row of batch) if (!this.#isErased(row.stack, beganMs, tx)) tx.put("stackUsage", row);
        });
      }
    }
    // A month from a clock that was ahead must not replace a real one.
    const past = storedMonthsOf(store).filter((month) => month <= monthOf(this.#days().today));
    for (const month of past.slice(monthsKept))
      await writer.update((tx) =>
        [...tx.table("stackUsage").by("month", month)].forEach(({ id }) => tx.delete("stackUsage", id)),
      );
  }

  #isErased(stack: string, sinceMs: number, view: View): boolean {
    return view.table("erasure").get(stack) !== undefined || (this.#erasedMs.get(stack) ?? -Infinity) >= sinceMs;
  }
}
