// Tells whether a pool's files still equal a snapshot. For a pool that stays idle, it starts no program.
//
// A subvolume's generation is the last transaction that has changed it, and taking a snapshot counts as a change. So the
// restore points and the standby's snapshots would take turns for ever, each seeing the other as a write. If `live` has
// not changed since its newest restore point, that point is therefore compared with the snapshot.

import { currentSnapshots } from "../../pools/host/generations.ts";
import { shell } from "../../pools/host/image.ts";
import type { Point } from "../../pools/points.ts";

export interface CheckedPool {
  readonly mountPath: string;
  /** Stays the same while nothing writes to the pool. Undefined: that cannot be told at the moment. */
  readonly idleStamp: string | undefined;
  points(): Promise<readonly Point[]>;
  pathOf(point: Point): string;
}

export class ChangeCheck {
  readonly #pool: CheckedPool;
  /** The snapshot that was last found current, with the pool's stamp before that check. */
  #current: { readonly uuid: string; readonly stamp: string | undefined } | undefined;

  constructor(pool: CheckedPool) {
    this.#pool = pool;
  }

  async isCurrent(path: string, uuid: string): Promise<boolean> {
    const stamp = this.#pool.idleStamp;
    if (stamp !== undefined && this.#current?.uuid === uuid && this.#current.stamp === stamp) return true;
    this.#current = (await this.#equals(path)) ? { uuid, stamp } : undefined;
    return this.#current !== undefined;
  }

  async #equals(snapshot: string): Promise<boolean> {
    const { mountPath } = this.#pool;
    const newest = (await this.#pool.points()).at(-1);
    const point = newest && this.#pool.pathOf(newest);
    const current = await currentSnapshots(mountPath);
    if (current.has(snapshot)) return true;
    if (!point || !current.has(point)) return false;
    const difference = 'btrfs -q send --no-data -p "$1" "$2" | btrfs receive --dump | head -n 2';
    // An empty difference has one command.
    return /^snapshot.*\n$/.test(await shell(mountPath, difference, snapshot, point));
  }
}
