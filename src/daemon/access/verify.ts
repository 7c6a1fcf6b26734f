// Decides whether a client's certificate belongs to a valid credential.

import { X509Certificate } from "node:crypto";
import type { PeerCertificate } from "node:tls";
import { millis } from "../../base/index.ts";
import { keyHashOf } from "../../manager/ca/host/index.ts";
import type { View } from "../../store/index.ts";
import type { RefusalReason } from "./refusal.ts";

/** What a certificate of the access CA says. The handshake has shown that the client has its key. */
export interface Claim {
  readonly id: string;
  readonly name: string;
  readonly keyHash: string;
}

/** Undefined: there is no certificate, or the CA did not sign it for a client. Expiry is read from the store. */
export function readClaim({ raw, subject }: Partial<PeerCertificate>, view: View): Claim | undefined {
  const authority = view.cluster?.accessCa;
  const id = subject?.OU;
  const name = subject?.CN;
  if (raw === undefined || authority === undefined || typeof id !== "string" || typeof name !== "string")
    return undefined;
  const certificate = new X509Certificate(raw);
  if (!certificate.verify(new X509Certificate(authority.certificate).publicKey)) return undefined;
  return { id, name, keyHash: keyHashOf(certificate.publicKey) };
}

/** Undefined: the credential is valid. */
export function claimProblem({ id, name, keyHash }: Claim, view: View, nowMs: number): RefusalReason | undefined {
  const credential = view.table("credential").get(id);
  if (credential === undefined) return "revoked";
  if (credential.keyHash !== keyHash || credential.name !== name) return "unknown";
  if (nowMs >= millis(credential.expiresAt)) return "expired";
  return credential.isSuspended ? "suspended" : undefined;
}
