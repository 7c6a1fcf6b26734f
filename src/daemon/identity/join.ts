// Gets a node's first certificate. It accepts a manager's root only if the token was made for it. Then it makes a key
// and shows the token.

import { SwarmError, sleep } from "../../base/index.ts";
import { IssueRequest } from "../../gen/skep/v1/ca.ts";
import type { NodeAvailability } from "../../gen/skep/v1/specs.ts";
import { type ParsedToken, parseJoinToken } from "../../manager/ca/index.ts";
import { fetchRoot, issueCertificate, remoteAddress } from "../../rpc/index.ts";
import { type IdentityModules, validateCredentials } from "./credentials.ts";
import { storePems } from "./files.ts";
import { NodeIdentity } from "./identity.ts";

/** Each address is tried this many times, a second apart: a manager may be starting, or have no leader yet. */
const roundsMax = 5;
const roundDelayMs = 1_000;
/** Time between two rounds after the user was told that the attempt continues in the background. */
const backgroundDelayMs = 5_000;
/** The maximum number of addresses that a user may give. */
const addressesMax = 64;

export interface JoinOptions {
  /** host or host:port of managers. */
  readonly remoteAddrs: readonly string[];
  readonly token: string;
  readonly availability: NodeAvailability;
  readonly hostname: string;
  /** Once this is true, only a manager's response or the signal ends the attempt. */
  readonly isInBackground?: () => boolean;
  readonly signal: AbortSignal;
}

export interface Joined {
  readonly identity: NodeIdentity;
  /** The host:port of the manager that answered. */
  readonly managerAddr: string;
}

/** Resolves when the identity is stored and in use. Rejects with a text for the person who typed the command. */
export async function joinSwarm(options: JoinOptions, modules: IdentityModules): Promise<Joined> {
  const token = parseJoinToken(options.token);
  const addrs = parseAddresses(options.remoteAddrs);
  const request = await modules.pki.createRequest();
  let mostUsefulError: unknown;
  const { isInBackground = () => false } = options;
  for (let round = 1; round <= roundsMax || isInBackground(); round += 1) {
    if (round > 1) await sleep(modules.clock, round > roundsMax ? backgroundDelayMs : roundDelayMs, options.signal);
    for (const addr of addrs) {
      try {
        return await joinAt(addr, { token, request, options, modules });
      } catch (error) {
        options.signal.throwIfAborted();
        mostUsefulError = pickMoreUsefulError(mostUsefulError, error);
      }
    }
    if (isPermanentError(mostUsefulError)) break;
  }
  throw mostUsefulError;
}

interface JoinAttempt {
  readonly token: ParsedToken;
  readonly request: { readonly csr: string; readonly key: string };
  readonly options: JoinOptions;
  readonly modules: IdentityModules;
}

async function joinAt(addr: string, { token, request, options, modules }: JoinAttempt): Promise<Joined> {
  const { signal, hostname, availability } = options;
  const root = await fetchRoot(addr, signal);
  checkDigest(addr, token, modules.pki.digest(root));
  const issueRequest = IssueRequest.fromPartial({ csr: request.csr, joinToken: options.token, hostname, availability });
  // During a rotation the verified answer names more roots than the token.
  const { certificate, rootCertificate, nodeId, clusterId } = await issueCertificate(
    addr,
    { root },
    issueRequest,
    signal,
  );
  const credentials = validateCredentials(
    { root: rootCertificate, certificate, key: request.key },
    modules.pki,
    `the certificate from ${addr}`,
    {
      nodeId,
      clusterId,
    },
  );
  await storePems(modules.disk, credentials);
  return { identity: new NodeIdentity(credentials, modules), managerAddr: addr };
}

/** Refuses a root that does not match the token's digest (ID4). */
function checkDigest(addr: string, token: ParsedToken, digest: string): void {
  if (digest === token.digest) return;
  throw new SwarmError(
    "FailedPrecondition",
    `remote CA does not match fingerprint: ${addr} belongs to another swarm. Its certificate authority is ${abbreviateDigest(digest)}, the token was issued for ${abbreviateDigest(token.digest)}.\nGet the right token there with 'skep swarm join-token worker'.`,
  );
}

function abbreviateDigest(digest: string): string {
  return `${digest.slice(0, 4)}…`;
}

function parseAddresses(remoteAddrs: readonly string[]): readonly string[] {
  if (remoteAddrs.length === 0) {
    throw new SwarmError("InvalidArgument", "at least 1 RemoteAddr is required to join");
  }
  if (remoteAddrs.length > addressesMax) {
    throw new SwarmError("InvalidArgument", `at most ${addressesMax} manager addresses can be given`);
  }
  return remoteAddrs.map(remoteAddress);
}

/** Of several failures the user reads the most useful one: a response says more than silence. */
function pickMoreUsefulError(known: unknown, error: unknown): unknown {
  return known === undefined || !isPermanentError(known) ? error : known;
}

/** Whether another try would be useless. */
function isPermanentError(error: unknown): boolean {
  if (!(error instanceof SwarmError)) return true;
  return error.kind !== "Unavailable" && error.kind !== "ResourceExhausted" && error.kind !== "DeadlineExceeded";
}
