// Periods of time on the charts: the ranges, what a pointer or a key selects, and where marks go. Times are in seconds.
//
// A selection grows to whole steps of the series, so that it has everything that made a peak in it.

import type { Health } from "../../board/board.ts";
import type { Period } from "../messages.ts";

export const ranges = { Hour: 3_600, Day: 86_400, Week: 7 * 86_400, Month: 30 * 86_400 } as const;
export type Range = keyof typeof ranges;

export function parseRange(text: string | null): Range | undefined {
  return (Object.keys(ranges) as Range[]).find((range) => range === text);
}

/** A period in the address of a page, such as `1767225600-1767229200`. */
export function periodParam(period: Period | undefined): string {
  return period ? `${Math.max(0, period.since)}-${period.until}` : "";
}

export function parsePeriodParam(text: string | null): Period | undefined {
  const [since = 0, until = 0] = /^\d{1,11}-\d{1,11}$/.test(text ?? "") ? (text ?? "").split("-").map(Number) : [];
  return since < until ? { since, until } : undefined;
}

/** What a chart shows: its period, and the length of each point. */
export interface Axis extends Period {
  readonly step: number;
}

/** The period between two times of a chart, in any order. */
export function between({ since, until, step }: Axis, a: number, b: number): Period {
  const [first = a, last = b] = [a, b].map((at) => Math.min(Math.max(at, since), until - 1)).sort((x, y) => x - y);
  return { since: Math.floor(first / step) * step, until: (Math.floor(last / step) + 1) * step };
}

/** The cursor of the keyboard. `anchor` is where the selection began. */
export interface Cursor {
  readonly at: number;
  readonly anchor?: number;
}

const pressesPerChart = 60;

/** Returns the cursor after a key, and the period if the key selects one. Undefined: the key has no meaning here. */
export function afterKey(
  axis: Axis,
  { at, anchor }: Cursor,
  { key, shiftKey }: { readonly key: string; readonly shiftKey: boolean },
): { readonly cursor: Cursor; readonly period?: Period } | undefined {
  const { since, until, step } = axis;
  const stride = Math.max(step, (until - since) / pressesPerChart);
  if (key === "Enter") return { cursor: { at }, period: between(axis, at - stride, at + stride) };
  const target = { ArrowLeft: at - stride, ArrowRight: at + stride, Home: since, End: until }[key];
  if (target === undefined) return undefined;
  const to = Math.min(Math.max(target, since), until - 1);
  if (!shiftKey) return { cursor: { at: to } };
  return { cursor: { at: to, anchor: anchor ?? at }, period: between(axis, anchor ?? at, to) };
}

/** Where a time is on a chart, from 0 to 1. */
export function shareOf({ since, until }: Period, at: number): number {
  return Math.min(1, Math.max(0, (at - since) / (until - since)));
}

export function overlaps(a: Period, b: Period): boolean {
  return a.since < b.until && b.since <= a.until;
}

/** An event on a chart. One that repeats or lasts ends after it begins. */
export interface ChartMark extends Period {
  readonly health: Health;
  /** A word or two, or nothing. */
  readonly label: string;
  readonly text: string;
}

export interface PlacedMark extends ChartMark {
  /** Pixels from the left. */
  readonly x: number;
  /** The label fits between this mark and the next one. */
  readonly hasRoom: boolean;
  /** When each of the merged marks begins. */
  readonly starts: readonly number[];
}

const healthRanks: readonly Health[] = ["failed", "warning", "busy", "ok", "idle"];
const markPx = 12;
const letterPx = 6;

/** The marks of a period, the worst first. Those that only last into it come after those that begin in it. */
export function marksIn<Mark extends ChartMark>(marks: readonly Mark[], period: Period): readonly Mark[] {
  const rank = ({ health, since }: ChartMark): number =>
    healthRanks.indexOf(health) + (since < period.since ? healthRanks.length : 0);
  return marks.filter((mark) => overlaps(mark, period)).sort((a, b) => rank(a) - rank(b));
}

/** Merges the marks that would overlap into the worst of them. */
export function placeMarks(marks: readonly ChartMark[], shown: Period, widthPx: number): readonly PlacedMark[] {
  const placed: (ChartMark & { x: number; starts: number[] })[] = [];
  for (const mark of marksIn(marks, shown)) {
    const x = widthPx * shareOf(shown, mark.since);
    const near = placed.find((each) => Math.abs(each.x - x) < markPx);
    if (near) near.starts.push(mark.since);
    else placed.push({ ...mark, x, starts: [mark.since] });
  }
  return placed
    .sort((a, b) => a.x - b.x)
    .map((mark, at) => ({
      ...mark,
      hasRoom: (placed[at + 1]?.x ?? widthPx + markPx) - mark.x >= 2 * markPx + letterPx * mark.label.length,
      text: withOthers(mark.text, mark.starts.length - 1),
    }));
}

export function withOthers(text: string, others: number): string {
  return others > 0 ? `${text} (and ${others} more)` : text;
}

/** A click or a tap selects this far to each side. A shorter drag counts as a click. */
export const reachPx = 8;

/** What a click or a tap selects: all the events of the nearest mark, if it is within reach of a finger. */
export function periodAround(axis: Axis, at: number, marks: readonly PlacedMark[], widthPx: number): Period {
  const distance = ({ x }: PlacedMark): number => Math.abs(x - widthPx * shareOf(axis, at));
  const [mark] = marks.filter((each) => distance(each) <= markPx).sort((a, b) => distance(a) - distance(b));
  const reach = (reachPx * (axis.until - axis.since)) / widthPx;
  // A mark's neighbours stay outside, and what led up to it is included.
  const times = mark ? [...mark.starts, mark.since - reach / 2, mark.since + reach / 2] : [at - reach, at + reach];
  return between(axis, Math.min(...times), Math.max(...times));
}
