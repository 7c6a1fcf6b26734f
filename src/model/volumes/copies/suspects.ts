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
 * *Suspects* may be a lost host under a new ID, and so may hold writes that the volume's home lacks. They are the nodes
 * that have joined since the last search. `since`: the time after which their writes would be missing.
 */
export interface Suspects {
  readonly nodeIds: readonly string[];
  readonly since: WallTime | undefined;
}

/** The row with an unexamined copy on each node that has joined since the data was lost. */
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

/** Records that the list has the current suspects, so that none of them is examined twice. */
export function withSearchAdvanced(row: Volume, nodes: KnownNodes): Volume {
  const joined = unsearchedNodesOf(row, nodes);
  if (row.lostCopy === undefined || joined.length === 0) return row;
  return { ...row, lostCopy: { ...row.lostCopy, searchedUntil: lastJoinOf(joined) } };
}

/** The row that suspects each node which joins from now on of having writes after `sinceMs`. */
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
