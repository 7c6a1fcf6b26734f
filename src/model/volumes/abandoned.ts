// Tracks the copies that may have writes which a restore or `volume forget` has left behind. Pure.

import { millis, wallTime } from "../../base/index.js";
import { type Node, NodeState } from "../../gen/skep/v1/objects.js";
import type { Volume } from "../../gen/skep/v1/volume.js";

export interface KnownNodes {
  get(id: string): Node | undefined;
  all(): Iterable<Node>;
}

type Suspects = Pick<Volume, "abandoned" | "lostCopy">;

/** The row's fields once its lost data is replaced, on `home`, by data that has the writes until `restoredMs`. */
export function abandonData(
  row: Volume,
  nodes: KnownNodes,
  { home, restoredMs }: { readonly home: string; readonly restoredMs: number },
): Suspects {
  const known = suspectsOf(row, nodes);
  if (row.home === "") return known;
  const isSilent = (id: string): boolean => nodes.get(id)?.status?.state !== NodeState.READY;
  // A stale copy may be newer than a backup too.
  const added = [...[row.home].filter(isSilent), ...row.stale.filter((id) => restoredMs > 0 || isSilent(id))].filter(
    (id) => id !== home && nodes.get(id) && !known.abandoned.some(({ nodeId }) => nodeId === id),
  );
  const at = wallTime(restoredMs);
  return {
    abandoned: [...known.abandoned, ...added.map((nodeId) => ({ nodeId, at }))],
    lostCopy: {
      at: row.lostCopy && millis(row.lostCopy.at) < restoredMs ? row.lostCopy.at : at,
      searchedUntil: lastJoinOf(nodes.all()),
    },
  };
}

/** The row's fields with the nodes that have joined since the data was lost. The lost host may be any of them. */
export function suspectsOf({ abandoned, lostCopy, home }: Volume, nodes: KnownNodes): Suspects {
  const joined = lostCopy ? [...nodes.all()].filter((node) => joinedMs(node) > millis(lostCopy.searchedUntil)) : [];
  if (lostCopy === undefined || joined.length === 0) return { abandoned, lostCopy };
  return {
    abandoned: [...abandoned, ...joined.flatMap(({ id }) => (id === home ? [] : { nodeId: id, at: lostCopy.at }))],
    lostCopy: { ...lostCopy, searchedUntil: lastJoinOf(joined) },
  };
}

/** The nodes whose old copies have newer writes, or have yet to be examined. */
export function newerCopyNodeIds({ newer, abandoned }: Volume): readonly string[] {
  return [...newer, ...abandoned.map(({ nodeId }) => nodeId)];
}

/** The warning that outlasts a restore and a `volume forget`. Only `volume dismiss` gives up a newer copy. */
export function newerCopyWarningOf({ newer, warning }: Volume): Volume["warning"] {
  return newer.length > 0 ? warning : undefined;
}

function lastJoinOf(nodes: Iterable<Node>) {
  return wallTime([...nodes].reduce((last, node) => Math.max(last, joinedMs(node)), 0));
}

function joinedMs({ meta }: Node): number {
  return Math.floor(millis(meta?.createdAt));
}
