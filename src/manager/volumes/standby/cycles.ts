// Keeps copying a pool of volumes from its node, the *home*, to a *standby* node, and tells when that falls behind.

import { asError, type Clock, isKind, messageOf, orAborted, SwarmError, Wake } from "../../../base/index.ts";
import type { Standby } from "../../../gen/skep/v1/standby.ts";
import { type StandbySnapshot, type StandbyState, TransferStep } from "../../../gen/skep/v1/transfer.ts";
import type { View } from "../../../store/index.ts";
import { relay, type StandbyStep, type TransferJobs } from "../transfer/index.ts";
import { commonBase, neededEpoch, nextStep } from "./next-step.ts";
import { standbyOrder, standbyStep, stateIn } from "./orders.ts";

/** @limit Volumes: time between two cycles of a standby */
const periodMs = 10_000;
/** Three cycles were missed, and the fourth has had a moment to end. */
const lateMs = 4.5 * periodMs;
/** A copy that keeps failing may be a full one each time. */
const retryMsMax = 60_000;
/** After this many incremental streams have failed in the sending or receiving program, the home sends everything. */
const refusalsMax = 3;

export interface CycleModules {
  readonly store: View;
  readonly clock: Clock;
  readonly time: { readonly nowMs: number };
  readonly jobs: Pick<TransferJobs, "run">;
}

/** What the nodes have last reported. */
interface States {
  readonly home: StandbyState | undefined;
  readonly standby: StandbyState | undefined;
}

/**
 * In a *cycle*, the home takes a snapshot of its pool, and sends the standby what has changed. The *epoch* is a number
 * that grows with each change of the home.
 */
export class Cycles {
  /** The row when the cycles began. They end when its nodes or its epoch change. */
  readonly row: Standby;
  /** The swarm's time at which the standby last equalled the home. Undefined: it has no snapshot, or has not said. */
  currentAtMs: number | undefined;
  /** The volumes that the last successful cycle copied. Undefined: none has succeeded. */
  copied: readonly string[] | undefined;
  /** The epoch that both nodes would accept. It exceeds the row's after a restore of the swarm or half a promotion. */
  neededEpoch = 0;
  /** The last stream has failed for lack of space on the standby. */
  isFull = false;
  readonly #modules: CycleModules;
  readonly #onChange: () => void;
  readonly #wake = new Wake();
  /** Those who wait for the next cycle that starts. */
  #waiters: PromiseWithResolvers<StandbySnapshot>[] = [];
  #states: States | undefined;
  /** The monotonic time from which missed cycles count. */
  #sinceMs: number;
  #failure: Error | undefined;
  #refusals = 0;
  #ending: Error | undefined;

  /** `onChange`: a cycle has copied other members than the one before it, or has ended a run of failures. */
  constructor(row: Standby, modules: CycleModules, onChange: () => void) {
    this.row = row;
    this.#modules = modules;
    this.#onChange = onChange;
    this.#sinceMs = modules.clock.monotonic();
  }

  /** The last cycle has succeeded. */
  get isCurrent(): boolean {
    return this.copied !== undefined && this.#failure === undefined;
  }

  /** The first cycle to a new standby is under way. It takes as long as the data needs. */
  get isFirstCopy(): boolean {
    return !this.row.isComplete && !this.copied && !this.#failure;
  }

  /** Why the standby is behind. Empty: it is not. Undefined: it is too early to tell. */
  get fault(): string | undefined {
    // During the first copy, or before it is late, the result is "" once a cycle has succeeded, and undefined before.
    if (this.isFirstCopy || this.#modules.clock.monotonic() - this.#sinceMs < lateMs) return this.copied && "";
    return this.#failure ? messageOf(this.#failure) : "the changes are copied more slowly than they are written";
  }

  /** Resolves with the standby's snapshot after a cycle that starts from now on. */
  next(signal: AbortSignal): Promise<StandbySnapshot> {
    if (this.#ending) return Promise.reject(this.#ending);
    const waiter = Promise.withResolvers<StandbySnapshot>();
    waiter.promise.catch(() => undefined);
    this.#waiters.push(waiter);
    this.#wake.notify();
    return orAborted(waiter.promise, signal);
  }

  /** `phase`, from 0 to 1, spreads the cycles of many pools over the period. */
  async run(phase: number, signal: AbortSignal): Promise<void> {
    const { clock } = this.#modules;
    try {
      for (let failures = 0, waitMs = phase * periodMs; ; waitMs = periodMs) {
        const startMs = clock.monotonic();
        failures = (await this.#attempt(signal)) ? 0 : failures + 1;
        // The wait grows from the fourth failure in a row. A caller of `next` cuts it short.
        const dueMs = startMs + Math.min(retryMsMax, waitMs * Math.max(1, failures - 2));
        while (this.#waiters.length === 0 && clock.monotonic() < dueMs)
          await this.#wake.waitAtMost(clock, dueMs - clock.monotonic(), signal);
      }
    } finally {
      this.#ending = new SwarmError("Aborted", "the standby or the leader has changed");
      for (const waiter of this.#waiters) waiter.reject(this.#ending);
    }
  }

  async #attempt(signal: AbortSignal): Promise<boolean> {
    const { store, clock } = this.#modules;
    signal.throwIfAborted();
    const waiters = this.#waiters.splice(0);
    const { copied, fault } = this;
    const startMs = clock.monotonic();
    try {
      const { volumes } = store.table("standby").get(this.row.id) ?? this.row;
      const snapshot = await this.#cycle({ ...this.row, volumes }, signal);
      // The changes of a long first copy are not a sign of a slow standby.
      this.#sinceMs = copied ? startMs : clock.monotonic();
      this.currentAtMs = snapshot.timeMs;
      this.copied = volumes;
      this.#failure = undefined;
      this.#refusals = 0;
      this.isFull = false;
      this.neededEpoch = 0;
      for (const waiter of waiters) waiter.resolve(snapshot);
      if (fault !== "" || copied?.join() !== volumes.join()) this.#onChange();
      return true;
    } catch (error) {
      this.#failure = asError(error);
      this.#states = undefined;
      for (const waiter of waiters) waiter.reject(error);
      return false;
    }
  }

  async #cycle(row: Standby, signal: AbortSignal): Promise<StandbySnapshot> {
    const { jobs, time } = this.#modules;
    const { id, epoch, pool } = row;
    const ask = (nodeId: string, step: StandbyStep, fields = {}) =>
      standbyStep(jobs, nodeId, step, { id, epoch, pool, ...fields }, signal);
    const known = this.#states ?? (await this.#list(ask));
    const { standby } = known;
    const timeMs = Math.floor(time.nowMs);
    const home = await ask(row.home, TransferStep.STANDBY_SNAPSHOT, {
      snapshot: { sequence: (standby?.snapshots.at(-1)?.sequence ?? 0) + 1, timeMs },
      base: commonBase(known.home, standby),
    });
    const step = nextStep(row, { home, standby, timeMs, sendsAll: this.#refusals >= refusalsMax });
    if (step.kind === "refuse") throw new SwarmError("FailedPrecondition", step.reason);
    const { snapshot } = step;
    // `confirm`: nothing has changed, so the standby has this snapshot already, and no data is sent.
    const after =
      step.kind === "confirm"
        ? await ask(row.nodeId, TransferStep.STANDBY_CONFIRM, { snapshot })
        : await this.#send(snapshot, step.base, signal);
    if (after?.snapshots.at(-1)?.uuid !== snapshot.uuid)
      throw new SwarmError("Aborted", "the standby does not list the snapshot that it has received");
    this.#states = { home, standby: after };
    return snapshot;
  }

  /** The standby comes first, so that its age is known also when the home is lost. */
  async #list(ask: (nodeId: string, step: StandbyStep) => Promise<StandbyState | undefined>): Promise<States> {
    const standby = await ask(this.row.nodeId, TransferStep.STANDBY_LIST);
    const newest = standby?.snapshots.findLast(({ epoch, isReceived }) => isReceived && epoch === this.row.epoch);
    this.currentAtMs = newest && Math.min(newest.timeMs, this.currentAtMs ?? this.#modules.time.nowMs);
    const home = await ask(this.row.home, TransferStep.STANDBY_LIST);
    this.neededEpoch = neededEpoch(home, standby);
    return { home, standby };
  }

  async #send(snapshot: StandbySnapshot, base: string, signal: AbortSignal): Promise<StandbyState | undefined> {
    const { id, epoch, pool, home, nodeId } = this.row;
    const fields = { id, epoch, pool, snapshot, base };
    const from = { nodeId: home, order: standbyOrder(TransferStep.STANDBY_SEND, fields) };
    const to = { nodeId, order: standbyOrder(TransferStep.STANDBY_RECEIVE, fields) };
    try {
      return stateIn((await relay(this.#modules, [from, to], signal)).received.standby, id);
    } catch (error) {
      this.isFull = isKind(error, "ResourceExhausted");
      if (isKind(error, "Unknown")) this.#refusals += 1;
      throw error;
    }
  }
}
