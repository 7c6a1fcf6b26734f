// The copies of data that has no home, because several replicas have written it from the start. Pure.
//
// They form the same list as a volume's copies (list.ts), with copies `in use` in place of the home's. A copy whose replica
// has left is stale and has a replica's writes, until a user dismisses them. The list has a table of its own, because a
// volume's row without a home means that a user has forgotten the data.

import { type CopyRecord, CopyRole, type ReplicaCopies, Volume } from "../../../gen/skep/v1/volume.ts";
import { type CopyList, checked, copyListOf, nodesWhere, nodesWithRole, patched, withCopyList } from "./list.ts";
import { copyTransitions } from "./rows.ts";
import type { KnownNodes } from "./suspects.ts";
import { dismissed } from "./transitions.ts";

export const replicaTransitions = {
  useChanged: onRow(useChanged),
  copyFound: onRow(copyFound),
  copyRemoved: onRow(copyRemoved),
  dismissed: onRow((copies) => dismissed(copies, [])),
};

/** How the services use the data now. */
export interface ReplicaUse {
  /** The nodes on which tasks write it. */
  readonly writing: readonly string[];
  /** Those of them whose task is a replica. A global service's copy belongs to its node. */
  readonly replicas: readonly string[];
  /** False: no service mounts it, or the services that do are global or have declared it a cache. */
  readonly isNeeded: boolean;
}

function useChanged(copies: CopyList, nodes: KnownNodes, { writing, replicas, isNeeded }: ReplicaUse): CopyList {
  const known = [...new Set([...nodesWithWrites(copies), ...replicas])].sort();
  // The host of a removed node may join again under a new ID. One record of a removed node stays in the list, which is
  // enough to have new nodes searched for a copy.
  const removed = known.find((id) => !nodes.get(id));
  const listed = known.filter((id) => id === removed || nodes.get(id));
  const kept = copies.filter(({ nodeId }) => nodeId === removed || nodes.get(nodeId));
  return patched(kept, listed, ({ nodeId, hasReplicaWrites }) => {
    // When the last task stops, its copy remains the one that the next task would see.
    const hasLeft = writing.length > 0 ? !writing.includes(nodeId) : hasReplicaWrites;
    return isNeeded && hasLeft
      ? { role: CopyRole.STALE, hasReplicaWrites: true }
      : { role: CopyRole.IN_USE, hasReplicaWrites: false };
  });
}

/** A node has a copy with files. A copy that the list has keeps its state. */
function copyFound(copies: CopyList, nodeId: string): CopyList {
  return copies.some((copy) => copy.nodeId === nodeId) ? copies : patched(copies, [nodeId], { role: CopyRole.IN_USE });
}

/** The node has no copy, or one without files. */
function copyRemoved(copies: CopyList, nodeId: string): CopyList {
  return copies.filter((copy) => copy.nodeId !== nodeId);
}

/** The nodes that have a copy in any state. */
export function replicaNodesOf(row: ReplicaCopies): readonly string[] {
  return row.copies.map(({ nodeId }) => nodeId);
}

/** The nodes whose copies the tasks write, or wrote until the last of them stopped. */
export function nodesInUseOf(row: ReplicaCopies): readonly string[] {
  return nodesWithRole(row.copies, CopyRole.IN_USE);
}

/** The nodes whose copies replicas use or have left, until a user dismisses them. */
export function replicaWritersOf(row: ReplicaCopies): readonly string[] {
  return nodesWithWrites(row.copies);
}

/** The departed copies as the row of a volume, from which `copiesOf` reads them as diverged. */
export function departedAsRow(row: ReplicaCopies): Volume {
  const departed = row.copies.filter(({ hasReplicaWrites }) => hasReplicaWrites);
  return { ...Volume.fromPartial({ id: row.id }), copies: departed };
}

/** The row of data that has got a home, with the copies that the replicas had written by then. */
export function withReplicaCopies(row: Volume, nodes: KnownNodes, replicas: ReplicaCopies): Volume {
  const ids = nodesWithWrites(replicas.copies);
  const next = copyTransitions.copyFound(row, nodes, ids, { state: "replica" });
  // `copyFound` ignores a removed node, whose host may join again with its copy.
  const removed = ids.filter((id) => !nodes.get(id));
  return withCopyList(next, checked(patched(copyListOf(next), removed, { hasReplicaWrites: true })));
}

/** The nodes whose copies no user has given up. */
function nodesWithWrites(copies: CopyList): readonly string[] {
  return [...nodesWithRole(copies, CopyRole.IN_USE), ...nodesWhere(copies, ({ hasReplicaWrites }) => hasReplicaWrites)];
}

function onRow<Args extends readonly unknown[]>(transition: (copies: CopyList, ...args: Args) => CopyList) {
  return (row: ReplicaCopies, ...args: Args): ReplicaCopies => ({
    ...row,
    copies: checked(transition(row.copies, ...args)).toSorted((a, b) => rankOf(a) - rankOf(b)),
  });
}

/** Users see the copies in use first, then those whose replicas have left, and then the dismissed ones. */
function rankOf({ role, hasReplicaWrites }: CopyRecord): number {
  if (role === CopyRole.IN_USE) return 0;
  return hasReplicaWrites ? 1 : 2;
}
