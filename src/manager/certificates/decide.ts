// Decides what the certificate of one name needs next. Pure.

import { millis } from "../../base/index.ts";
import type { IssuedCertificate, SiteCertificate } from "../../gen/skep/v1/certificates.ts";
import type { RenewalWindow } from "./acme.ts";

export interface NameFacts {
  readonly row: SiteCertificate;
  /** Whether a site needs an ordered certificate for the name. */
  readonly isWanted: boolean;
  /** The URL of the CA in use. An order or a certificate from another CA does not count. */
  readonly directory: string;
  /** Counts the changes of the ACME settings. A failure under earlier settings causes no backoff. */
  readonly generation: number;
  /** By the CA's clock, if the leader knows it. */
  readonly nowMs: number;
  readonly failureAgeMs: number;
}

export type Step =
  { readonly kind: "wait"; readonly ms: number } | { readonly kind: "order" | "advance" | "forget-failure" | "delete" };

/** The order of a removed site is kept this long. It may already have a certificate. */
const unusedOrderKeptMs = 24 * 3_600_000;

export function nextStep(facts: NameFacts): Step {
  const { row, isWanted, directory, generation, nowMs, failureAgeMs } = facts;
  const { issued, order, failure } = row;
  const backoffMs = failure?.generation === generation ? failure.waitMs - failureAgeMs : 0;
  if (!isWanted) {
    // The site may return, so its row stays while it has a valid certificate, a recent order, or the backoff of a
    // failed order. Ordering again would count against the CA's rate limits.
    const keptMs = Math.max(
      issued ? millis(issued.notAfter) - nowMs : 0,
      order ? millis(row.meta?.updatedAt) + unusedOrderKeptMs - nowMs : 0,
      failure?.orders ? backoffMs : 0,
    );
    // A DNS-01 record may still exist at the provider. The row stays until that is deleted.
    if (row.dnsSecret !== undefined) return { kind: "wait", ms: Number.POSITIVE_INFINITY };
    return keptMs > 0 ? { kind: "wait", ms: keptMs } : { kind: "delete" };
  }
  const isOrdered = order?.directory === directory;
  const freshMs = issued?.directory === directory ? millis(issued.renewAt) - nowMs : 0;
  if (freshMs > 0 && !isOrdered) return failure ? { kind: "forget-failure" } : { kind: "wait", ms: freshMs };
  if (backoffMs > 0) return { kind: "wait", ms: backoffMs };
  return { kind: isOrdered ? "advance" : "order" };
}

/** A certificate with less time than this counts as a failure. It would be due again at once. */
export const certificateLifeMinMs = 30_000;

/** After two thirds of the time that is left. CAs date certificates back, so their start does not count. */
export function renewalTimeMs(notAfterMs: number, receivedMs: number): number {
  return receivedMs + ((notAfterMs - receivedMs) * 2) / 3;
}

/**
 * The time of the renewal, given the window that the CA suggests. `draw` is a random number from 0 to 1. It picks a
 * time in the first half of the window's remainder, so the order ends within the window too. No window can delay a
 * renewal into the last fifth of the certificate's life.
 */
export function timeInWindowMs(issued: IssuedCertificate, window: RenewalWindow, nowMs: number, draw: number): number {
  const plannedMs = millis(issued.renewAt);
  const notAfterMs = millis(issued.notAfter);
  if (plannedMs >= window.startMs && plannedMs < window.endMs) return plannedMs;
  const fromMs = Math.max(window.startMs, nowMs);
  const latestMs = Math.max(plannedMs, notAfterMs - (notAfterMs - millis(issued.notBefore)) / 5);
  return Math.floor(Math.min(fromMs + (draw * Math.max(0, window.endMs - fromMs)) / 2, latestMs));
}
