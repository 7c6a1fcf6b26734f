// Decides which pools have a row in the table of standbys, and when a row's copies may go (SB4). Pure.

import { Standby } from "../../../gen/skep/v1/standby.ts";
import { deepEqual, isCopyLost, isResponsive } from "../../../model/index.ts";
import { isInPool, poolPlansOf, standbyOf, type View } from "../../../store/index.ts";

export interface WantedRows {
  /**
   * One for each *pool* (a file system with snapshots) whose data asks for a *standby*: a copy on a second node. A
   * row's `home` is the node with the original. A new row has no id yet.
   */
  readonly rows: readonly Standby[];
  /** The ids of all such data, also of that which has yet to enter its pool. */
  readonly volumes: ReadonlySet<string>;
}

/** A row that needs no change is the stored object. It reads every service. */
export function wantedRows(view: View): WantedRows {
  const wanted = poolPlansOf(view).flatMap(({ row, wantsStandby }) => (wantsStandby ? row : []));
  const pools = Map.groupBy(wanted.filter(isInPool), ({ home, pool }) => `${home} ${pool?.name}`);
  const rows = [...pools.values()].map((members) => {
    const home = members[0]?.home ?? "";
    const pool = members[0]?.pool?.name ?? "";
    const volumes = members.map(({ id }) => id).sort();
    const stored = [...view.table("standby").by("home", home)].find((row) => row.pool === pool);
    if (stored === undefined) return Standby.fromPartial({ home, pool, epoch: 1, volumes });
    if (deepEqual(stored.volumes, volumes)) return stored;
    // The standby's snapshot lacks a volume that has joined the pool since.
    const isComplete = stored.isComplete && volumes.every((id) => stored.volumes.includes(id));
    return { ...stored, volumes, isComplete };
  });
  return { rows, volumes: new Set(wanted.map(({ id }) => id)) };
}

/** Whether the copies of a row that is no longer wanted protect nothing. Without a live home, they may be all that is left. */
export function isSuperfluous(view: View, row: Standby, wanted: WantedRows): boolean {
  return row.volumes.every((id) => {
    const volume = view.table("volume").get(id);
    if (volume === undefined) return true;
    const successor = standbyOf(view, volume);
    // The volume still needs a standby, so this one may go only when another one has received a snapshot.
    if (wanted.volumes.has(id)) return successor?.id !== row.id && successor?.isComplete === true;
    const home = view.table("node").get(volume.home);
    return home !== undefined && isResponsive(home);
  });
}

/**
 * Whether the home may lack the newest data, because it has lost its copy, or the volume's row was restored from a
 * backup (`isUnverified`). Nothing may then replace the standby's copy.
 */
export function isInDoubt(view: View, { volumes }: Standby): boolean {
  return volumes.flatMap((id) => view.table("volume").get(id) ?? []).some((row) => row.isUnverified || isCopyLost(row));
}
