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

/** Go's durations have no days, so these come first. */
function ageMs(text: string): number | undefined {
  const [, days = "0", rest = text] = /^(\d{1,5}(?:\.\d+)?)d(|\d.*)$/.exec(text) ?? [];
  try {
    return Number(days) * 86_400_000 + (rest === "" && text !== "" ? 0 : parseDuration(rest) / 1e6);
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
  const dayMs = Date.parse(`${day}T00:00Z`);
  if (day === undefined || Number.isNaN(dayMs) || !new Date(dayMs).toISOString().startsWith(day)) return Number.NaN;
  const zone = utc ? "Z" : zoneHours ? `${zoneHours}:${zoneMinutes}` : "";
  return Date.parse(`${day}T${hour === undefined ? timeOfDate : hour + rest}${zone}`);
}
