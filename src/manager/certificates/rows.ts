// Computes the rows that the certificate loop writes: a name's row after each outcome of its order, and the ACME
// account. Pure.

import { AcmeAccount, CertificateFailure, SiteCertificate } from "../../gen/skep/v1/certificates.ts";
import { AcmeConfig } from "../../gen/skep/v1/specs.ts";
import { deepEqual, delayedFault } from "../../model/index.ts";
import { acmeAccountId, type Transaction, type View } from "../../store/index.ts";
import type { Acme } from "./acme.ts";
import type { Delay } from "./dns-records.ts";
import { type FailureFacts, failureAfter } from "./failures.ts";
import type { Outcome } from "./steps.ts";

/** An empty row for a name that has none yet. */
export function rowOf(view: View, name: string): SiteCertificate {
  return view.table("certificate").get(name) ?? SiteCertificate.fromPartial({ id: name });
}

export function settingsOf({ cluster }: View, { defaultDirectory }: Acme): AcmeConfig {
  const asked = cluster?.spec?.acme;
  return AcmeConfig.fromPartial({
    ...asked,
    directory: asked?.directory || defaultDirectory,
    eabSecret: asked?.eabSecret || undefined,
  });
}

/** The account, if it has the present settings. */
export function currentAccount(view: View, acme: Acme): AcmeAccount | undefined {
  const account = view.table("acmeAccount").get(acmeAccountId);
  return deepEqual(account?.settings, settingsOf(view, acme)) ? account : undefined;
}

export function putAccount(tx: Transaction, acme: Acme): void {
  if (currentAccount(tx, acme)) return;
  const before = tx.table("acmeAccount").get(acmeAccountId);
  const account = before ?? AcmeAccount.fromPartial({ id: acmeAccountId, ...acme.newKey() });
  tx.put("acmeAccount", { ...account, settings: settingsOf(tx, acme), generation: account.generation + 1 });
}

export function rowAfter(row: SiteCertificate, outcome: Outcome, facts: FailureFacts): SiteCertificate {
  switch (outcome.kind) {
    case "waiting":
      return withDelay(row, outcome.delay, facts);
    case "gone":
      return { ...row, order: undefined };
    case "ordered":
      // The count of failed orders stays until a certificate arrives. A fault that only the leader saw is over.
      return {
        ...row,
        order: outcome.order,
        // A failure without a wait, such as the note of a delay (`withDelay`), stays too.
        failure: row.failure?.orders || row.failure?.waitMs === 0 ? row.failure : undefined,
      };
    case "issued":
      return { ...row, issued: outcome.issued, order: undefined, failure: undefined };
    case "failed": {
      const { fault } = outcome;
      // `skipsCheck`: a user forced the order past the leader's preflight check. That ends if a first order then fails
      // on DNS or port 80, as the check predicted.
      const skipsCheck = row.skipsCheck && (row.issued !== undefined || !["dns", "port"].includes(fault.fault));
      const order = fault.keepsOrder ? row.order : undefined;
      return { ...row, order, skipsCheck, failure: failureAfter(row, fault, facts) };
    }
    default:
      return outcome satisfies never;
  }
}

/** Stores why an order waits, as a failure without a wait. It keeps the counts, and hides no real failure. */
function withDelay(row: SiteCertificate, delay: Delay | undefined, { generation }: FailureFacts): SiteCertificate {
  const { failure } = row;
  const stored = failure?.fault === delayedFault ? failure.message : "";
  if (failure?.waitMs || stored === (delay?.message ?? "")) return row;
  const next = { generation, ...failure, fault: delayedFault, message: delay?.message ?? "", advice: delay?.advice };
  return { ...row, failure: CertificateFailure.fromPartial(next) };
}
