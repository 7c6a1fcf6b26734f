// Turns a failed attempt into the stored failure, with the wait until the next attempt. Pure.

import { exponentialMs, messageOf, millis, truncate, wallTime } from "../../base/index.ts";
import type { CertificateFailure, SiteCertificate } from "../../gen/skep/v1/certificates.ts";
import type { CertificateFault } from "../../model/index.ts";
import { AuthorityError, type AuthorityProblem } from "./acme.ts";

export interface Fault {
  readonly fault: CertificateFault;
  readonly message: string;
  /** Absent: the usual remedy of the fault. */
  readonly advice?: string;
  /** The leader saw the fault itself, and spent no order. */
  readonly isCheck?: boolean;
  /** The order may still succeed. */
  readonly keepsOrder?: boolean;
  readonly retryAfterMs?: number | undefined;
}

/** @limit Sites: initial backoff after a failed certificate order */
const orderRetryFirstMs = 5 * 60_000;
/** @limit Sites: maximum backoff after a failed certificate order */
const orderRetryMaxMs = 6 * 3_600_000;
/** @limit Sites: longest retry delay that a CA can request */
const retryAfterMaxMs = 7 * 24 * 3_600_000;
/** The interval between checks of a domain name that does not reach the swarm. */
const checkRetryMaxMs = 5 * 60_000;
const checkRetryFirstMs = 5_000;
/** Let's Encrypt sends a long link to a user whose orders it has paused. */
const detailLengthMax = 1_000;

export function faultOf(error: unknown): Fault {
  if (error instanceof AuthorityError) return faultOfProblem(error.problem);
  const message = `the certificate authority returned no valid response: ${plain(messageOf(error))}`;
  return { fault: "unreachable", message, keepsOrder: true };
}

function faultOfProblem({ type, detail, status, retryAfterMs }: AuthorityProblem): Fault {
  // ZeroSSL reports a failed challenge as `"error": {}`.
  if (status === undefined && type === "" && detail === "")
    return {
      fault: "dns",
      message: "the certificate authority could not validate the domain name, and gave no reason",
    };
  const says = plain(detail || type || `status ${status}`);
  if (type === "rateLimited" || status === 429)
    return {
      fault: "rate-limit",
      message: `the certificate authority is rate limiting orders: ${says}`,
      keepsOrder: true,
      retryAfterMs,
    };
  if (status !== undefined && status >= 500)
    return {
      fault: "unreachable",
      message: `the certificate authority reported a server error: ${says}`,
      keepsOrder: true,
      retryAfterMs,
    };
  // An error without an HTTP status comes from a challenge that has failed.
  if (status === undefined && type === "connection")
    return { fault: "port", message: `the certificate authority cannot reach port 80: ${says}` };
  if (status === undefined && ["dns", "unauthorized", "incorrectResponse", "tls"].includes(type))
    return { fault: "dns", message: `the certificate authority did not reach this swarm at the domain name: ${says}` };
  const refusal: Fault = {
    fault: "refused",
    message: `the certificate authority rejected the order: ${says}`,
    retryAfterMs,
  };
  return type === "externalAccountRequired" ? { ...refusal, advice: bindingAdvice } : refusal;
}

const bindingAdvice =
  "Store the certificate authority's KEY-ID:HMAC-KEY in a secret, and set --acme-eab-secret and --acme-email with 'skep swarm update'.";

/** Cleans and shortens a text. A CA's text may quote a foreign page, and ends up in terminals. */
function plain(text: string): string {
  return truncate(text.replace(/[\p{C}\s]+/gu, " ").trim(), detailLengthMax).replace(/\.$/, "");
}

export interface FailureFacts {
  /** Counts the changes of the ACME settings. A change resets the backoff. */
  readonly generation: number;
  /** The leader's time. */
  readonly nowMs: number;
  readonly authorityNowMs: number;
}

export function failureAfter(
  { failure, issued }: SiteCertificate,
  fault: Fault,
  facts: FailureFacts,
): CertificateFailure {
  const { generation, nowMs, authorityNowMs } = facts;
  const before = failure?.generation === generation ? failure : undefined;
  const orders = (before?.orders ?? 0) + (fault.isCheck ? 0 : 1);
  const checks = fault.isCheck ? (before?.checks ?? 0) + 1 : 0;
  const backoffMs = fault.isCheck
    ? exponentialMs({ firstMs: checkRetryFirstMs, maxMs: checkRetryMaxMs }, checks)
    : exponentialMs({ firstMs: orderRetryFirstMs, maxMs: orderRetryMaxMs }, orders);
  // While a certificate is valid, no wait exceeds a twelfth of its lifetime, so a short one gets several attempts.
  const lifeMs = millis(issued?.notAfter) - millis(issued?.notBefore);
  const boundMs = millis(issued?.notAfter) > authorityNowMs ? Math.max(lifeMs / 12, checkRetryFirstMs) : backoffMs;
  const askedMs = Math.min(fault.retryAfterMs ?? 0, retryAfterMaxMs);
  const waitMs = Math.ceil(Math.max(Math.min(backoffMs, boundMs), askedMs));
  const { message, advice } = fault;
  return { fault: fault.fault, message, advice, at: wallTime(nowMs), waitMs, orders, checks, generation };
}
