// Bounds the records of nodes that have left the swarm. Pure.
//
// A host that joins again gets a new ID. So a removed node's record only tells that such a copy exists somewhere, and
// has the new nodes searched for it. Some records of each kind tell that as well as all of them.

import type { CopyRecord } from "../../../gen/skep/v1/volume.ts";
import { type CopyList, namedRecordsOf, patched, setAsideRecordsOf } from "./list.ts";
import type { KnownNodes } from "./suspects.ts";

/** @limit Volumes: copies of each kind on removed nodes that a volume's record lists; the others stay protected from Skep's prune */
const removedMax = 32;

export function withRemovedBounded(copies: CopyList, nodes: KnownNodes): CopyList {
  if (copies.length <= removedMax) return copies;
  const removed = (list: CopyList): CopyList => list.filter(({ nodeId }) => !nodes.get(nodeId));
  // A set-aside (renamed) copy with writes of its own is protected from pruning by a record with its name. If that
  // record is dropped, its node is marked as having lost writes, which protects all of the node's set-aside copies.
  const unnamed = setAsideRecordsOf(removed(copies)).slice(0, -removedMax);
  const ids = unnamed.map(({ nodeId }) => nodeId);
  const all = patched(copies, ids, { hasLostWrites: true });
  const kinds = Map.groupBy(namedRecordsOf(removed(all)), kindOf).values();
  const surplus = new Set([...unnamed, ...kinds.flatMap((same) => same.slice(0, -removedMax))]);
  return all.filter((copy) => !surplus.has(copy));
}

function kindOf({ role, hasReplicaWrites, hasLostWrites, failover, examination, isUnasked }: CopyRecord): string {
  return [role, hasReplicaWrites, hasLostWrites, Boolean(failover), Boolean(examination), isUnasked].join();
}
