// Computes the time axis of a dashboard chart, the marks that show events on it, and the events of a selected period.

import type { Coverage, JournalEntry, PastPeriods } from "../../../docker/index.ts";
import type { BoardEvent } from "../../board/board.ts";
import { withoutEchoes } from "../../board/echoes.ts";
import { eventOf } from "../../board/journal-events.ts";
import type { Period, Timeline } from "../messages.ts";
import { clockTime, dayText, withLocalTimes } from "./format.ts";
import { type Axis, type ChartMark, overlaps } from "./periods.ts";

export function frameOf({ period, history, journal }: Timeline<PastPeriods>) {
  const axis: Axis = { ...period, step: history.StepSeconds };
  const cut = journal.Truncated ? ["Only the newest events are marked. Zoom in to see earlier ones."] : [];
  const marks = withoutEchoes(journal.Entries.map(eventOf)).map(markOf);
  return { axis, times: history.Times, marks, notes: [...journal.Incomplete, ...cut] };
}

/** Says what a response lacks of its period. */
export function coverageNotes({ SwarmCreatedAt, Incomplete }: Coverage): string[] {
  return [
    ...(SwarmCreatedAt ? [`The history begins at ${SwarmCreatedAt}, when the swarm was created.`] : []),
    ...Incomplete,
  ];
}

/**
 * The events of a period, newest first. `live` are those of the dashboard's stream, and `entries` were read from the
 * journal. The latter are used only for the time before the stream's oldest entry, because IDs cannot reveal every
 * duplicate: a release's entry gets a new ID with its result.
 */
export function eventsIn(period: Period, entries: readonly JournalEntry[], live: readonly BoardEvent[]): BoardEvent[] {
  const known = new Map(live.flatMap(({ entry, atMs }) => (entry ? [[entry.ID, atMs]] : [])));
  const oldestMs = Math.min(...known.values());
  const earlier = entries.filter(({ ID, Time }) => !known.has(ID) && Date.parse(Time) <= oldestMs);
  return withoutEchoes([...live, ...earlier.map(eventOf).reverse()])
    .filter((event) => overlaps(periodOf(event), period))
    .sort((a, b) => b.atMs - a.atMs);
}

/** When an event first happened. The entry of a release tells its result, which came at its end. */
export function happenedMs(event: BoardEvent): number {
  const { since, until } = periodOf(event);
  return 1000 * (event.entry?.Release === undefined || event.entry.Action === "deploying" ? since : until);
}

/** From the first time to the last repeat. */
export function periodOf({ atMs, entry }: BoardEvent): Period {
  const [since, until] = entry ? [Date.parse(entry.Time), Date.parse(entry.LastTime)] : [atMs, atMs];
  return { since: since / 1000, until: until / 1000 };
}

function markOf(event: BoardEvent): ChartMark {
  const atMs = happenedMs(event);
  const text = `${dayText(atMs)}, ${clockTime(atMs)}: ${withLocalTimes(event.text)}`;
  return { ...periodOf(event), health: event.health, label: event.entry ? labelOf(event.entry) : "", text };
}

function labelOf({ Kind, Action, Release }: JournalEntry): string {
  if (Kind === "deploy" && Release !== undefined) return `release ${Release}`;
  if (Kind === "problem") return Action === "ended" ? "resolved" : Kind;
  if (Action === "leaderless") return "no leader";
  return Kind === "oom" ? "OOM kill" : Kind === "node" ? Action : Kind;
}
