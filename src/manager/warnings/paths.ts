// Finds the most frequent paths among failed requests. Pure.
//
// The paths go to a chat, and a path may hold a token or a name. So a segment stays only if it is a plain word, and a
// path only if several requests share it.

import type { SiteLogEntry } from "../../docker/index.ts";

/** The most failing paths that an early warning names. */
const pathsMax = 3;
const segmentsMax = 3;
const requestsMin = 3;
/** Matches `orders`, `index.html`, `v2` and the empty segment. */
const plainWord = /^(?:[a-z][a-z_-]{0,19}(?:\.[a-z]{1,5})?|v\d{1,2}|)$/;

/** `POST /orders/*`, the most frequent first. */
export function failingPaths(entries: readonly Pick<SiteLogEntry, "Method" | "Path">[]): readonly string[] {
  return [...Map.groupBy(entries, patternOf)]
    .filter(([, each]) => each.length >= requestsMin)
    .sort(([, a], [, b]) => b.length - a.length)
    .slice(0, pathsMax)
    .map(([pattern]) => pattern);
}

function patternOf({ Method, Path }: Pick<SiteLogEntry, "Method" | "Path">): string {
  const segments = (Path.split(/[?#;]/, 1)[0] ?? "").split("/").slice(1, segmentsMax + 2);
  // Beyond the limit, only the empty segment of a trailing slash stays.
  const mayShow = (segment: string, at: number): boolean =>
    at < segmentsMax ? plainWord.test(segment) : segment === "";
  const shown = segments.map((segment, at) => (mayShow(segment, at) ? segment : "*"));
  const method = /^[A-Z]{3,7}$/.test(Method) ? Method : "*";
  return `${method} /${shown.join("/")}`;
}
