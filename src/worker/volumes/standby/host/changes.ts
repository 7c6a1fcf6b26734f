// Tells whether a pool's files still equal a snapshot. For a pool that stays idle, it starts no program.
//
// A subvolume's generation is the last transaction that has changed it, and taking a snapshot counts as a change. So the
// restore points and the standby's snapshots would take turns for ever, each seeing the other as a write. If `live` has
// not changed since its newest restore point, that point is therefore compared with the snapshot.

import { shell } from "../../pools/host/image.ts";
import type { Point } from "../../pools/points.ts";

/**
 * Prints `same` if `live`, the pool's current files, equals the snapshot `$1`. `$2` is the newest restore point, if
 * any. `find-new` flushes the pool, and ends its output with the generation. An empty difference has one command.
 */
const script = `generation() { btrfs subvolume find-new "$1" 9000000000000000000 | sed -n 's/.*marker was //p'; }
  live=$(generation live)
  if [ "$live" -le "$(generation "$1")" ]; then echo same
  elif [ -n "$2" ] && [ "$live" -le "$(generation "$2")" ]; then
    difference=$(btrfs -q send --no-data -p "$1" "$2" | btrfs receive --dump | head -n 2)
    case $difference in snapshot*) [ "$(echo "$difference" | wc -l)" -gt 1 ] || echo same; esac
  fi`;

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
    const point = (await this.#pool.points()).at(-1);
    const said = await shell(this.#pool.mountPath, script, path, point ? this.#pool.pathOf(point) : "");
    this.#current = said.trim() === "same" ? { uuid, stamp } : undefined;
    return this.#current !== undefined;
  }
}
