// The steps that copy Btrfs snapshots of a *pool* of volumes from its *home*, the node on which they are in use, to a
// *standby* node. Both nodes run them on the leader's orders.
//
// The index of a pool has the highest epoch that the node has seen, and its role in that epoch. A step of an earlier
// epoch, or of the other role in the same epoch, is rejected. So a former home never overwrites its successor's copy.

import { SwarmError } from "../../../base/index.ts";
import {
  type StandbyMember,
  type StandbyOrder,
  type StandbySnapshot,
  type StandbyState,
  TransferStep,
} from "../../../gen/skep/v1/transfer.ts";
import { deepEqual, isBindDirectory, isPoolName, poolFamily } from "../../../model/index.ts";
import { resolveLinks } from "../copies.ts";
import type { PoolMoverModules } from "../pools/mover.ts";
import type { PoolMember } from "../pools/pools.ts";
import type { Step, StepResult } from "../transfer/files.ts";
import { storedStateOf } from "../transfer/sync-state.ts";
import { LossWatch } from "./loss-watch.ts";
import { type NeedsModules, StandbyNeeds } from "./needs.ts";
import { heldMs, retained } from "./retention.ts";
import { type PoolSnapshots, type SnapshotIndex, type StandbyPools, snapshotName } from "./snapshots.ts";

/** An idle standby writes the time of its copy this often. After a restart, the copy may seem that much older. */
const timeStoredMs = 60_000;

export class StandbySteps {
  readonly #modules: PoolMoverModules;
  readonly #pools: StandbyPools;
  readonly #watch: LossWatch;
  readonly #needs: StandbyNeeds;
  /** The newest snapshot of each pool, with a later time than the index has. */
  readonly #confirmed = new WeakMap<PoolSnapshots, StandbySnapshot>();

  constructor(modules: PoolMoverModules & NeedsModules) {
    this.#modules = modules;
    this.#pools = modules.pools.standbys;
    this.#watch = new LossWatch(modules);
    this.#needs = new StandbyNeeds(this.#pools, modules);
  }

  /** Undefined: the step concerns no standby. */
  async run(step: Step): Promise<StepResult | undefined> {
    const { standby: order, step: kind } = step.order;
    if (order === undefined) return undefined;
    const { id } = order;
    if (!/^[a-zA-Z0-9]*$/.test(id) || !isPoolName(order.pool || "any"))
      throw new SwarmError("InvalidArgument", "the request has an invalid name of a standby or a pool");
    if (kind === TransferStep.STANDBY_SNAPSHOT) await this.#snapshot(order, step);
    else if (kind === TransferStep.STANDBY_SEND) await this.#send(order, step);
    else if (kind === TransferStep.STANDBY_RECEIVE) await this.#receive(order, step);
    else if (kind === TransferStep.STANDBY_CONFIRM) await this.#confirm(order, step);
    else if (kind === TransferStep.STANDBY_DROP) await this.#drop(order, step);
    else if (kind === TransferStep.STANDBY_PROVIDE) await this.#needs.provide(this.#require(order), order, step.signal);
    else if (kind !== TransferStep.STANDBY_LIST) return undefined;
    const states = this.#pools.all.flatMap((pool) => (id === "" || pool.index?.id === id ? this.#stateOf(pool) : []));
    return { standby: { states, roomBytes: kind === TransferStep.STANDBY_LIST ? await this.#pools.roomBytes() : 0 } };
  }

  async #snapshot(order: StandbyOrder, { signal }: Step): Promise<void> {
    const pool = this.#pools.of(order.pool);
    if (pool === undefined) throw new SwarmError("NotFound", `it has no pool ${order.pool}`);
    const { sequence: least, timeMs } = snapshotOf(order);
    const wasStandby = pool.index?.needs !== undefined;
    await pool.exclusively(async () => {
      if (pool.index?.isReceiving && pool.index.id === order.id)
        throw new SwarmError("FailedPrecondition", `its pool ${pool.pool} is a standby, and was not promoted`);
      const index = admit(pool.index?.id === order.id ? pool.index : inherited(pool.index, timeMs), order, false);
      const members = this.#modules.pools.members.filter((each) => each.pool === pool.pool && !each.isAside);
      const newest = index.snapshots.at(-1);
      const idsOf = (list: readonly { readonly id: string }[]) => list.map(({ id }) => id).sort();
      // The newest snapshot is reused if nothing has changed, this node took it in this epoch, and the standby can
      // accept it. `least` is the standby's next sequence number, so one less will do if the standby has that very
      // snapshot.
      const isOwn =
        newest?.epoch === order.epoch &&
        !newest.isReceived &&
        newest.sequence >= least - Number(newest.uuid === order.base);
      if (isOwn && deepEqual(idsOf(newest.members), idsOf(members)) && (await pool.isCurrent(newest))) return;
      const name = { epoch: order.epoch, sequence: Math.max(least, (newest?.sequence ?? 0) + 1) };
      const described = await Promise.all(members.map((member) => this.#describe(member)));
      const uuid = await pool.take(snapshotName(name));
      const all = [...index.snapshots, { ...name, uuid, timeMs, members: described, isReceived: false }];
      await pool.store({ ...index, snapshots: retained(all, [order.base], timeMs), needs: undefined });
    }, signal);
    if (wasStandby) void this.#needs.protect(new AbortController().signal).catch(() => undefined);
  }

  async #describe({ id, mark = "", labels = {} }: PoolMember): Promise<StandbyMember> {
    if (!isBindDirectory(id)) return { id, mark, labels };
    const mountpoint = (await resolveLinks(id, this.#modules.files))?.realPath ?? id;
    const directory = { name: id, driver: "local", options: {}, labels, mountpoint, createdAt: "", containers: [] };
    return { id, mark, labels: (await storedStateOf(directory, this.#modules)).labels };
  }

  #send(order: StandbyOrder, step: Step): Promise<void> {
    const pool = this.#require(order);
    return pool.exclusively(async (signal) => {
      const { snapshots } = admit(pool.index, order, false);
      const [snapshot, base] = [snapshotOf(order).uuid, order.base].map((id) =>
        snapshots.find(({ uuid }) => uuid === id),
      );
      if (!snapshot || (order.base && !base)) throw new SwarmError("NotFound", "its snapshot is gone");
      await pool.send(snapshot, base, { ...step, signal });
    }, step.signal);
  }

  async #receive(order: StandbyOrder, step: Step): Promise<void> {
    const snapshot = { ...snapshotOf(order), isReceived: true, heldUntilMs: undefined };
    const name = `${poolFamily(order.pool)}@${order.id}`;
    const pool = this.#pools.find(order.id) ?? (await this.#pools.create(name, admit(undefined, order, true)));
    await pool.exclusively(async (signal) => {
      const index = admit(pool.index, order, true);
      if (snapshot.epoch !== order.epoch || index.snapshots.some(({ sequence }) => sequence >= snapshot.sequence))
        throw new SwarmError("FailedPrecondition", `it rejected the outdated snapshot ${snapshotName(snapshot)}`);
      if (index.epoch !== pool.index?.epoch) await pool.store(index);
      await pool.receive(snapshot, { ...step, signal });
      signal.throwIfAborted();
      await pool.store(this.#watch.pruned(pool, { ...index, snapshots: [...this.#snapshotsOf(pool), snapshot] }));
    }, step.signal);
    this.#watch.look(pool);
  }

  /**
   * Notes that the standby's newest snapshot still equals the home's data, so that it gets a later time without a copy.
   */
  async #confirm(order: StandbyOrder, { signal }: Step): Promise<void> {
    const pool = this.#require(order);
    const { uuid, timeMs, members } = snapshotOf(order);
    await pool.exclusively(async () => {
      const index = admit(pool.index, order, true);
      const stored = index.snapshots.at(-1);
      const confirmed = stored && { ...stored, timeMs, members };
      if (confirmed?.uuid !== uuid || !(await pool.isIntact(confirmed)))
        throw new SwarmError("NotFound", "its newest snapshot is gone");
      // The index on disk is rewritten only for a much later time or for other volumes. Otherwise memory is enough.
      const isNews = Math.abs(timeMs - (stored?.timeMs ?? 0)) >= timeStoredMs || !deepEqual(members, stored?.members);
      if (isNews)
        await pool.store(this.#watch.pruned(pool, { ...index, snapshots: index.snapshots.with(-1, confirmed) }));
      this.#confirmed.set(pool, confirmed);
    }, signal);
    this.#watch.look(pool);
  }

  async #drop(order: StandbyOrder, { signal }: Step): Promise<void> {
    const pool = this.#pools.find(order.id);
    requireEpoch(pool?.index, order);
    const nowMs = order.snapshot?.timeMs ?? 0;
    // `sparesHeld`: the pool stays if one of its snapshots must be retained until a later time.
    if (order.sparesHeld && pool?.index?.snapshots.some(({ heldUntilMs = 0 }) => heldUntilMs > nowMs)) return;
    if (pool) await drop(pool, signal);
    await this.#needs.protect(signal);
  }

  #snapshotsOf(pool: PoolSnapshots): SnapshotIndex["snapshots"] {
    const { uuid, timeMs = 0 } = this.#confirmed.get(pool) ?? {};
    return (pool.index?.snapshots ?? []).map((each) => (each.uuid === uuid ? { ...each, timeMs } : each));
  }

  #stateOf(pool: PoolSnapshots): StandbyState {
    const { id = "", epoch = 0, isReceiving = false } = pool.index ?? {};
    const snapshots = this.#snapshotsOf(pool);
    return { id, pool: pool.pool, epoch, isReceiving, snapshots, usedBytes: pool.usedBytes };
  }

  #require({ id }: StandbyOrder): PoolSnapshots {
    const pool = this.#pools.find(id);
    if (pool === undefined) throw new SwarmError("NotFound", "its snapshots are gone");
    return pool;
  }
}

/** Deletes all snapshots of each pool that has one of these volumes or directories in a snapshot. */
export async function dropCopiesOf(pools: StandbyPools, ids: readonly string[], signal: AbortSignal): Promise<void> {
  for (const pool of pools.all)
    if (pool.index?.snapshots.some(({ members }) => members.some(({ id }) => ids.includes(id))))
      await drop(pool, signal);
}

function drop(pool: PoolSnapshots, signal: AbortSignal): Promise<void> {
  pool.interrupt(new SwarmError("Aborted", "the standby is being deleted"));
  return pool.exclusively(() => pool.store(undefined), signal);
}

/** Returns the index with the order's epoch and this role. */
function admit(index: SnapshotIndex | undefined, order: StandbyOrder, isReceiving: boolean): SnapshotIndex {
  requireEpoch(index, order);
  if (index?.epoch === order.epoch && index.isReceiving !== isReceiving)
    throw new SwarmError("FailedPrecondition", `it is the ${isReceiving ? "home" : "standby"} in epoch ${order.epoch}`);
  return { snapshots: [], ...index, id: order.id, epoch: order.epoch, isReceiving };
}

/** A restore may give a pool a new row while it is a standby. Its last received snapshot then stays for a while. */
function inherited(index: SnapshotIndex | undefined, nowMs: number): SnapshotIndex | undefined {
  const last = index?.isReceiving ? index.snapshots.slice(-1) : [];
  return index && { ...index, epoch: 0, snapshots: last.map((each) => ({ ...each, heldUntilMs: nowMs + heldMs })) };
}

function requireEpoch(index: SnapshotIndex | undefined, { epoch }: StandbyOrder): void {
  if (index && epoch < index.epoch)
    throw new SwarmError("FailedPrecondition", `it rejected epoch ${epoch}, because it has seen epoch ${index.epoch}`);
}

function snapshotOf({ snapshot }: StandbyOrder): StandbySnapshot {
  if (snapshot === undefined) throw new SwarmError("InvalidArgument", "the request specifies no snapshot");
  return snapshot;
}
