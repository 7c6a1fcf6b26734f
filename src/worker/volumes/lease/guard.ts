// The guard freezes the containers of a lease that has expired, and renews the leases of other nodes as their *witness*.
// It runs in a process of its own, so a daemon that restarts or hangs neither costs a lease nor keeps one alive.
//
// A renewal counts from when this node asked for it, so a delayed answer cannot extend a lease. For example:
//
// 1. At 0 s, the guard reports to the leader with a new nonce, and asks the witness.
// 2. At 1 s, the witness answers. The lease lasts until 20 s.
// 3. At 25 s, an order with that nonce arrives from a leader that was paused. It renews nothing: the containers have been
//    frozen since 20 s, and stay so.
//
// Each order uses up the nonce. The leader confirms its quorum between a report and its order, so a later order never
// comes from an earlier state of the swarm.

import type { Hold, LeaseOrder, WitnessReport } from "../../../gen/skep/v1/lease.ts";

/**
 * The leader waits 10 s longer before it promotes a standby.
 * @limit Volumes: time for which a task with `skep.snapshots=failover` runs without its leader and its standby
 */
const leaseMs = 20_000;
const askEveryMs = 2_000;
/** The interval at which `tick` must run. */
export const guardTickMs = 250;

export interface GuardHost {
  /** Never goes back within a boot, is the same for all processes, and counts the time of a suspend. */
  nowMs(): number;
  newId(): string;
  send(datagram: string, address: string): void;
  /** Returns the cgroups that were not frozen before. */
  freeze(containerIds: readonly string[]): readonly string[];
  thaw(cgroups: readonly string[]): void;
  /** Keeps the holds for the next guard of this boot. */
  save(holds: readonly GuardedHold[]): void;
}

/** A *hold* is a lease that this node has on a pool's data. Its `key` changes with each new lease. */
export interface GuardedHold extends Hold {
  /** False until the witness has answered once. Without that path, a lost quorum alone would freeze the tasks. */
  isEnforced: boolean;
  untilMs: number;
  witnessedMs: number;
  /** The leader no longer renews it. It goes when no task is left that would need it. */
  isLost: boolean;
  containerIds: readonly string[];
  /** The cgroups that this guard has frozen. One that a user or a backup has paused is not among them. */
  frozen: readonly string[];
}

export interface GuardRequest {
  /** The holds on the node's disk. The first guard of a boot takes them as expired. */
  readonly stored: readonly Hold[];
  /** By the id of each hold that a task needs: the containers of those tasks. */
  readonly users: Readonly<Record<string, readonly string[]>>;
  readonly order?: LeaseOrder | undefined;
}

export interface GuardReply {
  /** Empty, unless the request has an order. */
  readonly nonce: string;
  readonly holds: readonly HoldState[];
  readonly witnessed: readonly WitnessReport[];
}

interface HoldState extends Hold {
  readonly isEnforced: boolean;
  /** Its tasks may run. */
  readonly isValid: boolean;
  readonly unwitnessedMs: number;
}

/** Another node's lease. `renewedMs`: its last renewal here. `heardMs`: when that node last said that its tasks run. */
interface Witnessed {
  isRevoked: boolean;
  renewedMs: number;
  heardMs: number;
}

export class Guard {
  readonly #host: GuardHost;
  /** Tells the answers to this process from those of an earlier boot, whose times mean nothing here. */
  readonly #id: string;
  /** Undefined until the daemon has said what is stored. */
  #holds: readonly GuardedHold[] | undefined;
  /** By key. A new guard starts without them, and so counts all times from its first order. */
  #witnessed = new Map<string, Witnessed>();
  #nonce: { readonly text: string; readonly atMs: number } | undefined;
  #askedMs = Number.NEGATIVE_INFINITY;

  constructor(host: GuardHost, saved: readonly GuardedHold[] | undefined) {
    this.#host = host;
    this.#id = host.newId();
    this.#holds = saved;
  }

  get isIdle(): boolean {
    return !this.#holds?.length && this.#witnessed.size === 0;
  }

  /** Answers the daemon. */
  ask({ stored, users, order }: GuardRequest): GuardReply {
    const nowMs = this.#host.nowMs();
    this.#holds ??= stored.map((hold) => expired(hold, nowMs));
    // An *order* is the leader's list of leases. It counts only if it answers this guard's last report.
    if (order && order.nonce === this.#nonce?.text) this.#apply(order, this.#nonce.atMs);
    if (order) this.#nonce = { text: this.#host.newId(), atMs: nowMs };
    for (const hold of this.#holds) hold.containerIds = users[hold.id] ?? [];
    this.#holds = this.#holds.filter(({ id, isLost }) => !isLost || users[id] !== undefined);
    this.tick();
    this.#host.save(this.#holds);
    return {
      nonce: (order && this.#nonce?.text) ?? "",
      holds: this.#holds.map((hold) => stateOf(hold, nowMs)),
      witnessed: [...this.#witnessed].map(([key, { isRevoked, renewedMs, heardMs }]) => ({
        key,
        silentMs: Math.floor(nowMs - heardMs),
        revokedMs: isRevoked ? Math.floor(nowMs - renewedMs) : undefined,
      })),
    };
  }

  /** Freezes, thaws, and asks the witnesses when that is due. */
  tick(): void {
    const nowMs = this.#host.nowMs();
    const isDue = nowMs - this.#askedMs >= askEveryMs;
    if (isDue) this.#askedMs = nowMs;
    for (const hold of this.#holds ?? []) {
      const { isValid } = stateOf(hold, nowMs);
      this.#setFrozen(hold, !isValid);
      const datagram = ["ask", hold.key, this.#id, nowMs, isValid ? "running" : "frozen"].join(" ");
      if (isDue && !hold.isLost && hold.witness !== "") this.#host.send(datagram, hold.witness);
    }
  }

  /** Takes a datagram from anybody. Only the home, the witness and the managers know a lease's key. */
  receive(datagram: string, from: string): void {
    // A lease's holder sends `ask KEY GUARD TIME running|frozen`, and its witness replies with `renew KEY GUARD TIME`.
    const [kind, key = "", askerId, askedText, state] = datagram.split(" ");
    const nowMs = this.#host.nowMs();
    const witnessed = this.#witnessed.get(key);
    if (kind === "ask" && witnessed?.isRevoked === false) {
      witnessed.renewedMs = nowMs;
      // A home that asks but stays frozen evidently gets no responses, so it counts as silent.
      if (state === "running") witnessed.heardMs = nowMs;
      this.#host.send(["renew", key, askerId, askedText].join(" "), from);
    }
    const hold = this.#holds?.find((each) => each.key === key && !each.isLost);
    const askedMs = Number(askedText);
    if (kind === "renew" && hold && askerId === this.#id && askedMs <= nowMs) {
      hold.untilMs = Math.max(hold.untilMs, askedMs + leaseMs);
      hold.witnessedMs = nowMs;
      hold.isEnforced = true;
      this.tick();
      this.#host.save(this.#holds ?? []);
    }
  }

  #apply({ holds, released, witnessed, revoked }: LeaseOrder, reportedMs: number): void {
    const nowMs = this.#host.nowMs();
    const before = this.#holds ?? [];
    const renewed = holds.map((hold): GuardedHold => {
      const known = before.find(({ id }) => id === hold.id);
      // An earlier key's renewals do not count, because the present witness knows nothing of them.
      const fresh = { ...expired(hold, nowMs), isEnforced: false, frozen: known?.frozen ?? [] };
      const base = known?.key === hold.key ? known : fresh;
      return { ...base, ...hold, isLost: false, untilMs: Math.max(base.untilMs, reportedMs + leaseMs) };
    });
    const others = before.filter(({ id }) => !holds.some((hold) => hold.id === id));
    for (const hold of others) if (released.includes(hold.id)) this.#setFrozen(hold, false);
    // A hold that the order neither renews nor releases is lost: another node may have the data, so its tasks freeze.
    const lost = others.filter(({ id }) => !released.includes(id));
    this.#holds = [...renewed, ...lost.map((hold) => ({ ...hold, isLost: true, isEnforced: true, untilMs: 0 }))];
    const entries = [...witnessed, ...revoked].map((key) => {
      const { renewedMs = nowMs, heardMs = nowMs } = this.#witnessed.get(key) ?? {};
      return [key, { renewedMs, heardMs, isRevoked: revoked.includes(key) }] as const;
    });
    this.#witnessed = new Map(entries);
  }

  /** Freezes again at each tick, because a container may have started since the last one. */
  #setFrozen(hold: GuardedHold, isFrozen: boolean): void {
    const added = isFrozen && hold.containerIds.length > 0 ? this.#host.freeze(hold.containerIds) : [];
    const mustThaw = !isFrozen && hold.frozen.length > 0;
    if (mustThaw) this.#host.thaw(hold.frozen);
    if (!mustThaw && added.length === 0) return;
    hold.frozen = mustThaw ? [] : [...new Set([...hold.frozen, ...added])];
    this.#host.save(this.#holds ?? []);
  }
}

function expired(hold: Hold, nowMs: number): GuardedHold {
  return { ...hold, isEnforced: true, untilMs: 0, witnessedMs: nowMs, isLost: false, containerIds: [], frozen: [] };
}

function stateOf(
  { id, key, volumes, witness, isEnforced, untilMs, witnessedMs }: GuardedHold,
  nowMs: number,
): HoldState {
  const isValid = !isEnforced || nowMs < untilMs;
  return { id, key, volumes, witness, isEnforced, isValid, unwitnessedMs: Math.floor(nowMs - witnessedMs) };
}
