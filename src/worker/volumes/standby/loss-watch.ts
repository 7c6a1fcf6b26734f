// Measures the newest snapshot of a *standby*, a replicated copy of another node's storage pool, now and then, to
// notice a sudden loss of data. retention.ts decides what follows from that.

import { type Environment, messageOf } from "../../../base/index.ts";
import { afterMeasurement, anchorOf, type Contents, type KeptSnapshot, retained } from "./retention.ts";
import { type PoolSnapshots, type SnapshotIndex, snapshotName } from "./snapshots.ts";

const restMsMin = 60_000;
/** A measurement reads every inode, so a large pool rests this many times as long. */
const restFactor = 100;
const measureMsMax = 60 * 60_000;

export class LossWatch {
  readonly #modules: Pick<Environment, "clock" | "log">;
  /** `uuid`: the snapshot that is being measured. */
  readonly #looks = new WeakMap<PoolSnapshots, { readonly dueMs: number; readonly uuid?: string }>();

  constructor(modules: Pick<Environment, "clock" | "log">) {
    this.#modules = modules;
  }

  /** The index without the snapshots that a standby no longer needs. */
  pruned(pool: PoolSnapshots, index: SnapshotIndex): SnapshotIndex {
    const { snapshots } = index;
    // The *anchor* is the last snapshot that was measured and found sound. It stays, as does the one being measured.
    const needed = [anchorOf(snapshots)?.uuid, this.#looks.get(pool)?.uuid];
    return { ...index, snapshots: retained(snapshots, needed, snapshots.at(-1)?.timeMs ?? 0) };
  }

  /** Starts a measurement if one is due. */
  look(pool: PoolSnapshots): void {
    const { clock, log } = this.#modules;
    const newest = pool.index?.snapshots.at(-1);
    const startMs = clock.monotonic();
    // A snapshot with `contents` has been measured already.
    if (!newest || newest.contents || startMs < (this.#looks.get(pool)?.dueMs ?? startMs)) return;
    this.#looks.set(pool, { dueMs: Number.POSITIVE_INFINITY, uuid: newest.uuid });
    const life = new AbortController();
    const timer = clock.after(measureMsMax, () => life.abort(new Error("it took more than an hour")));
    void this.#measure(pool, newest, life.signal)
      .catch((error: unknown) => log.debug("measuring a standby failed", { pool: pool.pool, error: messageOf(error) }))
      .finally(() => {
        timer.cancel();
        const restMs = Math.max(restMsMin, restFactor * (clock.monotonic() - startMs));
        this.#looks.set(pool, { dueMs: clock.monotonic() + Math.min(restMs, measureMsMax) });
      });
  }

  async #measure(pool: PoolSnapshots, snapshot: KeptSnapshot, signal: AbortSignal): Promise<void> {
    const anchor = anchorOf(pool.index?.snapshots ?? []);
    const contents: Record<string, Contents> = {};
    for (const { id } of snapshot.members)
      contents[id] = await pool.measure(snapshot, id, anchor?.contents?.[id]?.lastWriteMs ?? 0, signal);
    await pool.exclusively(async () => {
      const { index } = pool;
      // The result is dropped if the pool has stopped being a standby meanwhile, or the snapshot is gone.
      if (!index?.isReceiving || !index.snapshots.some(({ uuid }) => uuid === snapshot.uuid)) return;
      const { snapshots, lost } = afterMeasurement(index.snapshots, snapshot, contents);
      await pool.store(this.pruned(pool, { ...index, snapshots }));
      if (!anchor || lost.length === 0) return;
      const fields = { pool: pool.pool, volumes: lost.join(), snapshot: snapshotName(anchor) };
      // @log The files are in `mnt/standby/snapshots` of that pool for a week.
      this.#modules.log.warn("a standby keeps its snapshot from before a sudden loss of data", fields);
    }, signal);
  }
}
