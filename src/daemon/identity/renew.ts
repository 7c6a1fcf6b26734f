// Carries out one renewal: makes a new key and a request, and gets a certificate for it (ID1, ID3).

import { messageOf, SwarmError } from "../../base/index.ts";
import { IssueRequest, type IssueResponse } from "../../gen/skep/v1/ca.ts";
import { issueWithoutLeader, type LeaderlessModules, type Pki } from "../../manager/ca/index.ts";
import { issueCertificate } from "../../rpc/index.ts";
import { type IdentityModules, isValidNow, type TimedCredentials, validateCredentials } from "./credentials.ts";

/** The places that can issue a certificate. */
export interface Issuers {
  /** This node's own CA while it leads. It needs no call and no valid certificate. */
  local(): { issueLocal(nodeId: string, csr: string): Promise<IssueResponse> } | undefined;
  /** The host:port of managers, the most likely leader first. */
  managers(): readonly string[];
  /** This manager's own store, used when nobody leads; absent on a worker. */
  store?(): LeaderlessModules["store"] | undefined;
}

/** New credentials for the same node, not stored yet. Rejects when nobody issued any. */
export async function requestRenewal(
  credentials: TimedCredentials,
  issuers: Issuers,
  { pki, clock }: IdentityModules,
  signal: AbortSignal,
): Promise<TimedCredentials> {
  const { csr, key } = await pki.createRequest();
  const hasValidCertificate = isValidNow(credentials, clock.now());
  const request = IssueRequest.fromPartial({
    csr,
    ...(hasValidCertificate ? {} : expiredCertificateProof(credentials, csr, pki)),
  });
  const { root, alternateAddresses } = credentials;
  const local = issuers.local();
  const response = local
    ? await local.issueLocal(credentials.nodeId, csr)
    : await requestFromManagers(
        hasValidCertificate ? { as: credentials } : { root, ...(alternateAddresses && { alternateAddresses }) },
        request,
        issuers.managers(),
        signal,
      );
  return credentialsFromResponse(response, credentials, key, pki);
}

/** New credentials that a manager issues to itself, with the root's key from its own store. */
export async function selfIssueCredentials(
  credentials: TimedCredentials,
  store: LeaderlessModules["store"],
  modules: IdentityModules,
): Promise<TimedCredentials> {
  const { pki } = modules;
  const { csr, key } = await pki.createRequest();
  const response = await issueWithoutLeader(credentials.nodeId, credentials.certificate, csr, { ...modules, store });
  return credentialsFromResponse(response, credentials, key, pki);
}

function credentialsFromResponse(
  { certificate }: IssueResponse,
  credentials: TimedCredentials,
  key: string,
  pki: Pki,
): TimedCredentials {
  // The roots come only with the session. A root signs only after this node has reported that it trusts the root.
  return validateCredentials({ root: credentials.root, certificate, key }, pki, "the renewed certificate", credentials);
}

/** Whether a manager refused. Any other error is silence, or a manager without a leader. */
export function isRejection(error: unknown): boolean {
  const { kind } = error instanceof SwarmError ? error : { kind: "Unavailable" };
  return kind !== "Unavailable" && kind !== "DeadlineExceeded" && kind !== "ResourceExhausted";
}

async function requestFromManagers(
  trust: Parameters<typeof issueCertificate>[1],
  request: IssueRequest,
  managers: readonly string[],
  signal: AbortSignal,
): Promise<IssueResponse> {
  const failures: string[] = [];
  let rejection: unknown;
  for (const addr of managers) {
    try {
      return await issueCertificate(addr, trust, request, signal);
    } catch (error) {
      signal.throwIfAborted();
      if (isRejection(error)) rejection ??= error;
      failures.push(messageOf(error));
    }
  }
  // A refusal counts even if the other managers are silent.
  if (rejection !== undefined) throw rejection;
  throw new SwarmError("Unavailable", failures.join("; ") || "no manager is known");
}

/** The proof of a node whose certificate is no longer accepted. */
function expiredCertificateProof({ certificate, key }: TimedCredentials, csr: string, pki: Pki): Partial<IssueRequest> {
  return { expiredCertificate: certificate, expiredProof: Buffer.from(pki.prove(key, csr)) };
}
