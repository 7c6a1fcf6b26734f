// Takes one step towards the certificate of a name, and returns the outcome. It writes nothing to the store.

import { newId, type Random, wallTime } from "../../base/index.ts";
import type {
  AcmeAccount,
  CertificateOrder,
  IssuedCertificate,
  SiteCertificate,
} from "../../gen/skep/v1/certificates.ts";
import { NodeState } from "../../gen/skep/v1/objects.ts";
import type { AcmeConfig } from "../../gen/skep/v1/specs.ts";
import { checkTokenPrefix, isWildcard } from "../../model/index.ts";
import { accountBindingOf, coversName, type NamedBundle, usesDns, type View } from "../../store/index.ts";
import type { Acme, Authority } from "./acme.ts";
import type { AuthorityClock } from "./authority-clock.ts";
import { type CheckFacts, checkName, directoryFault, withCause } from "./check.ts";
import { certificateLifeMinMs, renewalTimeMs } from "./decide.ts";
import { DnsError } from "./dns-provider.ts";
import { asRecordFault, type Delay, type DnsRecords, faultOfDns } from "./dns-records.ts";
import { type Fault, faultOf } from "./failures.ts";

export interface StepContext {
  readonly acme: Acme;
  readonly view: View;
  readonly random: Random;
  readonly time: AuthorityClock;
  readonly records: DnsRecords;
  readonly account: AcmeAccount;
  /** With the directory that is in effect. */
  readonly settings: AcmeConfig;
  readonly signal: AbortSignal;
}

export type Outcome =
  | { readonly kind: "ordered"; readonly order: CertificateOrder }
  | { readonly kind: "issued"; readonly issued: IssuedCertificate }
  | { readonly kind: "failed"; readonly fault: Fault }
  | { readonly kind: "gone" }
  | {
      readonly kind: "waiting";
      readonly isAnswered?: boolean | undefined;
      readonly retryAfterMs?: number | undefined;
      readonly delay?: Delay | undefined;
    };

/**
 * `isDue` is asked again after the CA has told its time, because a wrong local clock may have made a renewal look due.
 */
export async function placeOrder(row: SiteCertificate, context: StepContext, isDue: () => boolean): Promise<Outcome> {
  const { acme, time, settings } = context;
  const { directory } = settings;
  // The directory is the CA's URL. This finds what is certain to fail, such as a private name at Let's Encrypt.
  const certain = directoryFault(row.id, directory);
  if (certain) return { kind: "failed", fault: certain };
  if (row.issued) await time.set(await authorityOf(context));
  if (!isDue()) return { kind: "waiting" };
  const fault = await preflightFault(row, context);
  if (fault) return { kind: "failed", fault };
  // A renewal names the certificate that it replaces, if the same CA issued that one.
  const replaced = row.issued?.directory === directory ? row.issued.chain : undefined;
  const url = await (await authorityOf(context)).order(row.id, replaced);
  return { kind: "ordered", order: { url, key: acme.newKey().key, directory } };
}

async function preflightFault({ id, skipsCheck }: SiteCertificate, context: StepContext): Promise<Fault | undefined> {
  const { acme, view, records, signal } = context;
  // The check of the DNS records reports a failure by throwing.
  if (usesDns(view, id)) return skipsCheck ? undefined : records.check(id, context).then(() => undefined);
  // A rollback can bring back a wildcard site whose domain is no longer listed.
  if (isWildcard(id)) {
    const advice = `Add ${id.slice(2)} to --acme-dns-domain with 'skep swarm update'.`;
    return { fault: "refused", message: "a wildcard needs the DNS-01 challenge", advice, isCheck: true };
  }
  return skipsCheck ? undefined : checkName(acme, checkFacts(id, context), signal);
}

export function authorityOf({ acme, view, settings, account, signal }: StepContext): Promise<Authority> {
  return acme.authority({ settings, key: account.key, binding: accountBindingOf(view) }, signal);
}

/** Turns the error of a step into its outcome. */
export async function failedWith(name: string, error: unknown, context: StepContext): Promise<Outcome> {
  const fault = error instanceof DnsError ? faultOfDns(error) : faultOf(error);
  // Only "dns" and "port" are failed challenges, whose cause the leader can look into.
  if (fault.fault !== "dns" && fault.fault !== "port") return { kind: "failed", fault };
  if (usesDns(context.view, name)) {
    context.records.noteChallenge(name, true);
    return { kind: "failed", fault: asRecordFault(name, fault) };
  }
  return { kind: "failed", fault: await withCause(context.acme, fault, checkFacts(name, context), context.signal) };
}

function checkFacts(name: string, { view, random, account }: StepContext): CheckFacts {
  const nodes = [...view.table("node").all()];
  const nodeAddresses = new Set(nodes.flatMap(({ status }) => status?.addr ?? []));
  const downNodes = new Map(
    nodes.flatMap(({ id, status, description }) =>
      status?.state === NodeState.DOWN ? [[status.addr, description?.hostname ?? id] as const] : [],
    ),
  );
  const token = checkTokenPrefix + newId(random);
  return { name, token, thumbprint: account.thumbprint, nodeAddresses, downNodes };
}

/** Takes the next step of an open order. `answers`: whether the CA may be told to validate the challenge now. */
export async function advanceOrder(
  row: SiteCertificate,
  order: CertificateOrder,
  answers: boolean,
  context: StepContext,
): Promise<Outcome> {
  const { view, time, records, account } = context;
  const { id: name, dnsSecret } = row;
  const publish = (value: string) => records.publish(row, value, context);
  const dns = dnsSecret && usesDns(view, name) ? { thumbprint: account.thumbprint, publish } : undefined;
  const authority = await authorityOf(context);
  const progress = await authority.advance({ url: order.url, name, key: order.key, answers, dns });
  if (progress.status === "waiting")
    return {
      kind: "waiting",
      isAnswered: progress.isAnswered,
      retryAfterMs: progress.retryAfterMs,
      delay: records.delayOf(name),
    };
  if (progress.status === "gone") return { kind: "gone" };
  records.noteChallenge(name, false);
  await time.set(authority);
  const issued = acceptChain(name, progress.bundle, order.directory, time.now());
  if (typeof issued !== "string") return { kind: "issued", issued };
  return {
    kind: "failed",
    fault: { fault: "refused", message: `the certificate authority sent an unusable certificate: ${issued}` },
  };
}

/** The certificate to store, or why it is useless. */
function acceptChain(name: string, bundle: NamedBundle, directory: string, nowMs: number): IssuedCertificate | string {
  const { chain, key, notBeforeMs, notAfterMs } = bundle;
  if (!coversName(bundle, name)) return `it does not cover ${name}`;
  if (notAfterMs - nowMs < certificateLifeMinMs) return `it expires at ${new Date(notAfterMs).toISOString()}`;
  const renewAt = wallTime(Math.floor(renewalTimeMs(notAfterMs, nowMs)));
  return { chain, key, notBefore: wallTime(notBeforeMs), notAfter: wallTime(notAfterMs), renewAt, directory };
}
