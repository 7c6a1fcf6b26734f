// Reads the times of `--since`, `--until` and `--at`: a timestamp, or an age such as `1d12h`.

import { parseDuration } from "../../base/index.ts";

/**
 * Returns milliseconds since 1970, or NaN. A time without a zone is local, as in Docker. `timeOfDate` completes a date
 * that has no time.
 */
export function parseTime(text: string, nowMs: number, timeOfDate = "00:00"): number {
  const ms = ageMs(text);
  return ms === undefined ? timestampMs(text, timeOfDate) : nowMs - ms;
}

/** Go's durations have no days, so a leading number of days is split off first: `1d12h` is a day plus `12h`. */
function ageMs(text: string): number | undefined {
  const [, days = "0", rest = text] = /^(\d{1,5}(?:\.\d+)?)d(|\d.*)$/.exec(text) ?? [];
  const hasOnlyDays = rest === "" && text !== "";
  try {
    const restMs = hasOnlyDays ? 0 : parseDuration(rest) / 1e6;
    return Number(days) * 86_400_000 + restMs;
  } catch {
    return undefined;
  }
}

/** Docker's forms of RFC 3339, and the form that `inspect --pretty` prints: `2026-01-02 13:23:37 +0000 UTC`. */
const timestamp =
  /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d)(:\d\d(?::\d\d(?:\.\d{1,9})?)?)?)?(?: ?(?:(Z|UTC)|([+-]\d\d):?(\d\d)(?: \w+)?))?$/i;

/** `Date.parse` alone accepts almost any text, and takes February 30 for March. */
function timestampMs(text: string, timeOfDate: string): number {
  const [, day, hour, rest = ":00", utc, zoneHours, zoneMinutes] = timestamp.exec(text) ?? [];
  if (day === undefined || !isRealDate(day)) return Number.NaN;
  const time = hour === undefined ? timeOfDate : hour + rest;
  const offset = zoneHours ? `${zoneHours}:${zoneMinutes}` : "";
  return Date.parse(`${day}T${time}${utc ? "Z" : offset}`);
}

function isRealDate(day: string): boolean {
  const ms = Date.parse(`${day}T00:00Z`);
  return !Number.isNaN(ms) && new Date(ms).toISOString().startsWith(day);
}
