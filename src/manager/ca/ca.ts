// The CA on the leader. It answers requests for certificates, and forgets removed nodes once their certificates have
// run out.

import {
  type Counter,
  invariant,
  messageOf,
  millis,
  newId,
  type Random,
  SwarmError,
  sleep,
  ThrottledLog,
  wallTime,
} from "../../base/index.ts";
import type { IssueRequest, IssueResponse } from "../../gen/skep/v1/ca.ts";
import { Node, NodeState, type RootCa } from "../../gen/skep/v1/objects.ts";
import { type CaConfig, NodeAvailability, type NodeRole } from "../../gen/skep/v1/specs.ts";
import { trustedRoots } from "../../model/index.ts";
import { isLeadershipLost, type LoopModules, saveRevocation, type Transaction, type View } from "../../store/index.ts";
import { type CertificateGrant, type Credential, grantFor } from "./grant.ts";
import type { IssuedCertificate, SigningRoot } from "./pki.ts";
import { nodeProfile } from "./profile.ts";
import { responseFor } from "./response.ts";
import { certificateExpiry, rotateTokens, type TokenKinds } from "./rotate.ts";
import { type CaSettings, settingsFor } from "./settings.ts";
import { authorityOf, Signer, type SignerModules } from "./signer.ts";
import { unlockKeyOf, unlockKeyText, withUnlockKey } from "./unlock.ts";

/** The largest certificate request. Real ones are far smaller: an RSA key of 16,384 bits fits. */
const csrBytesMax = 16 * 1024;
/** @limit Nodes: characters in a hostname */
const hostnameLengthMax = 255;
/** How often a new id is drawn, if the first is taken already. */
const idTriesMax = 3;
/** How often the CA looks for removed nodes whose certificates have run out. */
const prunePeriodMs = 3_600_000;

/** The caller, as the transport verified it. */
export interface Caller {
  /** The address the call came from, for the log. */
  readonly address: string;
  /** The caller's node, if the caller showed a valid certificate; absent for a joining node. */
  readonly nodeId?: string | undefined;
}

export interface CaModules extends Omit<SignerModules, "log">, LoopModules {
  readonly random: Random;
}

export class Ca {
  readonly #modules: CaModules;
  readonly #signer: Signer;
  readonly #issued: Counter;
  readonly #refused: Counter;
  readonly #rejectionLog: ThrottledLog;

  constructor(modules: CaModules) {
    this.#modules = modules;
    this.#signer = new Signer(modules);
    this.#rejectionLog = new ThrottledLog(modules);
    this.#issued = modules.metrics.counter("skep_ca_issued_total", "Certificates issued.", ["kind"]);
    this.#refused = modules.metrics.counter("skep_ca_refused_total", "Requests for a certificate that were refused.");
  }

  /**
   * Answers the request of a joining or renewing node. CA4: the log of a failure has the address and never the token.
   */
  async issue(caller: Caller, request: IssueRequest): Promise<IssueResponse> {
    try {
      const response = await this.#issue(caller, request);
      const kind = request.joinToken === "" || caller.nodeId !== undefined ? "renew" : "join";
      this.#issued.add(1, { kind });
      this.#modules.log.info("certificate issued", { kind, nodeId: response.nodeId, address: caller.address });
      return response;
    } catch (error) {
      this.#refused.add();
      // @log A node could not join, connect or renew its certificate.
      this.#rejectionLog.warn("certificate refused", { address: caller.address, reason: messageOf(error) });
      throw isLeadershipLost(error) ? leadershipLost(error) : error;
    }
  }

  /** Renews this manager's own certificate. It needs no call, and works after the certificate has expired. */
  async issueLocal(nodeId: string, csr: string): Promise<IssueResponse> {
    return this.#issueTo({ kind: "certificate", nodeId }, csr, { hostname: "", availability: NodeAvailability.ACTIVE });
  }

  /** The root and the settings that a user's CAConfig leads to. It may ask external CAs, and writes nothing. */
  settingsFor(asked: CaConfig): Promise<CaSettings> {
    return settingsFor(this.#modules.store, asked, this.#modules);
  }

  /** Replaces join tokens in the caller's transaction. The old ones stop working with that transaction. */
  rotateTokens(tx: Transaction, kinds: TokenKinds): void {
    const cluster = tx.cluster;
    invariant(cluster?.rootCa !== undefined, "a leader's cluster has a root");
    tx.put("cluster", { ...cluster, rootCa: rotateTokens(cluster.rootCa, kinds, this.#modules.random) });
  }

  /** Brings the unlock key in line with the cluster's spec, in the caller's transaction. */
  reconcileUnlockKey(tx: Transaction, rotate: boolean): void {
    const cluster = tx.cluster;
    invariant(cluster !== undefined, "a leader has a cluster");
    const settled = withUnlockKey(cluster, { rotate, version: tx.version + 1, random: this.#modules.random });
    if (settled === cluster) return;
    tx.put("cluster", settled);
    // Requests a new backup of the swarm's state: the user may discard the old key, which the last backup needs.
    saveRevocation(tx);
  }

  /** The unlock key as users see it; "" while managers are not locked. Secret. */
  unlockKey(): string {
    const key = unlockKeyOf(this.#modules.store.cluster);
    return key === undefined ? "" : unlockKeyText(key);
  }

  /** Forgets removed nodes once their certificates have run out: then there is nothing left to refuse. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, writer } = this.#modules;
    for (;;) {
      if (this.#hasExpiredRemovals(this.#modules.store)) await writer.update((tx) => this.#pruneExpired(tx));
      await sleep(clock, prunePeriodMs, signal);
    }
  }

  #hasExpiredRemovals(view: View): boolean {
    const nowMs = this.#modules.clock.now();
    return view.cluster?.removedNodes.some((removed) => millis(removed.until) <= nowMs) ?? false;
  }

  #pruneExpired(tx: Transaction): void {
    const nowMs = this.#modules.clock.now();
    const cluster = tx.cluster;
    if (cluster === undefined) return;
    const removedNodes = cluster.removedNodes.filter((removed) => millis(removed.until) > nowMs);
    if (removedNodes.length < cluster.removedNodes.length) tx.put("cluster", { ...cluster, removedNodes });
  }

  async #issue(caller: Caller, request: IssueRequest): Promise<IssueResponse> {
    if (request.csr.length > csrBytesMax) {
      throw new SwarmError("InvalidArgument", `invalid certificate request: larger than ${csrBytesMax} bytes`);
    }
    checkJoinInfo(request);
    return this.#issueTo(this.#credentialOf(caller, request), request.csr, request);
  }

  #credentialOf(caller: Caller, request: IssueRequest): Credential {
    if (caller.nodeId !== undefined) return { kind: "certificate", nodeId: caller.nodeId };
    if (request.expiredCertificate === "") return { kind: "token", token: request.joinToken };
    const { pki, store } = this.#modules;
    const facts = pki.inspect(request.expiredCertificate, trustedRoots(rootOf(store)));
    if (facts.clusterId !== store.cluster?.id) {
      throw new SwarmError("PermissionDenied", "Permission denied: the expired certificate belongs to another swarm");
    }
    if (!pki.isProof(request.expiredCertificate, request.csr, new Uint8Array(request.expiredProof))) {
      throw new SwarmError(
        "PermissionDenied",
        "Permission denied: the request is not signed by the key of the expired certificate",
      );
    }
    return { kind: "expired", nodeId: facts.nodeId, fingerprint: facts.fingerprint };
  }

  /** Decides and signs, then decides again in the transaction that records the certificate (CA2, CA3). */
  async #issueTo(credential: Credential, csr: string, request: JoinInfo): Promise<IssueResponse> {
    const { store, clock, random } = this.#modules;
    for (let tries = 1; ; tries += 1) {
      const root = rootOf(store);
      const grant = this.#grantFor(credential, store);
      const nodeId = grant.kind === "join" ? newId(random) : grant.nodeId;
      const clusterId = store.cluster?.id ?? "";
      const expiryMs = millis(certificateExpiry(store.cluster));
      const profile = nodeProfile({ nodeId, clusterId, role: grant.role, nowMs: clock.now(), expiryMs });
      const issued = await this.#signer.sign(authorityOf(root, store.cluster), csr, profile);
      const isRecorded = await this.#record(credential, { grant, nodeId, issued, root }, request);
      if (isRecorded) return responseFor({ nodeId, clusterId, role: grant.role, issued, root: rootOf(store) });
      if (tries >= idTriesMax)
        throw new SwarmError("Aborted", "the swarm changed while the certificate was being issued");
    }
  }

  /**
   * Records the certificate. False: the rows changed so that it is wrong now, or the new id is taken. Then nothing was
   * written.
   */
  #record(credential: Credential, signed: SignedCertificate, request: JoinInfo): Promise<boolean> {
    return this.#modules.writer.update((tx) => {
      const grant = this.#grantFor(credential, tx);
      const known = tx.table("node").get(signed.nodeId);
      const fits = grant.kind === signed.grant.kind && grant.role === signed.grant.role;
      const isFree = grant.kind === "renew" || known === undefined;
      if (!fits || !isFree || rootOf(tx).certificate !== signed.root.certificate) return false;
      const { fingerprint, notAfterMs } = signed.issued;
      const certificate = { fingerprint, notAfter: wallTime(notAfterMs) };
      const node = known ?? newNode(signed.nodeId, grant.role, request, tx.version + 1);
      tx.put("node", { ...node, certificate });
      return true;
    });
  }

  #grantFor(credential: Credential, view: View): CertificateGrant {
    const { cluster } = view;
    const { pki } = this.#modules;
    invariant(cluster !== undefined, "a leader has a cluster");
    const nodeById = (id: string): Node | undefined => view.table("node").get(id);
    return grantFor(credential, { cluster, nodeById, sameSecret: (a, b) => pki.sameSecret(a, b) });
  }
}

type JoinInfo = Pick<IssueRequest, "hostname" | "availability">;

interface SignedCertificate {
  readonly grant: CertificateGrant;
  readonly nodeId: string;
  readonly issued: IssuedCertificate;
  readonly root: SigningRoot;
}

function checkJoinInfo({ hostname, availability }: JoinInfo): void {
  if (hostname.length > hostnameLengthMax) {
    throw new SwarmError("InvalidArgument", `invalid hostname: longer than ${hostnameLengthMax} characters`);
  }
  if (/\p{Cc}/u.test(hostname)) throw new SwarmError("InvalidArgument", "invalid hostname: it has control characters");
  if (!Object.values(NodeAvailability).includes(availability)) {
    throw new SwarmError("InvalidArgument", `invalid node availability: ${availability}`);
  }
}

/** The row of a node that never reported. Its state is unknown, and its hostname is the one it gave when it joined. */
function newNode(id: string, role: NodeRole, { hostname, availability }: JoinInfo, specVersion: number): Node {
  return Node.fromPartial({
    id,
    spec: { annotations: { name: "", labels: {} }, desiredRole: role, availability },
    specVersion,
    description: { hostname },
    status: { state: NodeState.UNKNOWN },
    role,
  });
}

/** The error for a change of leader. Asking again is safe: at worst a node row without a certificate is left. */
function leadershipLost(cause: unknown): SwarmError {
  return new SwarmError("Unavailable", "the swarm leader changed while the certificate was being issued; try again", {
    cause,
  });
}

function rootOf(view: View): RootCa {
  const rootCa = view.cluster?.rootCa;
  invariant(rootCa !== undefined, "a leader's cluster has a root");
  return rootCa;
}
