// Admits the connections of clients with a credential, and ends them when the credential is no longer valid, or
// has lost a right.

import type { TLSSocket } from "node:tls";
import type { AcceptedClient } from "../../api/host/index.ts";
import type { Caller } from "../../api/index.ts";
import {
  type Counter,
  type Environment,
  invariant,
  peerWarningMs,
  ThrottledLog,
  type Timer,
} from "../../base/index.ts";
import { issueServerCertificate } from "../../manager/ca/host/index.ts";
import { serverNamesIn } from "../../manager/control/index.ts";
import { hasLostRights, isServerName } from "../../model/index.ts";
import { type ApiClients, CallRateLimiter, type TlsIdentity } from "../../rpc/index.ts";
import type { Reader, Store, View } from "../../store/index.ts";
import { Freshness, type FreshnessModules } from "./freshness.ts";
import { answerRefusal, type RefusalReason, refusals } from "./refusal.ts";
import { type Claim, claimProblem, readClaim } from "./verify.ts";

/**
 * It keeps clients from using up the open files that nodes need.
 * @limit Access: connections with credentials at one manager
 */
const credentialConnectionsMax = 4_000;
/** @limit Access: connections of one credential at one manager */
const connectionsPerCredentialMax = 500;
/** The refused connections that wait for their response. Further ones end without it. */
const refusedMax = 100;
/** The time between two checks of the open connections. */
const checkMs = 250;

/** The API of this node. */
export interface ClientApi {
  accept(socket: TLSSocket, client: AcceptedClient): void;
  /** Records a refused connection in the audit trail. `name` is that of a verified certificate. */
  refused(address: string, words: string, name?: string): void;
}

export interface AccessGateModules extends Omit<Environment, "random">, FreshnessModules {
  readonly view: View & Pick<Store, "watch">;
  readonly api: ClientApi;
  /** The addresses and names of this manager. */
  readonly ownNames: () => readonly string[];
}

/** The open connections of one certificate's key. */
interface Holder {
  readonly claim: Claim;
  readonly sockets: Set<TLSSocket>;
  /** The last check found the credential invalid. */
  isEnding: boolean;
}

export class AccessGate implements ApiClients {
  readonly #modules: AccessGateModules;
  readonly #freshness: Freshness;
  readonly #failures = new CallRateLimiter();
  readonly #holders = new Map<string, Holder>();
  /** The connections that wait for a confirmed store, and those that wait for their refusal. */
  readonly #waiting = new Set<TLSSocket>();
  readonly #refused = new Set<TLSSocket>();
  readonly #refusalCount: Counter;
  readonly #refusalLog: ThrottledLog;
  readonly #closed = new AbortController();
  readonly #credentialChanges: Reader;
  #identity: { readonly source: string; readonly made: Promise<TlsIdentity> } | undefined;
  #timer: Timer | undefined;

  constructor(modules: AccessGateModules) {
    const { metrics } = modules;
    this.#modules = modules;
    this.#credentialChanges = modules.view.watch({ tables: ["credential"] }, this.#closed.signal);
    this.#freshness = new Freshness(modules);
    this.#refusalLog = new ThrottledLog(modules, peerWarningMs);
    this.#refusalCount = metrics.counter(
      "skep_access_refusals_total",
      "Connections of API clients that this manager refused at its port.",
      ["reason"],
    );
    metrics.collected("skep_access_connections", "Open connections with a credential at this manager.", () => [
      { labels: {}, value: this.#admittedCount },
    ]);
  }

  /** Whether the gate is open. It stays open after the last revocation, so that the client learns the reason. */
  get isOpen(): boolean {
    return !this.#isClosed && this.#modules.view.cluster?.accessCa !== undefined;
  }

  mayTry(address: string): boolean {
    if (!this.#failures.isExhausted(address, this.#modules.clock.monotonic())) return true;
    this.#refusalCount.add(1, { reason: "rate" });
    this.#modules.api.refused(address, "too many attempts");
    return false;
  }

  handshakeFailed(address: string): void {
    this.#failures.take(address, this.#modules.clock.monotonic());
    this.#refusalCount.add(1, { reason: "handshake" });
    this.#modules.api.refused(address, "failed handshake");
  }

  identity(): Promise<TlsIdentity> {
    const { view, ownNames, clock } = this.#modules;
    const authority = view.cluster?.accessCa;
    invariant(authority, "an open gate has an authority");
    const names = [...new Set([...ownNames(), ...serverNamesIn(view)])].filter(isServerName).sort();
    const source = [authority.certificate, ...names].join(" ");
    if (this.#identity?.source !== source) {
      const issued = issueServerCertificate(authority, names, clock.now());
      this.#identity = { source, made: issued.then((pair) => ({ ...pair, root: authority.certificate })) };
      issued.catch(() => (this.#identity = undefined));
    }
    return this.#identity.made;
  }

  serve(socket: TLSSocket, address: string): void {
    const { view, clock } = this.#modules;
    if (this.#isClosed) return void socket.destroy();
    socket.disableRenegotiation();
    const claim = readClaim(socket.getPeerCertificate(), view);
    if (claim === undefined) return this.#refuse(socket, "unknown", { kind: "remote", address });
    const caller = { kind: "remote", address, name: claim.name, credentialId: claim.id } as const;
    if (this.#waiting.size >= credentialConnectionsMax) return this.#refuse(socket, "crowded", caller);
    // A credential that seems revoked may be newer than this manager's store.
    const confirmed = this.#confirm(claimProblem(claim, view, clock.now()) === "revoked" ? 0 : undefined);
    if (confirmed === undefined) return this.#admit(socket, claim, caller);
    keepWhileOpen(this.#waiting, socket);
    confirmed.then(
      () => this.#waiting.delete(socket) && this.#admit(socket, claim, caller),
      () => this.#waiting.delete(socket) && this.#refuse(socket, "leaderless", caller),
    );
  }

  close(): void {
    this.#closed.abort();
    this.#timer?.cancel();
    for (const socket of [...this.#waiting, ...this.#refused]) socket.destroy();
    for (const { sockets } of this.#holders.values()) for (const socket of sockets) socket.destroy();
    this.#waiting.clear();
    this.#freshness.refuseWaiters();
  }

  get #isClosed(): boolean {
    return this.#closed.signal.aborted;
  }

  get #admittedCount(): number {
    return [...this.#holders.values()].reduce((sum, { sockets }) => sum + sockets.size, 0);
  }

  #admit(socket: TLSSocket, claim: Claim, caller: Caller & { readonly address: string }): void {
    const { view, clock, api } = this.#modules;
    const problem = claimProblem(claim, view, clock.now());
    if (problem !== undefined) return this.#refuse(socket, problem, caller);
    const holder = this.#holders.get(claim.id) ?? { claim, sockets: new Set(), isEnding: false };
    this.#followRights();
    if (holder.sockets.size >= connectionsPerCredentialMax || this.#admittedCount >= credentialConnectionsMax)
      return this.#refuse(socket, "crowded", caller);
    this.#holders.set(claim.id, holder);
    keepWhileOpen(holder.sockets, socket);
    this.#scheduleCheck();
    api.accept(socket, { caller, confirm: () => this.#confirm() });
  }

  #refuse(socket: TLSSocket, reason: RefusalReason, caller: Caller & { readonly address: string }): void {
    const { clock } = this.#modules;
    const { status, words } = refusals[reason];
    const { address } = caller;
    if (status === 401) this.#failures.take(address, clock.monotonic());
    this.#refusalCount.add(1, { reason });
    const name = "name" in caller ? caller.name : undefined;
    this.#modules.api.refused(address, words, name);
    // @log A client connected without a valid credential, or this manager could not serve it. If you do not recognize
    // `address`, block it in your firewall.
    this.#refusalLog.warn("API client refused", { address, name, reason: words });
    if (this.#refused.size >= refusedMax) return void socket.destroy();
    keepWhileOpen(this.#refused, socket);
    answerRefusal(socket, reason, clock);
  }

  #confirm(ageMaxMs?: number): Promise<void> | undefined {
    this.#scheduleCheck();
    return this.#freshness.confirm(ageMaxMs);
  }

  #scheduleCheck(): void {
    if (!this.#isClosed) this.#timer ??= this.#modules.clock.after(checkMs, () => this.#check());
  }

  /**
   * Ends a connection at the second check that finds it invalid. Its requests are refused from the start, and the
   * answer to a client that revokes its own credential still goes out.
   */
  #check(): void {
    const { view, clock } = this.#modules;
    this.#timer = undefined;
    this.#followRights();
    for (const [id, holder] of this.#holders) {
      const isInvalid = this.#freshness.isCutOff || claimProblem(holder.claim, view, clock.now()) !== undefined;
      if (isInvalid && holder.isEnding) for (const socket of holder.sockets) socket.destroy();
      holder.isEnding = isInvalid;
      if (holder.sockets.size === 0) this.#holders.delete(id);
    }
    if (this.#holders.size === 0 && !this.#freshness.isAsking) return;
    this.#freshness.ask();
    this.#scheduleCheck();
  }

  /**
   * Ends the connections of credentials that lost a right. A stream of logs or an exec is checked only when it opens.
   * So it ends when the credential loses a right, even a right that it had for only a moment. After a snapshot nobody
   * knows the changes, so all connections end.
   */
  #followRights(): void {
    const batch = this.#credentialChanges.take();
    const reduced = (batch?.changes ?? []).flatMap(({ table, id, row, previous }) =>
      table === "credential" && row?.rights && previous?.rights && hasLostRights(previous.rights, row.rights) ? id : [],
    );
    for (const id of batch?.resync ? this.#holders.keys() : reduced)
      for (const socket of this.#holders.get(id)?.sockets ?? []) socket.destroy();
  }
}

function keepWhileOpen(sockets: Set<TLSSocket>, socket: TLSSocket): void {
  if (socket.destroyed) return;
  sockets.add(socket);
  socket.once("close", () => sockets.delete(socket));
}
