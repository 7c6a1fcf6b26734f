// The contents of certificates: names, role, and when they are valid. Only the start differs from Docker's.

import { NodeRole } from "../../gen/skep/v1/specs.ts";

const backdateMinMs = 3_600_000;
/**
 * A certificate is valid from before it was made. So a node with a wrong clock still connects, and the leader can name
 * it. Nodes renew after half of the whole validity, so only a small share of that may lie in the past.
 * @limit Nodes: how far a node's clock may lag; capped at a tenth of `--cert-expiry`, but at least 1 h
 */
const backdateMaxMs = 7 * 24 * 3_600_000;
/** What nobody can renew is valid since the year 2000, because the clock may be ahead when it is made. */
const longAgoMs = Date.UTC(2000, 0);

/**
 * Docker's shortest and default validity of a node's certificate.
 * @limit Nodes: shortest `--cert-expiry`
 */
export const nodeExpiryMinMs = 3_600_000;
/** The default `--cert-expiry`. */
export const nodeExpiryDefaultMs = 90 * 24 * 3_600_000;
/** The root lives 20 years of 365 days. */
const rootExpiryMs = 630_720_000_000;

export interface CertificateProfile {
  readonly organization: string;
  readonly organizationalUnit: "swarm-manager" | "swarm-worker";
  readonly commonName: string;
  readonly dnsNames: readonly string[];
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
}

export interface NodeProfileOptions {
  readonly nodeId: string;
  readonly clusterId: string;
  readonly role: NodeRole;
  /** Wall time. */
  readonly nowMs: number;
  /** Validity from now on. Less than an hour counts as an hour, and 0 as the default. */
  readonly expiryMs: number;
}

/** The certificate of one node: its id, its cluster, its role and its expiry. */
export function nodeProfile(options: NodeProfileOptions): CertificateProfile {
  const { nodeId, clusterId, role, nowMs } = options;
  const organizationalUnit = unitOf(role);
  const authority = role === NodeRole.MANAGER ? ["swarm-ca"] : [];
  const expiryMs = expiryOf(options.expiryMs);
  const backdateMs = Math.max(backdateMinMs, Math.min(backdateMaxMs, expiryMs / 10));
  return {
    organization: clusterId,
    organizationalUnit,
    commonName: nodeId,
    dnsNames: [organizationalUnit, nodeId, ...authority],
    notBeforeMs: wholeSeconds(nowMs - backdateMs),
    notAfterMs: wholeSeconds(nowMs + expiryMs),
  };
}

export function unitOf(role: NodeRole): CertificateProfile["organizationalUnit"] {
  return role === NodeRole.MANAGER ? "swarm-manager" : "swarm-worker";
}

/** The validity of a new root. */
export function rootValidity(nowMs: number): { readonly notBeforeMs: number; readonly notAfterMs: number } {
  const notBeforeMs = Math.min(longAgoMs, wholeSeconds(nowMs - backdateMinMs));
  return { notBeforeMs, notAfterMs: wholeSeconds(nowMs + rootExpiryMs) };
}

function expiryOf(expiryMs: number): number {
  return expiryMs === 0 ? nodeExpiryDefaultMs : Math.max(nodeExpiryMinMs, expiryMs);
}

/** Rounds a time down. X.509 has whole seconds only. */
function wholeSeconds(timeMs: number): number {
  return Math.floor(timeMs / 1000) * 1000;
}
