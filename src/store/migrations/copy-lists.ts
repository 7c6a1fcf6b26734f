// Converts the rows that say which nodes have a copy of a volume. Up to format level 10, they have one list of nodes
// for each fact. Later levels have a single list, `copies`. Pure.
//
// | in `copies`          | in a `volume` row                  | in a `replicaCopies` row        |
// |----------------------|------------------------------------|---------------------------------|
// | role `IN_USE`        |                                    | `inUse`                         |
// | role `STALE`         | `stale`                            | `departed`, or else `dismissed` |
// | `hasReplicaWrites`   | `split`                            | `departed`                      |
// | `hasLostWrites`      | `newer`                            |                                 |
// | `examination`        | `abandoned`                        |                                 |
// | `isUnasked`          | `unasked`                          |                                 |
// | `failover`           | `diverged`, with the volume's name |                                 |
// | `setAsideName`       | `diverged`, with another name      |                                 |
//
// Nothing is lost in either direction, apart from a second entry for the same copy, which earlier releases could write
// and never read.

import { ReplicaLists, VolumeLists } from "../../gen/skep/v1/migrations.ts";
import { CopyRecord, CopyRole, ReplicaCopies, Volume } from "../../gen/skep/v1/volume.ts";
import { takeRetired, withRetired } from "./retired-fields.ts";

/** Any fields give a valid list, so that no stored data can fail an invariant. Of two entries for a copy, the first counts. */
export function volumeWithOneList(stored: Volume): Volume {
  // Splits the old lists (`retired`) off the row. Undefined: it has none.
  const taken = takeRetired(Volume, VolumeLists, stored);
  if (taken === undefined) return stored;
  const { row, retired } = taken;
  const { abandoned, unasked, split, newer, diverged } = retired;
  const stale = retired.stale.filter((id) => id !== row.home);
  const failovers = diverged.filter(({ nodeId, name }) => name === row.id && nodeId !== row.home);
  const nodeIds = new Set([...stale, ...idsOf(abandoned), ...unasked, ...idsOf(failovers), ...split, ...newer]);
  nodeIds.delete("");
  const named = [...nodeIds].map((nodeId) => {
    const failover = failovers.find((each) => each.nodeId === nodeId);
    const examination = abandoned.find((each) => each.nodeId === nodeId);
    return CopyRecord.fromPartial({
      nodeId,
      role: stale.includes(nodeId) ? CopyRole.STALE : CopyRole.UNCONFIRMED,
      hasReplicaWrites: split.includes(nodeId),
      hasLostWrites: newer.includes(nodeId),
      failover: failover && { at: failover.at },
      examination: examination && { since: examination.at },
      isUnasked: unasked.includes(nodeId),
    });
  });
  const setAside = diverged
    .filter(({ name }) => name !== row.id)
    .map(({ nodeId, name: setAsideName, isFromReplica: hasReplicaWrites, at: warnedAt }) =>
      CopyRecord.fromPartial({ nodeId, setAsideName, hasReplicaWrites, hasLostWrites: !hasReplicaWrites, warnedAt }),
    );
  return { ...row, copies: firstOfEach([...named, ...setAside]) };
}

export function replicasWithOneList(stored: ReplicaCopies): ReplicaCopies {
  const taken = takeRetired(ReplicaCopies, ReplicaLists, stored);
  if (taken === undefined) return stored;
  const { inUse, departed, dismissed } = taken.retired;
  const copies = [
    ...inUse.map((nodeId) => ({ nodeId, role: CopyRole.IN_USE })),
    ...departed.map((nodeId) => ({ nodeId, role: CopyRole.STALE, hasReplicaWrites: true })),
    ...dismissed.map((nodeId) => ({ nodeId, role: CopyRole.STALE })),
  ];
  return { ...taken.row, copies: firstOfEach(copies.map((copy) => CopyRecord.fromPartial(copy))) };
}

/** @compat 0.10 */
export function volumeWithOldLists(row: Volume): Volume {
  if (row.copies.length === 0) return row;
  const named = row.copies.filter(({ setAsideName }) => setAsideName === undefined);
  const diverged = row.copies.flatMap(({ nodeId, setAsideName: name, hasReplicaWrites, failover, warnedAt }) => {
    if (name !== undefined) return { nodeId, name, isFromReplica: hasReplicaWrites, at: warnedAt };
    return failover ? { nodeId, name: row.id, isFromReplica: false, at: failover.at } : [];
  });
  const lists = {
    stale: idsOf(named.filter(({ role }) => role === CopyRole.STALE)),
    split: idsOf(named.filter(({ hasReplicaWrites }) => hasReplicaWrites)),
    newer: idsOf(named.filter(({ hasLostWrites }) => hasLostWrites)),
    unasked: idsOf(named.filter(({ isUnasked }) => isUnasked)),
    abandoned: named.flatMap(({ nodeId, examination }) => (examination ? { nodeId, at: examination.since } : [])),
    diverged,
  };
  return withRetired(Volume, VolumeLists, { ...row, copies: [] }, lists);
}

/** @compat 0.10 */
export function replicasWithOldLists(row: ReplicaCopies): ReplicaCopies {
  if (row.copies.length === 0) return row;
  const stale = row.copies.filter(({ role }) => role === CopyRole.STALE);
  const lists = {
    inUse: idsOf(row.copies.filter(({ role }) => role === CopyRole.IN_USE)),
    departed: idsOf(stale.filter(({ hasReplicaWrites }) => hasReplicaWrites)),
    dismissed: idsOf(stale.filter(({ hasReplicaWrites }) => !hasReplicaWrites)),
  };
  return withRetired(ReplicaCopies, ReplicaLists, { ...row, copies: [] }, lists);
}

function firstOfEach(copies: readonly CopyRecord[]): readonly CopyRecord[] {
  const byCopy = Map.groupBy(copies, ({ nodeId, setAsideName }) => JSON.stringify([nodeId, setAsideName]));
  return [...byCopy.values()].flatMap((same) => same.slice(0, 1));
}

function idsOf(entries: readonly { readonly nodeId: string }[]): readonly string[] {
  return entries.map(({ nodeId }) => nodeId);
}
