// Finds the nodes that may have lost data. A host that joins again gets a new ID, so it may be any node that is new. Pure.

import { millis, type WallTime, wallTime } from "../../../base/index.ts";
import type { Node } from "../../../gen/skep/v1/objects.ts";
import type { Volume } from "../../../gen/skep/v1/volume.ts";
import { type CopyList, checked, copyListOf, homeOf, withCopyList, withExaminations } from "./list.ts";

export interface KnownNodes {
  get(id: string): Node | undefined;
  all(): Iterable<Node>;
}

/**
 * *Suspects* may be a lost host under a new ID, with writes that the volume's current node lacks. They are the nodes
 * that have joined since the last search. `since`: the time after which their writes would be missing.
 */
export interface Suspects {
  readonly nodeIds: readonly string[];
  readonly since: WallTime | undefined;
}

/** Adds each suspect to the volume's list of copies, as a node that has yet to be asked whether it has the data. */
export function withSuspects(row: Volume, nodes: KnownNodes): Volume {
  const suspects = suspectsOf(row, nodes);
  if (suspects.nodeIds.length === 0) return row;
  return withSearchAdvanced(withCopyList(row, checked(withSuspectsExamined(copyListOf(row), suspects))), nodes);
}

export function suspectsOf(row: Volume, nodes: KnownNodes): Suspects {
  return { nodeIds: unsearchedNodesOf(row, nodes).map(({ id }) => id), since: row.lostCopy?.at };
}

/** Marks each suspect's copy as unexamined, so that its node is asked for writes after `since`. */
export function withSuspectsExamined(copies: CopyList, { nodeIds, since }: Suspects): CopyList {
  const home = homeOf(copies);
  const others = nodeIds.filter((id) => id !== home);
  return withExaminations(copies, others, () => since);
}

/** Advances `searchedUntil` to the join time of the newest suspect, so that no node is examined twice. */
export function withSearchAdvanced(row: Volume, nodes: KnownNodes): Volume {
  const joined = unsearchedNodesOf(row, nodes);
  if (row.lostCopy === undefined || joined.length === 0) return row;
  return { ...row, lostCopy: { ...row.lostCopy, searchedUntil: lastJoinOf(joined) } };
}

/**
 * Records a loss of data, so that each node which joins later is suspected of having writes after `sinceMs`. If an
 * earlier loss is on record, its time stays.
 */
export function withFutureSuspects(row: Volume, nodes: KnownNodes, sinceMs: number): Volume {
  const at = row.lostCopy && millis(row.lostCopy.at) < sinceMs ? row.lostCopy.at : wallTime(sinceMs);
  return { ...row, lostCopy: { at, searchedUntil: lastJoinOf(nodes.all()) } };
}

function unsearchedNodesOf({ lostCopy }: Volume, nodes: KnownNodes): readonly Node[] {
  return lostCopy ? [...nodes.all()].filter((node) => joinedMs(node) > millis(lostCopy.searchedUntil)) : [];
}

function lastJoinOf(nodes: Iterable<Node>): WallTime {
  return wallTime([...nodes].reduce((last, node) => Math.max(last, joinedMs(node)), 0));
}

function joinedMs({ meta }: Node): number {
  return Math.floor(millis(meta?.createdAt));
}
