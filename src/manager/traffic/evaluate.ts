// Decides whether the canaries of a service got traffic. Pure.
//
// A poll, such as a proxy's healthcheck or a scrape of metrics, looks like any request. But polls are slow, steady,
// and the same for all tasks. So a canary needs more requests than polls explain, or about as many as the old tasks.

import type { Tally } from "./tally.ts";

/** Requests per second per task that may be just health checks and other polling. */
const pollRateMax = 2;
/** A canary with this many requests a second has traffic, however busy the old tasks are. */
const servingRate = 10;
/** Polls reach the tasks one after the other, so a smaller lead over a quiet task means nothing. */
const leadMin = 5;
/** The requests that a canary may miss while a proxy has yet to find it. */
const lagMax = 30;
/** A balancer that chooses by chance stays within this many standard deviations. */
const deviationsMax = 5;
/** A network carries a few bytes a second to a task that nobody uses. */
const idleBytesPerSecond = 30;
/** For a moment it carries more, because a new neighbour announces its addresses. */
const noiseBytesPerSecond = 200;
const byteSamplesMin = 5;

export type TrafficAssessment =
  /**
   * `served`: a canary got more than polls. `even`: so far it got about as much as the old tasks, which may be nothing.
   * `starved`: the old tasks got traffic that the canaries missed.
   */
  | { readonly kind: "served" | "even" | "starved" }
  /** The next readings will tell. */
  | { readonly kind: "counting" }
  /** `unproven`: the responses of a site's canaries do not show yet that they are sound. */
  | { readonly kind: "unknown" | "unproven"; readonly why: string };

export interface Evidence {
  readonly running: readonly Tally[];
  /** The most requests of an old task that has ended since the count began. */
  readonly endedRequests: number;
  /** Whether the stored note says that the canaries missed traffic. The task that got it may be gone. */
  readonly wasStarved: boolean;
}

/** Whether the canaries got traffic. All canaries have the same spec, so the traffic of one tries it. */
export function evaluateTraffic({ running, endedRequests, wasStarved }: Evidence): TrafficAssessment {
  const canaries = running.filter(({ isCanary }) => isCanary);
  const old = running.filter(({ isCanary }) => !isCanary);
  // `got` and `busiest` are the requests of the busiest canary and of the busiest old task.
  const got = highest(canaries, ({ requests }) => requests);
  const busiest = Math.max(
    endedRequests,
    highest(old, ({ requests }) => requests),
  );
  const peak = highest(canaries, ({ rates }) => rates?.high ?? 0);
  if (exceedsPolls(got, peak, old)) return { kind: "served" };
  // A canary got requests faster than polls arrive, and at least half as many as the busiest old task.
  if (peak > pollRateMax && 2 * got >= busiest && running.every(isCounted)) return { kind: "even" };
  // A canary may trail by a late start or by chance, but never by more requests than it got.
  const missedMax = Math.min(got, Math.max(lagMax, deviationsMax * Math.sqrt(got)));
  const isStarved = busiest - got > missedMax || (wasStarved && got === 0);
  if (isStarved && canaries.every(isCounted)) return { kind: "starved" };
  const why = running.find((each) => !isCounted(each))?.failure;
  // A node could not count a task's requests, so the received bytes have to do.
  if (why !== undefined) return evaluateBytes(canaries, old, wasStarved || busiest > got) ?? { kind: "unknown", why };
  // Each task needs a rate, which takes two readings. An old task that started after the canaries is exempt, so that
  // one that keeps restarting cannot delay the result forever.
  const isMeasured = ({ rates, isCanary, isFromStart }: Tally) => rates !== undefined || !(isCanary || isFromStart);
  return { kind: running.every(isMeasured) ? "even" : "counting" };
}

/** Whether a canary got more requests than polls explain. */
function exceedsPolls(got: number, peak: number, old: readonly Tally[]): boolean {
  // The polls of a task are at most the requests of the quietest old task, and at most those of its quietest time.
  const witnesses = old.filter((each) => each.isFromStart && isCounted(each));
  const polls = lowest(witnesses, ({ requests }) => requests);
  const pollRate = lowest(witnesses, ({ rates }) => rates?.low ?? Number.POSITIVE_INFINITY);
  return got >= 2 * polls + leadMin || peak > 2 * pollRate + pollRateMax || peak >= servingRate;
}

/**
 * Decides by bytes. They include a database's responses, so they only tell whether a canary is as busy as old tasks.
 */
function evaluateBytes(
  canaries: readonly Tally[],
  old: readonly Tally[],
  hadTraffic: boolean,
): TrafficAssessment | undefined {
  if ([...canaries, ...old].some(({ bytes }) => bytes.samples < byteSamplesMin)) return undefined;
  const mean = ({ bytes }: Tally): number => bytes.sum / bytes.samples;
  const isIdle = (tally: Tally): boolean => mean(tally) < idleBytesPerSecond && tally.bytes.peak < noiseBytesPerSecond;
  if (!hadTraffic && old.every(isIdle)) return { kind: "even" };
  const got = highest(canaries, mean);
  return { kind: !canaries.every(isIdle) && 3 * got >= 2 * highest(old, mean) ? "even" : "starved" };
}

const isCounted = ({ failure }: Tally): boolean => failure === undefined;

function highest(tallies: readonly Tally[], of: (tally: Tally) => number): number {
  return tallies.reduce((most, each) => Math.max(most, of(each)), 0);
}

function lowest(tallies: readonly Tally[], of: (tally: Tally) => number): number {
  return tallies.reduce((least, each) => Math.min(least, of(each)), Number.POSITIVE_INFINITY);
}
