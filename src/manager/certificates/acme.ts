// The interface of the ACME client through which the leader orders certificates from a CA.

import type { AcmeConfig } from "../../gen/skep/v1/specs.ts";
import type { AccountBinding, DnsLogin, NamedBundle } from "../../store/index.ts";
import type { DnsProvider } from "./dns-provider.ts";

export const challengePath = "/.well-known/acme-challenge/";

export interface Acme {
  /** The directory of a swarm that names none. Empty: such a swarm orders nothing. */
  readonly defaultDirectory: string;
  /** A P-256 key as PEM, and the thumbprint of its public half. */
  newKey(): { readonly key: string; readonly thumbprint: string };
  /** The A and AAAA records. Undefined: DNS gives no clear response. */
  resolve(name: string, signal: AbortSignal): Promise<readonly string[] | undefined>;
  /** The same from the zone's own servers, so that no cache is asked. */
  resolveAtSource(name: string, signal: AbortSignal): Promise<readonly string[] | undefined>;
  /** Asks port 80 of the address for a challenge of the name. Undefined: nothing answers. */
  askChallenge(address: string, name: string, token: string, signal: AbortSignal): Promise<ChallengeAnswer | undefined>;
  /** The TXT records of a name at one name server. Undefined: it gives no clear response. */
  txtAt(server: string, name: string, signal: AbortSignal): Promise<readonly string[] | undefined>;
  dnsProvider(login: DnsLogin, signal: AbortSignal): Promise<DnsProvider>;
  authority(login: Login, signal: AbortSignal): Promise<Authority>;
}

export interface Login {
  readonly settings: AcmeConfig;
  /** Of the account. */
  readonly key: string;
  readonly binding?: AccountBinding | undefined;
}

export interface ChallengeAnswer {
  readonly status: number;
  readonly body: string;
}

/** Each call is a few requests with a time limit. It rejects with an AuthorityError, or with an error of the network. */
export interface Authority {
  /** The CA's clock. Undefined: it does not tell its time. */
  time(): Promise<number | undefined>;
  /** Registers the account if necessary. Returns the URL of the new order. */
  order(name: string, replacedChain?: string): Promise<string>;
  /** Does what the order needs next: it accepts the challenge, asks for the signature, or fetches the chain. */
  advance(order: OpenOrder): Promise<OrderProgress>;
  /** Undefined: the CA suggests no window. */
  renewalWindow(chain: string): Promise<RenewalWindow | undefined>;
}

export interface OpenOrder {
  readonly url: string;
  readonly name: string;
  readonly key: string;
  /** Whether this step accepts a pending challenge. Let's Encrypt also calls it pending while it validates. */
  readonly answers: boolean;
  /** Absent: the challenge is HTTP-01. */
  readonly dns?: DnsChallenge | undefined;
}

export interface DnsChallenge {
  /** Of the account's key. */
  readonly thumbprint: string;
  /** Adds the TXT record, and returns whether the CA may look for it. */
  publish(value: string): Promise<boolean>;
}

export interface RenewalWindow {
  readonly startMs: number;
  readonly endMs: number;
  /** The time until the next question. */
  readonly retryAfterMs?: number | undefined;
}

export type OrderProgress =
  | { readonly status: "waiting"; readonly isAnswered?: boolean; readonly retryAfterMs?: number | undefined }
  | { readonly status: "issued"; readonly bundle: NamedBundle }
  /** The order has expired, or the CA does not know it. */
  | { readonly status: "gone" };

export interface AuthorityProblem {
  /** The last part of an ACME error's type, such as `rateLimited`. */
  readonly type: string;
  readonly detail: string;
  /** The HTTP status. Absent: the error is the outcome of a challenge. */
  readonly status?: number;
  readonly retryAfterMs?: number | undefined;
}

export class AuthorityError extends Error {
  override readonly name = "AuthorityError";
  readonly problem: AuthorityProblem;

  constructor(problem: AuthorityProblem) {
    super(problem.detail);
    this.problem = problem;
  }
}
