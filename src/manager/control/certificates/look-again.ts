// Makes a deploy retry the failed certificate orders of its sites at once, because the user may have fixed their DNS.

import { millis } from "../../../base/index.ts";
import type { CertificateFailure, SiteCertificate } from "../../../gen/skep/v1/certificates.ts";
import { deepEqual } from "../../../model/index.ts";
import { claimsOfRevision, orderedNameOf, type Transaction } from "../../../store/index.ts";

/**
 * Let's Encrypt allows five failed validations of a name in an hour.
 * @limit Sites: consecutive failed certificate orders before deploys stop triggering an immediate retry
 */
const quickOrdersMax = 3;
/** @limit Sites: minimum interval between further certificate orders that deploys trigger */
const slowOrderGapMs = 20 * 60_000;

export function lookAgainAtSites(tx: Transaction, serviceId: string, nowMs: number): void {
  const service = tx.table("service").get(serviceId);
  if (service === undefined) return;
  for (const { name } of claimsOfRevision(tx, service, service.revision)) {
    const row = tx.table("certificate").get(orderedNameOf(tx, name));
    const hasValidCertificate = millis(row?.issued?.notAfter) > nowMs;
    if (!row?.failure?.waitMs || hasValidCertificate) continue;
    if (mayRepeat(row.failure, nowMs)) tx.put("certificate", withoutWait(row));
  }
}

/** Whether a change does no more than `lookAgainAtSites`. */
export function onlyEndsWait(before: SiteCertificate | undefined, after: SiteCertificate | undefined): boolean {
  return before !== undefined && deepEqual(withoutWait(before), after);
}

function withoutWait(row: SiteCertificate): SiteCertificate {
  return { ...row, failure: row.failure && { ...row.failure, waitMs: 0 } };
}

function mayRepeat({ fault, checks, orders, at }: CertificateFailure, nowMs: number): boolean {
  if (fault === "rate-limit") return false;
  // Only Skep's own check has failed, which the CA does not count.
  if (checks > 0) return true;
  return orders < quickOrdersMax || nowMs - millis(at) >= slowOrderGapMs;
}
