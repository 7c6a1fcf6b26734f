// The node's current identity. It is renewed in time, and replaced without a restart.

import { invariant, messageOf, ProblemLog, SwarmError, sleep, Wake } from "../../base/index.ts";
import type { TlsInfo } from "../../gen/skep/v1/objects.ts";
import type { NodeRole } from "../../gen/skep/v1/specs.ts";
import type { NewCluster } from "../../manager/ca/index.ts";
import type { CredentialSource, Credentials } from "../../rpc/index.ts";
import { type IdentityModules, isValidNow, type TimedCredentials, validateCredentials } from "./credentials.ts";
import { loadPems, storePems } from "./files.ts";
import { type Issuers, isRejection, requestRenewal, selfIssueCredentials } from "./renew.ts";
import { renewalAtMs, renewalRetryMs } from "./schedule.ts";

/** The schedule is checked this often. A timer cannot run longer than 24 days, and the wall clock may jump. */
const checkIntervalMs = 3_600_000;
/** A certificate that a step of the wall clock has made invalid is noticed after this time. */
const validityCheckMs = 5_000;
/** Requests that come within this time lead to one renewal, such as a new role and a new root. */
const coalesceMs = 100;
/** The bound of one renewal, with all the managers it asks. */
const renewalTimeoutMs = 60_000;
/** After this many rounds without a leader, a manager renews its certificate by itself: an election takes less. */
const selfRenewAfterFailures = 3;

const clockSkewMessage =
  "the new certificate is not valid according to this host's clock: check for clock skew between this host and the managers";

export class NodeIdentity implements CredentialSource {
  /** All credentials of this node share this map. connection/alternate-addresses.ts fills it. */
  readonly alternateAddresses = new Map<string, string>();
  readonly #modules: IdentityModules;
  readonly #listeners = new Set<(credentials: Credentials) => void>();
  #credentials: TimedCredentials;
  /** Wall time of the next scheduled renewal. */
  #dueMs: number;
  /** Monotonic time of a requested renewal, or of the next try. It takes the place of the schedule. */
  #next: { readonly atMs: number; readonly wasValid: boolean } | undefined;
  readonly #wake = new Wake();
  #storing: Promise<void> = Promise.resolve();

  constructor(credentials: TimedCredentials, modules: IdentityModules) {
    this.#modules = modules;
    this.#credentials = { ...credentials, alternateAddresses: this.alternateAddresses };
    this.#dueMs = renewalAtMs(credentials, modules.random.next());
  }

  /** The fingerprint of the current certificate. */
  get fingerprint(): string {
    return this.#credentials.fingerprint;
  }

  get current(): Credentials {
    return this.#credentials;
  }

  get nodeId(): string {
    return this.#credentials.nodeId;
  }

  get clusterId(): string {
    return this.#credentials.clusterId;
  }

  /** The role in the current certificate. */
  get role(): NodeRole {
    return this.#credentials.role;
  }

  /** The end of the certificate's validity, as wall time. */
  get notAfterMs(): number {
    return this.#credentials.notAfterMs;
  }

  /** False after the certificate has expired, and before it becomes valid. */
  get isValidNow(): boolean {
    return isValidNow(this.#credentials, this.#modules.clock.now());
  }

  /** For the node's description, in Docker's form. */
  get tlsInfo(): TlsInfo {
    const { subject, publicKey } = this.#modules.pki.issuerOf(this.#credentials.issuer);
    return {
      trustRoot: this.#credentials.root,
      certIssuerSubject: Buffer.from(subject),
      certIssuerPublicKey: Buffer.from(publicKey),
    };
  }

  onChange(fn: (credentials: Credentials) => void): () => void {
    this.#listeners.add(fn);
    return () => this.#listeners.delete(fn);
  }

  /** Whether the certificate comes from the root that signs new ones, which is the first of the trusted roots. */
  get hasCurrentIssuer(): boolean {
    return this.#credentials.root.startsWith(this.#credentials.issuer);
  }

  /** Trusts these roots from now on. Rejects if none of them signed the current certificate (ID3). */
  async trust(roots: string): Promise<void> {
    await this.#store(() =>
      validateCredentials({ ...this.#credentials, root: roots }, this.#modules.pki, "the node's certificate"),
    );
    this.#notify();
  }

  /** Renews as soon as possible, because the role or the root has changed. Needs `run`. */
  renewSoon(): void {
    this.#renewIn(Math.min(this.#leftMs, coalesceMs));
    this.#wake.notify();
  }

  /** Renews on schedule until the signal is aborted. */
  async run(issuers: Issuers, signal: AbortSignal): Promise<void> {
    const { random, log } = this.#modules;
    const texts = {
      // @log Check that the node can reach a manager before `validUntil`. Skep retries.
      failureMessage: "node certificate renewal failed",
      recoveryMessage: "node certificate renewal recovered",
    };
    const problemLog = new ProblemLog(texts, log);
    for (let failures = 0; ;) {
      await this.#untilDue(signal);
      try {
        await this.renew(issuers, signal);
        if (!this.isValidNow) throw new SwarmError("Unavailable", clockSkewMessage);
        failures = 0;
        problemLog.recovered();
      } catch (error) {
        signal.throwIfAborted();
        failures += 1;
        problemLog.failed({ reason: messageOf(error), validUntil: new Date(this.notAfterMs).toISOString() });
        const store = issuers.store?.();
        // A last resort for a manager, which has the CA's key in its store. It never overrides another manager's
        // refusal.
        const canSelfRenew = !this.isValidNow && !isRejection(error) && failures >= selfRenewAfterFailures;
        if (store && canSelfRenew && (await this.#selfRenew(store))) failures = 0;
        else this.#renewIn(renewalRetryMs(failures, this.isValidNow, random));
      }
    }
  }

  /** Makes `run` renew soon after the clock was set to a time at which the certificate is not valid. */
  async watchValidity(signal: AbortSignal): Promise<never> {
    for (;;) {
      await sleep(this.#modules.clock, validityCheckMs, signal);
      if (this.#leftMs <= 0) this.#wake.notify();
    }
  }

  /** Renews now. The new identity is stored before it is used. */
  async renew(issuers: Issuers, signal: AbortSignal): Promise<void> {
    const { clock } = this.#modules;
    const timeout = new AbortController();
    const timer = clock.after(renewalTimeoutMs, () =>
      timeout.abort(new Error(`not renewed within ${renewalTimeoutMs / 1000} s`)),
    );
    try {
      await this.#installRenewed(
        await requestRenewal(this.#credentials, issuers, this.#modules, AbortSignal.any([signal, timeout.signal])),
      );
    } finally {
      timer.cancel();
    }
  }

  /**
   * Lets a manager renew by itself when nobody leads and its certificate is not valid. Returns whether it has a new one
   * now.
   */
  async #selfRenew(store: NonNullable<ReturnType<NonNullable<Issuers["store"]>>>): Promise<boolean> {
    const { log } = this.#modules;
    try {
      await this.#installRenewed(await selfIssueCredentials(this.#credentials, store, this.#modules));
      // @log No action is needed.
      log.warn("no leader: this manager renewed its own certificate");
      return true;
    } catch (error) {
      log.debug("this manager did not renew its own certificate", { reason: messageOf(error) });
      return false;
    }
  }

  async #installRenewed(credentials: TimedCredentials): Promise<void> {
    const { random, log } = this.#modules;
    await this.#store(() => withRoots(credentials, this.#credentials.root));
    this.#dueMs = renewalAtMs(credentials, random.next());
    this.#next = undefined;
    log.info("node certificate renewed", { validUntil: new Date(credentials.notAfterMs).toISOString() });
    this.#notify();
  }

  #notify(): void {
    for (const fn of this.#listeners) fn(this.#credentials);
  }

  /** Writes the current identity again, because the key must be stored in another form. */
  rewriteKey(): Promise<void> {
    return this.#store(() => this.#credentials);
  }

  /** Resolves when no write is under way. Call it before the directory is removed. */
  async written(): Promise<void> {
    await this.#storing.catch(() => undefined);
  }

  /**
   * Writes to disk, then uses the new identity. One call after the other: a renewal and a change of the key's form may
   * come together.
   */
  #store(next: () => TimedCredentials): Promise<void> {
    const { disk, keyAtRest } = this.#modules;
    const store = async (): Promise<void> => {
      const credentials = next();
      await storePems(disk, credentials, keyAtRest);
      this.#credentials = { ...credentials, alternateAddresses: this.alternateAddresses };
    };
    this.#storing = this.#storing.then(store, store);
    return this.#storing;
  }

  #renewIn(delayMs: number): void {
    this.#next = { atMs: this.#modules.clock.monotonic() + delayMs, wasValid: this.isValidNow };
  }

  /** The time until the renewal. It is 0 once the certificate is invalid, as after a clock that was ahead. */
  get #leftMs(): number {
    const { clock } = this.#modules;
    // A retry that was planned when the certificate was already invalid keeps its delay, or the loop would spin.
    if (!this.isValidNow && this.#next?.wasValid !== false) return 0;
    return this.#next ? this.#next.atMs - clock.monotonic() : this.#dueMs - clock.now();
  }

  async #untilDue(signal: AbortSignal): Promise<void> {
    const { clock } = this.#modules;
    for (;;) {
      signal.throwIfAborted();
      const leftMs = this.#leftMs;
      if (leftMs <= 0) return;
      await this.#wake.waitAtMost(clock, Math.min(leftMs, checkIntervalMs), signal);
    }
  }
}

/** Gives a renewal the current roots. */
function withRoots(renewal: TimedCredentials, roots: string): TimedCredentials {
  // The roots may change during a renewal. The leader may drop a retired root at once, so its certificate is refused.
  if (roots === renewal.root || roots.startsWith(renewal.issuer)) return { ...renewal, root: roots };
  throw new SwarmError("Unavailable", "the root certificate changed during the renewal");
}

/**
 * Loads the identity from the data directory; undefined when this node is in no swarm. Its certificate may have
 * expired.
 */
export async function loadIdentity(modules: IdentityModules): Promise<NodeIdentity | undefined> {
  const pems = await loadPems(modules.disk, modules.keyAtRest);
  return pems && new NodeIdentity(validateCredentials(pems, modules.pki, "the stored certificate"), modules);
}

/** Stores and uses the first manager's identity, made by `createCluster`. */
export async function adopt(
  { credentials: pems, nodeId, clusterId }: Pick<NewCluster, "credentials" | "nodeId" | "clusterId">,
  modules: IdentityModules,
): Promise<NodeIdentity> {
  const credentials = validateCredentials(pems, modules.pki, "the new certificate", { nodeId, clusterId });
  await storePems(modules.disk, credentials, modules.keyAtRest);
  const stored = await loadPems(modules.disk, modules.keyAtRest);
  invariant(stored?.certificate === credentials.certificate, "what was stored is there (ID2)");
  return new NodeIdentity(credentials, modules);
}
