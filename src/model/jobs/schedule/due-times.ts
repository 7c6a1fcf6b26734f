// Finds the times at which a pattern is due in a time zone. All times are milliseconds since 1970.
//
// When daylight saving time changes, a pattern with fixed hours runs once for each of its times. A time that the change
// skips is due at the change, and a repeated time is due only the first time. Other patterns follow the clock.

import type { CronPattern } from "./pattern.ts";

export interface Timetable {
  readonly pattern: CronPattern;
  readonly timeZone: string;
}

const dayMs = 86_400_000;

/** The first due time after `afterMs`. */
export function dueAfter(timetable: Timetable, afterMs: number): number {
  const { pattern, timeZone } = timetable;
  const fromMs = wholeSecond(afterMs);
  const offset = offsetMs(timeZone, fromMs + 1000);
  // A search that starts at a change must still see the times that the change skips.
  const localFromMs = fromMs + (pattern.hasFixedHours ? Math.min(offset, offsetMs(timeZone, fromMs)) : offset);
  const dueMs = Math.max(fromMs + 1000, pattern.matchAfter(localFromMs) - offset);
  // The clocks change before that match, so it was computed with the wrong offset. Search again from the change.
  if (offsetMs(timeZone, dueMs) !== offset) {
    const beforeChangeMs = lastWhere(fromMs + 1000, dueMs, (atMs) => offsetMs(timeZone, atMs) === offset);
    return dueAfter(timetable, beforeChangeMs);
  }
  return pattern.hasFixedHours && isRepeated(timeZone, dueMs) ? dueAfter(timetable, dueMs) : dueMs;
}

/** The last due time up to `untilMs`. `firstMs` is a due time that is not later. */
export function lastDueUntil(timetable: Timetable, firstMs: number, untilMs: number): number {
  const isFollowed = (atMs: number): boolean => dueAfter(timetable, atMs) <= untilMs;
  return isFollowed(firstMs) ? lastWhere(firstMs, wholeSecond(untilMs), isFollowed) + 1000 : firstMs;
}

/** Whether the name is one of the IANA time zones, such as `Europe/Berlin`. */
export function isTimeZone(name: string): boolean {
  try {
    return name === "UTC" || (/^[A-Za-z][\w/+-]{0,63}$/.test(name) && formatOf(name) !== undefined);
  } catch {
    return false;
  }
}

/** `2027-03-28 03:00:00 Europe/Berlin` */
export function zonedText(atMs: number, timeZone: string): string {
  return `${new Date(atMs + offsetMs(timeZone, atMs)).toISOString().slice(0, 19).replace("T", " ")} ${timeZone}`;
}

/** Whether the clock showed the same time shortly before. */
function isRepeated(timeZone: string, atMs: number): boolean {
  const earlierOffset = offsetMs(timeZone, atMs - dayMs);
  const setBackMs = earlierOffset - offsetMs(timeZone, atMs);
  return setBackMs > 0 && offsetMs(timeZone, atMs - setBackMs) === earlierOffset;
}

/** Finds the last whole second at which `holds` is true. It is true at `lowMs` and false at `highMs`. */
function lastWhere(lowMs: number, highMs: number, holds: (atMs: number) => boolean): number {
  let low = lowMs;
  let high = highMs;
  while (high - low > 1000) {
    const middle = wholeSecond((low + high) / 2);
    if (holds(middle)) low = middle;
    else high = middle;
  }
  return low;
}

function wholeSecond(atMs: number): number {
  return Math.floor(atMs / 1000) * 1000;
}

/** How far the zone's clocks are ahead of UTC. */
function offsetMs(timeZone: string, atMs: number): number {
  if (timeZone === "UTC") return 0;
  const [, sign = "+", hours = 0, minutes = 0] = /GMT([+-])(\d+):(\d+)/.exec(formatOf(timeZone).format(atMs)) ?? [];
  return (sign === "-" ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
}

/** One for each zone that is in use. A new format costs as much as a hundred uses. */
const formats = new Map<string, Intl.DateTimeFormat>();

function formatOf(timeZone: string): Intl.DateTimeFormat {
  const make = () => new Intl.DateTimeFormat("en-US", { timeZone, timeZoneName: "longOffset" });
  return formats.getOrInsertComputed(timeZone.toLowerCase(), make);
}
