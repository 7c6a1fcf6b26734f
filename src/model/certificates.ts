// What users learn about the certificate of a site: its state, why it is missing, and what helps.

import type { AcmeDns } from "../gen/skep/v1/specs.ts";
import { wildcardOver } from "./sites/routes.ts";

export const letsEncryptDirectory = "https://acme-v02.api.letsencrypt.org/directory";

/** The leader checks a name with a token that begins like this. Nodes always answer such a token themselves. */
export const checkTokenPrefix = "skep-check-";

export const dnsProviderNames = ["cloudflare"] as const;
export type DnsProviderName = (typeof dnsProviderNames)[number];

/** Splits the value of `--acme-dns-secret`. Undefined: it is not PROVIDER:SECRET. */
export function dnsSecretIn(text = ""): { readonly provider: DnsProviderName; readonly secret: string } | undefined {
  const [, written, secret] = /^([a-z]+):([a-zA-Z0-9][\w.-]{0,254})$/.exec(text) ?? [];
  const provider = dnsProviderNames.find((name) => name === written);
  return provider && secret ? { provider, secret } : undefined;
}

/**
 * Returns the name of the DNS-01 certificate that serves a site: the wildcard of its parent, or a listed domain itself.
 * Undefined: the site is outside the listed domains.
 */
export function dnsCertificateName(dns: AcmeDns | undefined, name: string): string | undefined {
  if (dns?.domains.some((domain) => name.endsWith(`.${domain}`))) return wildcardOver(name);
  return dns?.domains.includes(name) ? name : undefined;
}

/**
 * - `dns`: the name does not point at the swarm.
 * - `port`: port 80 does not respond.
 * - `refused`, `rate-limit`, `unreachable`: the CA refuses, asks to wait, or gives no usable answer.
 * - `secret`: the secret of an own certificate cannot be used.
 */
export const certificateFaults = ["dns", "port", "refused", "rate-limit", "unreachable", "secret"] as const;
export type CertificateFault = (typeof certificateFaults)[number];

/** Marks a stored failure that only says why an order is still waiting. */
export const delayedFault = "delayed";

export interface CertificateState {
  /**
   * - `pending`: there is no certificate yet, and no attempt has failed.
   * - `failed`: there is no certificate, and `failure` says why.
   * - `valid`, `expiring`, `expired`: the certificate that nodes get. It may have a `failure` of its renewal.
   */
  readonly status: "pending" | "failed" | "valid" | "expiring" | "expired";
  readonly notAfterMs?: number;
  /** A deploy has asked for a new attempt, which has not ended yet. */
  readonly isRetried?: boolean;
  /** Why the order takes long. */
  readonly delay?: { readonly reason: string; readonly remedy: string };
  readonly failure?: {
    readonly fault: CertificateFault;
    readonly reason: string;
    readonly remedy: string;
    /** Absent: Skep waits for the user. */
    readonly nextAttemptMs?: number;
  };
}

export function certificateRemedy(fault: CertificateFault, name: string, secret = ""): string {
  const retry = `'skep site retry ${name}'`;
  const force = `If the site is reachable from the internet and only Skep's own check fails, run 'skep site retry --force ${name}'.`;
  switch (fault) {
    case "dns":
      return `Point the A and AAAA records of ${name} at nodes of the swarm, then run ${retry}. ${force}`;
    case "port":
      return `Open port 80 of the nodes in each firewall and router, then run ${retry}. ${force}`;
    case "refused":
      return `Fix the error that the certificate authority reports, then run ${retry}. Or supply your own certificate with the label skep.http.certificate.`;
    case "rate-limit":
      return "Wait: Skep retries when the rate limit resets. Or choose another certificate authority with 'skep swarm update --acme-directory'.";
    case "unreachable":
      return `Check that the managers can reach the certificate authority and that their clocks are correct, and check --acme-directory and --acme-cacert of 'skep swarm update'. Then run ${retry}.`;
    case "secret":
      return `Store a new certificate chain with its private key: 'skep secret rotate ${secret} FILE'.`;
    default:
      return fault satisfies never;
  }
}

/** @limit Sites: advance warning before a certificate expires */
const expiryWarningMaxMs = 30 * 24 * 3_600_000;

/** Evaluates a certificate. It is near its end in its last sixth, when half of the time for its renewal has passed. */
export function validityAt(
  { notBeforeMs, notAfterMs }: { readonly notBeforeMs: number; readonly notAfterMs: number },
  nowMs: number,
): "valid" | "expiring" | "expired" {
  if (nowMs >= notAfterMs) return "expired";
  return notAfterMs - nowMs < Math.min((notAfterMs - notBeforeMs) / 6, expiryWarningMaxMs) ? "expiring" : "valid";
}
