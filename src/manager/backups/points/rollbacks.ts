// Carries out the steps of a rollback that restore volumes. All of its state is in the stack's lock.
//
// 1. Each volume gets a staging copy of its *point*, the data saved with the release. The stack still runs, and a
//    failure so far has changed nothing.
// 2. The stack is stopped, and the copies take the volumes' names.
// 3. The transaction that records a volume's restore makes its set-aside copy a point of the rollback, and ends its step.
//
// The lock's token names the transfer. A node remembers what a transfer has installed, so a new leader that repeats the
// work finds the first set-aside copy, and makes no second one.

import { isKind, messageOf, SwarmError, sleep, truncate, wallTime } from "../../../base/index.ts";
import { NodeState } from "../../../gen/skep/v1/objects.ts";
import { RestorePoint } from "../../../gen/skep/v1/points.ts";
import { type StackLock } from "../../../gen/skep/v1/releases.ts";
import { dataName, isOnNode, nodeName, stopTimeoutMs } from "../../../model/index.ts";
import {
  allPoints,
  isDataStep,
  isInPool,
  isLeadershipLost,
  isOpenPoint,
  LeaderLoop,
  type LoopModules,
  type Transaction,
  taskSpecOf,
} from "../../../store/index.ts";
import { Deployer, endLock, finishDataStep, Stack, stopForData } from "../../control/index.ts";
import type { Archives, Copier, RestoreOrder, RestoreSource } from "../../volumes/transfer/index.ts";
import type { Recovery } from "../recovery/index.ts";

const pollMs = 100;
const retryMs = 3_000;
/** The time for which a rollback retries the restore of its data, while a node or the target is unavailable. */
const retryMaxMs = 2 * 60_000;
const jobsMax = 16;
const errorLengthMax = 400;

interface Modules extends LoopModules {
  readonly archives: Pick<Archives, "locks" | "restoreTogether">;
  readonly recovery: Pick<Recovery, "orderOfSnapshot" | "points">;
  readonly copier: Pick<Copier, "copy" | "discard">;
  /** Aborted when the leadership ends. */
  readonly signal: AbortSignal;
}

export class DataRollbacks extends LeaderLoop<Modules> {
  readonly tables = ["stackLock"] as const;
  readonly #jobs = this.newJobs<StackLock>(jobsMax);
  /** These rollbacks have stopped their stacks. `stack cancel` must not leave them with half of their volumes. */
  readonly #swapping = new WeakSet<StackLock>();

  async work(): Promise<void> {
    const locks = this.modules.store.table("stackLock");
    const cancelled = new SwarmError("Aborted", "the rollback was cancelled");
    this.#jobs.cancel(cancelled, (lock) => locks.get(lock.id)?.token !== lock.token && !this.#swapping.has(lock));
    for (const lock of locks.all())
      if (lock.rollback?.steps.some(isDataStep)) this.#jobs.start(lock.id, (signal) => this.#run(lock, signal), lock);
  }

  async #run(lock: StackLock, signal: AbortSignal): Promise<void> {
    const { store, clock, copier, signal: leadership } = this.modules;
    try {
      for (let failedAtMs: number | undefined; ; await sleep(clock, retryMs, signal)) {
        try {
          return await this.#restore(lock, signal);
        } catch (error) {
          if (signal.aborted || isLeadershipLost(error)) throw error;
          failedAtMs ??= clock.monotonic();
          const mayPass = isKind(error, "Unavailable") || isKind(error, "Aborted");
          if (!mayPass || clock.monotonic() - failedAtMs >= retryMaxMs) return await this.#fail(lock, error);
        }
      }
    } finally {
      for (const { name: volume } of lock.rollback?.steps.filter(isDataStep) ?? []) {
        const home = store.table("volume").get(volume)?.home ?? "";
        await copier.discard({ volume, moveId: lock.token, from: home, to: home }, leadership);
      }
    }
  }

  async #restore(lock: StackLock, signal: AbortSignal): Promise<void> {
    const { store, clock, archives } = this.modules;
    const held = store.table("stackLock").get(lock.id);
    const steps = (held?.token === lock.token && held.rollback?.steps.filter(isDataStep)) || [];
    if (steps.length === 0) return;
    const own = () => allPoints(store).filter(({ volume }) => steps.some(({ name }) => name === volume));
    // Waits while a point of these volumes is being taken or uploaded, or a backup or restore has locked one of them.
    while (own().some(isOpenPoint) || steps.some(({ name }) => archives.locks.has(name)))
      await sleep(clock, pollMs, signal);
    const orders: RestoreOrder[] = [];
    for (const { id, name } of steps) {
      const point = own().find(({ owner, volume }) => owner === id && volume === name);
      if (point === undefined || point.error !== undefined)
        throw new SwarmError("NotFound", `${dataName(name)} was not saved: ${point?.error ?? "its release is gone"}`);
      const order = await this.#orderOf(point, lock.token, signal);
      const onRecord = (tx: Transaction, aside: string): void => {
        const replaced = { volume: name, nodeId: order.nodeId, at: wallTime(clock.now()), aside };
        finishDataStep(tx, lock, RestorePoint.fromPartial(replaced));
      };
      orders.push({ ...order, moveId: lock.token, onRecord });
    }
    await archives.restoreTogether(orders, () => this.#stop(lock).then(() => this.#untilStopped(lock, signal)), signal);
  }

  /** Says how a point gets into a staging copy. Each source of points has its case here. */
  async #orderOf(point: RestorePoint, moveId: string, signal: AbortSignal): Promise<Omit<RestoreOrder, "moveId">> {
    const { store, recovery, copier } = this.modules;
    const { volume, snapshot, aside, nodeId: from } = point;
    const to = store.table("volume").get(volume)?.home || from;
    const home = store.table("node").get(to);
    // Only a user can tell that its host is off, so that the data may go elsewhere.
    if (home?.status?.state === NodeState.DOWN) throw new SwarmError("Unavailable", `node ${nodeName(home)} is down`);
    // The point is a snapshot in the node's Btrfs pool, and can be restored only there.
    if (snapshot !== undefined && point.isInPool) {
      const kept = from === to ? await recovery.points.list(volume, { needsAnswer: true }) : [];
      if (kept.some(({ id }) => id === snapshot))
        return { volume, nodeId: to, source: recovery.points.sourceOf(volume, snapshot) };
      throw new SwarmError("NotFound", `the pool of ${dataName(volume)} no longer has the restore point`);
    }
    // The point is the data that an earlier rollback has set aside, and it is still in the same pool.
    if (aside && from === to && isInPool(store.table("volume").get(volume)))
      return { volume, nodeId: to, source: recovery.points.sourceOf(aside, "") };
    // The point is in the backup target.
    if (snapshot !== undefined) return recovery.orderOfSnapshot(volume, snapshot, signal);
    // Any other set-aside data is copied from its node. Without any, the volume had no files, and is emptied.
    const fill: RestoreSource["fill"] = async () => {
      const order = { volume, moveId, from, to, isSnapshot: true, isFinal: true };
      if (aside) await copier.copy({ ...order, directory: aside }, () => {}, signal);
      return { labels: {}, warnings: [] };
    };
    return { volume, nodeId: to, source: { totalBytes: 0, fill } };
  }

  /** The last moment at which a revoked credential or `stack cancel` keeps the data as it is. */
  #stop(running: StackLock): Promise<void> {
    const { id, token } = running;
    const { writer, clock } = this.modules;
    return writer.update((tx) => {
      const lock = tx.table("stackLock").get(id);
      if (lock?.token !== token) throw new SwarmError("FailedPrecondition", "the rollback was cancelled");
      const { rights, credentialId, steps = [] } = lock.rollback ?? {};
      const credential = tx.table("credential").get(credentialId ?? "");
      if (credentialId && !credential)
        throw new SwarmError("Unauthenticated", "the credential that requested the rollback was revoked");
      for (const { name } of steps.filter(isDataStep))
        if (rights) new Deployer(tx, credential?.rights ?? rights).requireVolume(name);
      tx.author = lock.origin?.author;
      stopForData(tx, lock, clock.now());
      this.#swapping.add(running);
    });
  }

  /** A task that mounts no volume can still write to a database, until the end of its grace period. */
  async #untilStopped({ id }: StackLock, signal: AbortSignal): Promise<void> {
    const { store, clock } = this.modules;
    for (const startMs = clock.monotonic(); ; await sleep(clock, pollMs, signal)) {
      const left = [...new Stack(store, id).services.values()]
        .flatMap((service) => [...store.table("task").by("service", service.id)])
        .filter((task) => isOnNode(task) && store.table("node").get(task.nodeId)?.status?.state !== NodeState.DOWN);
      if (left.length === 0) return;
      const late = left.find((task) => clock.monotonic() - startMs > stopTimeoutMs(taskSpecOf(store, task)));
      if (late) throw new SwarmError("DeadlineExceeded", `task ${late.id} did not stop`);
    }
  }

  #fail({ id, token }: StackLock, error: unknown): Promise<void> {
    return this.modules.writer.update((tx) => {
      const lock = tx.table("stackLock").get(id);
      if (lock?.token !== token) return;
      const state = lock.rollback?.steps.some(({ action, starts }) => starts || action === "start")
        ? `The stack stays stopped, because a part of its data may have been replaced. Run the rollback again, and then 'skep stack start ${id}'`
        : "Nothing was changed";
      endLock(tx, lock, "failed", `the data was not restored: ${truncate(messageOf(error), errorLengthMax)}. ${state}`);
    });
  }
}
