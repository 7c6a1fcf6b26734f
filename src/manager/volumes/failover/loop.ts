// Talks to the nodes that have leases, and carries out the steps of decide.ts, one at a time for each pool.

import { type Environment, messageOf, newId, SwarmError } from "../../../base/index.ts";
import { NodeState } from "../../../gen/skep/v1/objects.ts";
import { type Lease, LeaseState, type Standby } from "../../../gen/skep/v1/standby.ts";
import { deepEqual } from "../../../model/index.ts";
import {
  isLeadershipLost,
  LeaderLoop,
  leaseCovers,
  type RowChange,
  type View,
  type WriterModules,
} from "../../../store/index.ts";
import type { Promoter } from "../promotion/index.ts";
import { listStandbys, placementBlocker, type StandbyLoop } from "../standby/index.ts";
import type { Archives, TransferJobs } from "../transfer/index.ts";
import { type Contact, type Facts, leaseFault, nextStep, type Step } from "./decide.ts";
import { Exchange, type ExchangeModules } from "./exchange.ts";
import { wishFor } from "./wanted.ts";

const lookMs = 500;
/** A deploy changes its services one by one, and only its outcome counts. */
const settleMs = 3_000;
/** After a last cycle or a promotion has failed. */
const retryMs = 5_000;
const noContact: Contact = { report: undefined, silentMs: 0 };

interface Modules extends WriterModules, Omit<ExchangeModules, "store">, Pick<Environment, "random" | "log"> {
  readonly time: { readonly nowMs: number };
  readonly jobs: TransferJobs;
  readonly archives: Pick<Archives, "locks" | "recorded">;
  readonly promoter: Pick<Promoter, "failOver">;
  readonly standbys: Pick<StandbyLoop, "cycleNow" | "currentAtMs">;
}

/**
 * Runs automatic failover. A pool's home may write only while its *lease* is renewed, so that its standby, which is the
 * lease's *witness*, can safely take over once the lease has expired.
 */
export class FailoverLoop extends LeaderLoop<Modules> {
  readonly tables = ["service", "volume", "node", "standby"] as const;
  /** By the id of the node. */
  readonly #exchanges = new Map<string, Exchange>();
  readonly #exchangeJobs = this.newJobs<Exchange>(Number.POSITIVE_INFINITY);
  readonly #stepJobs = this.newJobs(Number.POSITIVE_INFINITY);
  /** The monotonic time of each row's next attempt, after a failure. */
  readonly #retries = new Map<string, number>();
  #exchangeCount = 0;

  override onChanges(changes: readonly RowChange[]): void {
    const hasLeases = changes.some(({ table, row }) => table === "node" && row?.description?.hasLeases);
    if (hasLeases || this.modules.store.table("standby").size > 0 || this.#exchanges.size > 0)
      this.wakeWithin(settleMs);
  }

  async work(): Promise<number | void> {
    const { store, clock } = this.modules;
    this.#reconcileExchanges();
    for (const [id, atMs] of this.#retries) if (atMs <= clock.monotonic()) this.#retries.delete(id);
    for (const row of store.table("standby").all()) {
      // The wish says whether the labels ask for a failover and the swarm allows one, or else what is in the way.
      const wish = wishFor(store, row);
      const facts = this.#factsOf(row, wish.isWanted);
      const step = nextStep(row, facts);
      const fault = wish.isWanted ? (leaseFault(row, facts) ?? row.failoverFault) : wish.fault;
      const mustWait = this.#retries.has(row.id) && (step === "lastCycle" || step === "promote");
      if (step && !mustWait) this.#stepJobs.start(row.id, (signal) => this.#take(step, row, signal));
      else if (fault !== row.failoverFault)
        this.#stepJobs.start(row.id, () => this.#update(row, { failoverFault: fault }));
    }
    if (this.#exchanges.size > 0) return lookMs;
  }

  /**
   * Keeps one *exchange*, a loop of lease messages, with each node that is part of a lease. A node that only says it
   * has leases gets one too, because it may have missed their end.
   */
  #reconcileExchanges(): void {
    const { store } = this.modules;
    const leased = [...store.table("standby").all()].flatMap(({ lease }) => (lease ? [lease.home, lease.witness] : []));
    const active = [...store.table("node").all()].filter(
      ({ description, status }) => description?.hasLeases && status?.state !== NodeState.DOWN,
    );
    const wanted = new Set([...leased, ...active.map(({ id }) => id)]);
    for (const [nodeId, exchange] of this.#exchanges) {
      if (wanted.has(nodeId)) continue;
      this.#exchangeJobs.cancel(new SwarmError("Aborted", "the node has no leases"), (each) => each === exchange);
      this.#exchanges.delete(nodeId);
    }
    for (const nodeId of wanted.difference(this.#exchanges)) {
      const exchange = new Exchange(nodeId, this.modules);
      const run = (signal: AbortSignal) => exchange.run(() => this.wakeWithin(1), signal);
      this.#exchanges.set(nodeId, exchange);
      this.#exchangeJobs.start(String(++this.#exchangeCount), run, exchange);
    }
  }

  #factsOf(row: Standby, isWanted: boolean): Facts {
    const { store, standbys, time } = this.modules;
    const home = this.#exchanges.get(row.home);
    const currentAtMs = standbys.currentAtMs(row.id);
    const node = store.table("node").get(row.nodeId);
    return {
      isWanted,
      home: home?.contact ?? noContact,
      witness: this.#exchanges.get(row.nodeId)?.contact ?? noContact,
      isHomeDown: (store.table("node").get(row.home)?.status?.state ?? NodeState.DOWN) === NodeState.DOWN,
      canTakeOver: () => node !== undefined && placementBlocker(store, row, node) === undefined,
      standbyAgeMs: currentAtMs && time.nowMs - currentAtMs,
      isSaved: home?.saved.has(row.lease?.key ?? "") ?? false,
    };
  }

  #take(step: NonNullable<Step>, row: Standby, signal: AbortSignal): Promise<void> {
    const { home, nodeId: witness, epoch, volumes, lease } = row;
    const enter = (state: LeaseState) => this.#update(row, { lease: lease && { ...lease, state } });
    switch (step) {
      case "drop":
        return this.#update(row, { lease: undefined });
      case "offer": {
        const key = newId(this.modules.random);
        return this.#update(row, { lease: { key, state: LeaseState.OFFERED, home, witness, epoch, volumes } });
      }
      case "confirm":
        return enter(LeaseState.HELD);
      case "suspend":
        return enter(LeaseState.OFFERED);
      case "revoke":
        return enter(LeaseState.REVOKED);
      case "lastCycle":
        return this.#attempt(row, this.#lastCycle(row, signal), signal);
      case "promote":
        return this.#attempt(row, this.#promote(row, signal), signal);
      default:
        return step satisfies never;
    }
  }

  /** Writes nothing if the row has changed since the decision. */
  #update(row: Standby, change: Partial<Pick<Standby, "lease" | "failoverFault">>): Promise<void> {
    return this.modules.writer.update((tx) => {
      if (deepEqual(tx.table("standby").get(row.id), row)) tx.put("standby", { ...row, ...change });
    });
  }

  /** Sends the last writes of a home that is shutting down to its standby. */
  async #lastCycle({ id, home, lease }: Standby, signal: AbortSignal): Promise<void> {
    await this.modules.standbys.cycleNow(id, signal);
    if (lease) this.#exchanges.get(home)?.saved.add(lease.key);
  }

  async #promote(row: Standby, signal: AbortSignal): Promise<void> {
    const { jobs, archives, promoter } = this.modules;
    const { id, home: from, nodeId: to, volumes: members } = row;
    const snapshot = (await listStandbys(jobs, to, signal)).states.find((state) => state.id === id)?.snapshots.at(-1);
    if (snapshot === undefined) throw new SwarmError("FailedPrecondition", "the standby has no snapshot");
    const confirm = (view: View): void => {
      const now = view.table("standby").get(id);
      if (!now || !isSameRevoked(now, row.lease)) throw new SwarmError("Aborted", "the lease has changed");
    };
    const promotion = { standbyId: id, from, to, snapshot, members };
    await archives.locks.during(members, () =>
      archives.recorded("restore", members, to, promoter.failOver(promotion, confirm, signal)),
    );
  }

  async #attempt({ id, volumes }: Standby, work: Promise<void>, signal: AbortSignal): Promise<void> {
    const { clock, log } = this.modules;
    await work.catch((error: unknown) => {
      if (!(error instanceof SwarmError) || isLeadershipLost(error) || signal.aborted) throw error;
      this.#retries.set(id, clock.monotonic() + retryMs);
      // @log The leader tries again. If the home is lost, `skep system status` says how to restore its data.
      log.warn("switching to a standby failed", { volumes: volumes.join(", "), error: messageOf(error) });
    });
  }
}

function isSameRevoked(row: Standby, decided: Lease | undefined): boolean {
  const { lease } = row;
  return lease?.state === LeaseState.REVOKED && lease.key === decided?.key && leaseCovers(lease, row);
}
