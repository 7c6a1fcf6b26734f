// Finds the snapshots among the storage pools of this host, and makes the pool of a new *standby*: a replicated copy of
// another node's pool.

import type { Pool } from "../../pools/host/pool.ts";
import type { StandbyPools } from "../snapshots.ts";
import { roomForStandbys } from "./snapshots.ts";

/** `poolNamed` adds an object for the name to `pools`, and changes nothing on the disk. */
export function hostStandbys(
  root: string,
  pools: ReadonlyMap<string, Pool>,
  poolNamed: (name: string) => Pool,
): StandbyPools {
  return {
    get all() {
      // A pool has an `index` of its snapshots only if it takes part in such a replication.
      return [...pools.values()].flatMap(({ snapshots }) => (snapshots.index ? snapshots : []));
    },
    find: (id) => pools.values().find(({ snapshots }) => snapshots.index?.id === id)?.snapshots,
    // A pool's `members` are its live volumes and directories. A pool without any is not returned here.
    of: (name) => (pools.get(name)?.members.length ? pools.get(name)?.snapshots : undefined),
    async create(name, index) {
      const pool = poolNamed(name);
      await pool.create(() => pool.snapshots.store(index)).finally(() => pool.removeIfUnused());
      return pool.snapshots;
    },
    roomBytes: () => roomForStandbys(root),
  };
}
