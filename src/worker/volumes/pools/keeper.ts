// Takes the restore points of this node's pools, and moves set-aside copies out of them. It needs no leader.

import { childController, messageOf, newId, type Random, SwarmError, sleep } from "../../../base/index.ts";
import type { EngineVolume } from "../../../engine/index.ts";
import type { PoolPoint } from "../../../gen/skep/v1/copies.ts";
import { Quiesce } from "../../../gen/skep/v1/transfer.ts";
import type { EngineModules } from "../../engine-modules.ts";
import type { PauseHold, QuiesceOutcome, Quiescer } from "../transfer/quiescer.ts";
import type { PoolMover } from "./mover.ts";
import type { PointCause } from "./points.ts";

/** @limit Backups: time between two restore points of a pool that changes */
const periodMs = 60_000;
/** For a pool whose tasks are starting, and for the first look at a new pool. */
const soonMs = 5_000;
const asideRetryMs = 60 * 60_000;

export interface PoolKeeperModules extends EngineModules {
  readonly random: Random;
  readonly mover: PoolMover;
  readonly quiescer: Quiescer;
}

export interface TakenPoint extends Partial<QuiesceOutcome> {
  readonly point: PoolPoint;
}

export class PoolKeeper {
  readonly #modules: PoolKeeperModules;
  /** When each set-aside copy may leave its pool, if not at once. */
  readonly #asideDueMs = new Map<string, number>();
  #leaving: { readonly id: string; readonly life: AbortController } | undefined;

  constructor(modules: PoolKeeperModules) {
    this.#modules = modules;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { mover, quiescer } = this.#modules;
    mover.pools.pauseWriters = (pool, until) => quiescer.run(this.#volumesOf(pool), Quiesce.PAUSE, () => until, signal);
    await Promise.all([this.#takePoints(signal), this.#moveAsidesOut(signal), this.#expireFormer(signal)]);
  }

  /** Pauses the writers of the whole pool for the snapshot, so that every row has the file that was written before it. */
  async takePoint(pool: string, cause: PointCause, signal: AbortSignal, hold?: PauseHold): Promise<TakenPoint> {
    const { mover, quiescer } = this.#modules;
    let outcome: QuiesceOutcome | undefined;
    const point = await mover.pools.takePoint(pool, cause, async (take) => {
      const { value: _, ...rest } = await quiescer.run(this.#volumesOf(pool), Quiesce.PAUSE, take, signal, hold);
      outcome = rest;
    });
    return { point, ...outcome };
  }

  /** Leaves a set-aside copy where it is for a while, because a transfer is reading it. */
  postpone(id: string): void {
    this.#asideDueMs.set(id, this.#modules.clock.monotonic() + asideRetryMs);
    if (this.#leaving?.id === id) this.#leaving.life.abort(new SwarmError("Aborted", "it is being read"));
  }

  async #takePoints(signal: AbortSignal): Promise<void> {
    const { mover, clock } = this.#modules;
    const dueMs = new Map<string, number>();
    for (;;) {
      const names = new Set(mover.pools.members.map(({ pool }) => pool));
      for (const name of dueMs.keys()) if (!names.has(name)) dueMs.delete(name);
      for (const name of names) {
        const startMs = clock.monotonic();
        if (startMs < (dueMs.get(name) ?? startMs)) continue;
        dueMs.set(name, Number.POSITIVE_INFINITY);
        void this.#takeIfChanged(name, signal).then((isDone) =>
          // Half a tick early, so that the loop does not miss the minute. A postponed point is due at the next tick.
          dueMs.set(name, isDone ? startMs + periodMs - soonMs / 2 : 0),
        );
      }
      await sleep(clock, soonMs, signal);
    }
  }

  /** False: the pause would have to wait, and keep other tasks from starting meanwhile, or it would delay a healthcheck. */
  async #takeIfChanged(pool: string, signal: AbortSignal): Promise<boolean> {
    const { mover, quiescer, log } = this.#modules;
    try {
      if (!(await mover.pools.hasChanged(pool))) return true;
      if (!(await quiescer.canPause(this.#volumesOf(pool), signal))) return false;
      await this.takePoint(pool, "minute", signal);
    } catch (error) {
      // @log Skep tries again in a minute. A task that starts or ends during the pause causes this once.
      if (!signal.aborted) log.warn("taking a restore point failed", { pool, error: messageOf(error) });
    }
    return true;
  }

  async #expireFormer(signal: AbortSignal): Promise<void> {
    const { mover, clock } = this.#modules;
    for (;;) {
      await sleep(clock, periodMs, signal);
      // Drops the expired restore points of data that has left its pool. After an error, the next round tries again.
      await mover.pools.expireFormer(clock.now()).catch(() => undefined);
    }
  }

  /**
   * A *set-aside copy* is older data that a move or a restore has replaced. Outside the pool it becomes an ordinary
   * volume or directory, which a user can move, mount or delete.
   */
  async #moveAsidesOut(signal: AbortSignal): Promise<void> {
    const { mover, clock, random, log } = this.#modules;
    for (;;) {
      await sleep(clock, periodMs, signal);
      for (const [id, dueMs] of this.#asideDueMs) if (dueMs <= clock.monotonic()) this.#asideDueMs.delete(id);
      for (const { id, isAside } of mover.pools.members) {
        if (!isAside || this.#asideDueMs.has(id)) continue;
        const life = childController(signal);
        this.#leaving = { id, life };
        await mover.moveAtOnce(id, "", newId(random), life.signal).catch((error: unknown) => {
          this.postpone(id);
          log.info("a set-aside copy stays in its pool", { name: id, reason: messageOf(error) });
        });
        life.abort();
      }
    }
  }

  #volumesOf(pool: string): readonly Pick<EngineVolume, "name" | "mountpoint">[] {
    const members = this.#modules.mover.pools.members.filter((each) => each.pool === pool && !each.isAside);
    return members.map(({ id, path }) => ({ name: id, mountpoint: path }));
  }
}
