// The certificate of a site: from the secret that its service names, or else from the leader's order.

import { listSome, millis, rpcError, TextError } from "../../base/index.ts";
import type { Payload } from "../../gen/skep/v1/objects.ts";
import {
  type CertificateState,
  certificateFaults,
  certificateRemedy,
  delayedFault,
  dnsCertificateName,
  payloadName,
  validityAt,
  wildcardOver,
} from "../../model/index.ts";
import { nameKey } from "../schema.ts";
import type { View } from "../view.ts";
import { type CertificateBundle, coversName, type NamedBundle, readCertificateBundle } from "./bundle.ts";

export interface CertifiedName {
  readonly name: string;
  /** The name of the secret with an own certificate. Absent or empty: the leader orders one. */
  readonly secret?: string | undefined;
}

export const acmeAccountId = "account";

/** A new certificate may start this much after the leader's time. */
const clockSkewMaxMs = 5 * 60_000;

/** The name of the certificate that the leader orders for a site. Several sites may share a wildcard. */
export function orderedNameOf(view: View, name: string): string {
  return dnsCertificateName(view.cluster?.spec?.acme?.dns, name) ?? name;
}

/** The name of the certificate that a site has. After a change of `--acme-dns-domain`, it keeps its old one for a while. */
export function issuedNameOf(view: View, name: string): string {
  const ordered = orderedNameOf(view, name);
  return [ordered, name, wildcardOver(name)].find((id) => view.table("certificate").get(id)?.issued) ?? ordered;
}

/** Whether the certificate of a site, or the certificate with this name, is ordered with the DNS-01 challenge. */
export function usesDns(view: View, name: string): boolean {
  return dnsCertificateName(view.cluster?.spec?.acme?.dns, name) !== undefined;
}

/** What nodes serve for the name, also after its end. It follows the tables `certificate` and `secret`. */
export function certificateFor(view: View, { name, secret }: CertifiedName): CertificateBundle | undefined {
  if (secret) {
    const bundle = ownBundle(view, secret, [name]);
    return typeof bundle === "string" ? undefined : bundle;
  }
  const issued = view.table("certificate").get(issuedNameOf(view, name))?.issued;
  if (issued === undefined) return undefined;
  const { chain, key, notBefore, notAfter } = issued;
  return { chain, key, notBeforeMs: millis(notBefore), notAfterMs: millis(notAfter) };
}

/** Has no key, so every role may see it. */
export function certificateStateOf(view: View, site: CertifiedName, nowMs: number): CertificateState {
  const bundle = certificateFor(view, site);
  const failure = site.secret ? secretFailure(view, site.name, site.secret) : orderFailure(view, site.name);
  const delay = site.secret ? {} : orderDelay(view, site.name);
  if (bundle === undefined) return failure ? { status: "failed", failure } : { status: "pending", ...delay };
  // `waitMs` is the time until the next attempt. It is 0 once a new attempt has been asked for.
  const isRetried =
    !site.secret && view.table("certificate").get(orderedNameOf(view, site.name))?.failure?.waitMs === 0;
  const attempt = failure ? { failure } : isRetried && { isRetried, ...delay };
  return { status: validityAt(bundle, nowMs), notAfterMs: bundle.notAfterMs, ...attempt };
}

/** Whether the nodes must answer the challenges of an ordered name. Between two orders they belong to the application. */
export function needsChallenges(view: View, name: string): boolean {
  // With DNS-01 the CA sends no HTTP challenge. But `true` also makes the nodes serve a self-signed certificate
  // meanwhile.
  if (usesDns(view, name)) return certificateFor(view, { name }) === undefined;
  const row = view.table("certificate").get(name);
  return row?.issued === undefined || row.order !== undefined;
}

/** Empty until the first site needs an order. */
export function acmeThumbprintOf(view: View): string {
  return view.table("acmeAccount").get(acmeAccountId)?.thumbprint ?? "";
}

/**
 * Throws unless the secret's current version serves all these names. Without `nowMs` a certificate may have ended, so
 * that its end blocks no other change of its service.
 */
export function checkOwnCertificate(view: View, secret: string, names: readonly string[], nowMs?: number): void {
  const bundle = ownBundle(view, secret, names);
  const fault = typeof bundle === "string" ? bundle : nowMs === undefined ? undefined : timeFault(bundle, nowMs);
  if (fault) throw rpcError("InvalidArgument", `secret ${secret} cannot be used as a site's TLS certificate: ${fault}`);
}

function timeFault({ notBeforeMs, notAfterMs }: CertificateBundle, nowMs: number): string | undefined {
  const iso = (ms: number) => new Date(ms).toISOString().replace(/\.\d+Z/, "Z");
  if (nowMs >= notAfterMs) return `it expired at ${iso(notAfterMs)}, and the current time is ${iso(nowMs)}`;
  if (notBeforeMs > nowMs + clockSkewMaxMs)
    return `it is not valid until ${iso(notBeforeMs)}, and the current time is ${iso(nowMs)}`;
  return undefined;
}

function secretFailure(view: View, name: string, secret: string): CertificateState["failure"] {
  const bundle = ownBundle(view, secret, [name]);
  if (typeof bundle !== "string") return undefined;
  return { fault: "secret", reason: `secret ${secret}: ${bundle}`, remedy: certificateRemedy("secret", name, secret) };
}

function orderFailure(view: View, name: string): CertificateState["failure"] {
  const failure = view.table("certificate").get(orderedNameOf(view, name))?.failure;
  const generation = view.table("acmeAccount").get(acmeAccountId)?.generation;
  // A failure is void once a new attempt has been asked for, or the ACME settings have changed, which raises
  // `generation`.
  if (!failure?.waitMs || failure.generation !== generation) return undefined;
  const fault = certificateFaults.find((each) => each === failure.fault) ?? "refused";
  const nextAttemptMs = millis(failure.at) + failure.waitMs;
  const remedy = failure.advice ? withRetry(failure.advice, name) : certificateRemedy(fault, name);
  return { fault, reason: failure.message, remedy, nextAttemptMs };
}

/**
 * Why an order is still waiting. That is stored as a failure of the kind `delayedFault`, although nothing has failed.
 */
function orderDelay(view: View, name: string): Pick<CertificateState, "delay"> {
  const { order, failure } = view.table("certificate").get(orderedNameOf(view, name)) ?? {};
  if (!order || failure?.fault !== delayedFault || !failure.advice) return {};
  return { delay: { reason: failure.message, remedy: withRetry(failure.advice, name) } };
}

const withRetry = (advice: string, name: string): string => `${advice} Then run 'skep site retry ${name}'.`;

/** The bundle, or why there is none for these names. */
function ownBundle(view: View, secret: string, names: readonly string[]): NamedBundle | string {
  const current = currentSecret(view, secret);
  if (current === undefined) return "it does not exist";
  const bundle = bundleIn(current);
  if (typeof bundle === "string") return bundle;
  const missing = names.filter((name) => !coversName(bundle, name));
  if (missing.length === 0) return bundle;
  const covered =
    bundle.names.length === 0 ? "has no DNS name in subjectAltName" : `is for ${listSome(bundle.names, 5)}`;
  return `it does not cover ${listSome(missing, 5)}: the certificate ${covered}`;
}

export function currentSecret(view: View, name: string): Payload | undefined {
  // A secret has numbered versions, and the highest is current. The index ignores case, so the name is compared again.
  const [current] = [...view.table("secret").by("name", nameKey(name))].sort((a, b) => b.number - a.number);
  return current && payloadName(current) === name ? current : undefined;
}

/** Rows never change, so each is parsed once. */
const bundles = new WeakMap<Payload, NamedBundle | string>();

function bundleIn(row: Payload): NamedBundle | string {
  const bundle = bundles.get(row) ?? parse(row);
  bundles.set(row, bundle);
  return bundle;
}

function parse({ spec }: Payload): NamedBundle | string {
  if (spec?.templating?.name) return "it is a template";
  try {
    return readCertificateBundle(spec?.data ?? new Uint8Array());
  } catch (error) {
    if (error instanceof TextError) return error.message;
    throw error;
  }
}
