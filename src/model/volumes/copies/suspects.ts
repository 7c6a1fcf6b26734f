// Finds the nodes that may have lost data. A host that joins again gets a new ID, so it may be any node that is new. Pure.

import { millis, type WallTime, wallTime } from "../../../base/index.js";
import type { Node } from "../../../gen/skep/v1/objects.js";
import type { Volume } from "../../../gen/skep/v1/volume.js";

export interface KnownNodes {
  get(id: string): Node | undefined;
  all(): Iterable<Node>;
}

/** The row with an unexamined copy on each node that has joined since the data was lost. */
export function withSuspects(row: Volume, nodes: KnownNodes): Volume {
  const { lostCopy, home } = row;
  const joined = lostCopy ? [...nodes.all()].filter((node) => joinedMs(node) > millis(lostCopy.searchedUntil)) : [];
  if (lostCopy === undefined || joined.length === 0) return row;
  return {
    ...row,
    abandoned: [...row.abandoned, ...joined.flatMap(({ id }) => (id === home ? [] : { nodeId: id, at: lostCopy.at }))],
    lostCopy: { ...lostCopy, searchedUntil: lastJoinOf(joined) },
  };
}

/** The row that suspects each node which joins from now on of having writes after `sinceMs`. */
export function withFutureSuspects(row: Volume, nodes: KnownNodes, sinceMs: number): Volume {
  const at = row.lostCopy && millis(row.lostCopy.at) < sinceMs ? row.lostCopy.at : wallTime(sinceMs);
  return { ...row, lostCopy: { at, searchedUntil: lastJoinOf(nodes.all()) } };
}

function lastJoinOf(nodes: Iterable<Node>): WallTime {
  return wallTime([...nodes].reduce((last, node) => Math.max(last, joinedMs(node)), 0));
}

function joinedMs({ meta }: Node): number {
  return Math.floor(millis(meta?.createdAt));
}
