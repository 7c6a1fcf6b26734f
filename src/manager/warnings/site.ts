// Decides whether a site's share of 5xx is far above its own usual share. Pure.
//
// - The usual share is that of a normal day's worst time, so errors that come every night are usual, and an outage is not.
// - A window has five parts, and four must be bad, the last among them. So a brief spike causes no warning.
// - A handful of errors proves nothing. A site with few requests needs the longer window.

import { periodsPerDay, type Series, sum, type Verdict, windowOf } from "./series.ts";

/** The counts of each period. */
export interface Counts {
  readonly requests: Series;
  readonly errors: Series;
}

const parts = 5;
/** The length of a part in each of the two windows, which therefore cover 5 and 50 minutes. */
const partMinutes = [1, 10];
const errorsMin = 20;
const usualFactor = 3;
const thresholdMin = 0.05;
/** For a site without a history. */
const unknownThreshold = 0.2;
const partErrorsMin = 2;
/** The periods of the week's series that make a quarter of an hour, and the requests that each needs. */
const sustained = { periods: 3, requestsMin: 20 };

/** The median of each day's worst quarter of an hour. Undefined: no whole day had enough requests. */
export function usualShareOf({ requests, errors }: Counts): number | undefined {
  // -1 marks a period with too few requests. A quarter of an hour counts with the lowest share among its periods.
  const shares = requests.map((count, at) =>
    count && count >= sustained.requestsMin ? (errors[at] ?? 0) / count : -1,
  );
  const worst: number[] = [];
  for (let ago = 0; ago < requests.length; ago += periodsPerDay) {
    if (windowOf(requests, periodsPerDay, ago) === undefined) continue;
    const ofDay = shares.slice(-ago - periodsPerDay, shares.length - ago);
    const quarters = ofDay.map((_, at) =>
      at < sustained.periods ? -1 : Math.min(...ofDay.slice(at - sustained.periods, at)),
    );
    worst.push(Math.max(...quarters));
  }
  const known = worst.filter((share) => share >= 0).sort((a, b) => a - b);
  return known[Math.floor((known.length - 1) / 2)];
}

export function thresholdOf(usualShare: number | undefined): number {
  return usualShare === undefined ? unknownThreshold : Math.max(thresholdMin, usualFactor * usualShare);
}

/** `minutes`: the last hour. */
export function siteVerdict(minutes: Counts, threshold: number): Verdict {
  const windows = partMinutes.map((length) => totalOf(minutes, parts * length));
  // The warning ends below half the threshold. The short window decides that only if it has enough requests.
  const evidence = windows.find((window) => window && window.requests * threshold >= errorsMin / 2) ?? windows.at(-1);
  if (evidence && evidence.share < threshold / 2) return "end";
  const isBad = (length: number, ago = 0, errors = partErrorsMin): boolean => {
    const total = totalOf(minutes, length, ago);
    return total !== undefined && total.share >= threshold && total.errors >= errors;
  };
  const begins = partMinutes.some((length) => {
    const badParts = Array.from({ length: parts }, (_, part) => isBad(length, part * length)).filter(Boolean).length;
    // The whole window is bad, as are four of its parts, its last part, and the last five minutes.
    return isBad(parts * length, 0, errorsMin) && badParts >= parts - 1 && isBad(length) && isBad(parts);
  });
  return begins ? "begin" : undefined;
}

/** The share of 5xx in the shorter window. */
export function recentShareOf(minutes: Counts): number {
  return totalOf(minutes, parts)?.share ?? 0;
}

function totalOf(counts: Counts, length: number, ago = 0) {
  const window = windowOf(counts.requests, length, ago);
  if (window === undefined) return undefined;
  const requests = sum(window);
  const errors = sum(windowOf(counts.errors, length, ago) ?? []);
  return { requests, errors, share: errors / Math.max(1, requests) };
}
