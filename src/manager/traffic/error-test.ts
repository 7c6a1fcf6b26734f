// Compares the canaries' share of 5xx with that of the old tasks. Pure.
//
// The watcher looks every few seconds, and a fixed-sample test would sooner or later condemn a sound canary by chance.
// So each side gets a confidence sequence, which holds at all looks together: Robbins's mixture for a binomial share,
// with a uniform prior. A share p stays possible while (n + 1) · Binomial(errors; n, p) ≥ α.

import type { RequestCount, SideCounts } from "../../model/index.ts";

/** The chance that a side's true share ever lies outside its interval. A wrong rollback needs that and more. */
const alpha = 1e-3;
/** The canaries' lowest possible share must exceed the old tasks' highest by this factor, and by this amount. */
const margin = { factor: 1.2, share: 0.001 };
/**
 * The requests of one client are not independent, so a few errors prove nothing.
 * The 5xx responses required before canaries are rolled back.
 */
const errorsMin = 10;
/** The requests that canaries must serve before `skep.canary.promote-after` promotes them. */
export const canaryRequestsMin = 100;
/** Canaries wait while their share exceeds the old tasks' by this many standard deviations, and by the margin. */
const doubtDeviations = 2;

/** `few`: too few requests. `doubtful`: the canaries look worse, and more requests will tell. */
export type ErrorRateAssessment = "worse" | "few" | "doubtful" | "sound";

export function evaluateAnswers({ stable, canary }: SideCounts): ErrorRateAssessment {
  const isAbove = (share: number, old: number): boolean => share > margin.factor * old + margin.share;
  if (canary.errors >= errorsMin && isAbove(bound(canary, 0), bound(stable, 1))) return "worse";
  if (canary.requests < canaryRequestsMin) return "few";
  if (!isAbove(shareOf(canary), shareOf(stable))) return "sound";
  if (stable.requests === 0) return "doubtful";
  const pooled = (canary.errors + stable.errors) / (canary.requests + stable.requests);
  const deviation = Math.sqrt(pooled * (1 - pooled) * (1 / canary.requests + 1 / stable.requests));
  return shareOf(canary) - shareOf(stable) > doubtDeviations * deviation ? "doubtful" : "sound";
}

export function shareOf({ requests, errors }: RequestCount): number {
  return requests === 0 ? 0 : errors / requests;
}

/** The end of the interval that lies towards `edge`, found by bisection. */
function bound(count: RequestCount, edge: 0 | 1): number {
  const { requests, errors } = count;
  const others = requests - errors;
  const constant = logFactorial(requests + 1) - logFactorial(errors) - logFactorial(others);
  const term = (times: number, chance: number): number => (times === 0 ? 0 : times * Math.log(chance));
  let inside: number = shareOf(count);
  let outside: number = edge;
  for (let step = 0; step < 40; step += 1) {
    const share = (inside + outside) / 2;
    if (constant + term(errors, share) + term(others, 1 - share) >= Math.log(alpha)) inside = share;
    else outside = share;
  }
  return outside;
}

/** Approximates ln(n!). Stirling's series. Its error is below 0.003. */
function logFactorial(n: number): number {
  return n === 0 ? 0 : n * Math.log(n) - n + Math.log(2 * Math.PI * n) / 2 + 1 / (12 * n);
}
