// What the leader needs from the world to get certificates.

import type { AcmeConfig } from "../../gen/skep/v1/specs.js";
import type { NamedBundle } from "../../store/index.js";

export const challengePath = "/.well-known/acme-challenge/";

export interface Acme {
  /** The directory of a swarm that names none. Empty: such a swarm orders nothing. */
  readonly defaultDirectory: string;
  /** A P-256 key as PEM, and the thumbprint of its public half. */
  newKey(): { readonly key: string; readonly thumbprint: string };
  /** The A and AAAA records. Undefined: DNS gives no clear answer. */
  resolve(name: string, signal: AbortSignal): Promise<readonly string[] | undefined>;
  /** Asks port 80 of the address for a challenge of the name. Undefined: nothing answers. */
  askChallenge(address: string, name: string, token: string, signal: AbortSignal): Promise<ChallengeAnswer | undefined>;
  authority(settings: AcmeConfig, accountKey: string, signal: AbortSignal): Promise<Authority>;
}

export interface ChallengeAnswer {
  readonly status: number;
  readonly body: string;
}

/** Each call is a few requests with a time limit. It rejects with an AuthorityError, or with an error of the network. */
export interface Authority {
  /** The authority's clock. Undefined: it does not tell its time. */
  time(): Promise<number | undefined>;
  /** Registers the account if necessary. Returns the URL of the new order. */
  order(name: string): Promise<string>;
  /** Does what the order needs next: it accepts the challenge, asks for the signature, or fetches the chain. */
  advance(url: string, name: string, key: string): Promise<OrderProgress>;
}

export type OrderProgress =
  | { readonly status: "waiting"; readonly retryAfterMs?: number | undefined }
  | { readonly status: "issued"; readonly bundle: NamedBundle }
  /** The order has expired, or the authority does not know it. */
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
