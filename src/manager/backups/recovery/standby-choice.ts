// Chooses the standby copies from which lost data can be restored. Pure.
//
// The nodes' own lists decide, because a restored store may predate a standby, its node, or the whole project:
//
// - Of all copies of a volume, the newest snapshot wins. The volume's home offers one only if it is receiving: an old
//   store has then missed a change of roles.
// - A snapshot restores its lost members, and those that the store does not know. It is of no use while the lost home
//   still has another member, because the tasks would then need two nodes.
// - A snapshot without any known member counts only on a node that was receiving it, while no node is sending it.

import type { Node } from "../../../gen/skep/v1/objects.ts";
import type { StandbySnapshot, StandbyState } from "../../../gen/skep/v1/transfer.ts";
import { isDirectoryPath, isVolumeName } from "../../../model/index.ts";
import type { View } from "../../../store/index.ts";
import type { Promotion } from "../../volumes/promotion/index.ts";

/**
 * What a node has of one *standby*: a series of snapshots that the node with the data, its *home*, sends to a second
 * node. A snapshot's *members* are the volumes and directories in it.
 */
export interface Offer {
  readonly node: Node;
  readonly state: StandbyState;
}

export type Candidate = Offer & Promotion;

/** `lostIds`: the rows whose data is lost, or may be. No two results have a member in common. */
export function standbyCandidates(view: View, lostIds: ReadonlySet<string>, offers: readonly Offer[]): Candidate[] {
  const usable = offers.flatMap((offer) => candidateOf(view, lostIds, offer, offers) ?? []);
  const chosen: Candidate[] = [];
  for (const candidate of usable.toSorted(newestFirst)) {
    const isTaken = chosen.some(({ members }) => members.some((id) => candidate.members.includes(id)));
    if (!isTaken) chosen.push(candidate);
  }
  return chosen;
}

function candidateOf(
  view: View,
  lostIds: ReadonlySet<string>,
  { node, state }: Offer,
  offers: readonly Offer[],
): Candidate | undefined {
  const snapshot = state.snapshots.at(-1);
  if (snapshot === undefined) return undefined;
  const ids = memberIdsOf(snapshot);
  const rows = ids.flatMap((id) => view.table("volume").get(id) ?? []);
  const lost = rows.filter(({ id, home }) => lostIds.has(id) && (home !== node.id || state.isReceiving));
  // This is the lost home. It is "" if this node is itself the home of all lost members.
  const from = lost.find(({ home }) => home !== node.id)?.home ?? "";
  const restored = lost.filter(({ home }) => home === from || home === node.id);
  const isHomeInUse = from !== "" && rows.some((row) => row.home === from && !lost.includes(row));
  const isSent = offers.some((other) => other.state.id === state.id && !other.state.isReceiving);
  // The store knows nothing of this data, and no node is sending it, so this copy is all that is left.
  const isOrphan = rows.length === 0 && !isSent && view.table("standby").get(state.id) === undefined;
  const isNeeded = isOrphan || (restored.length > 0 && !isHomeInUse);
  const members = ids.filter((id) => restored.some((row) => row.id === id) || !view.table("volume").get(id));
  if (members.length === 0 || !isNeeded) return undefined;
  return { node, state, standbyId: state.id, from, to: node.id, snapshot, members };
}

function memberIdsOf({ members }: StandbySnapshot): readonly string[] {
  return [...new Set(members.map(({ id }) => id))].filter((id) => isVolumeName(id) || isDirectoryPath(id));
}

/** The numbers order the snapshots of one standby, whatever the leaders' clocks have done. */
function newestFirst(a: Candidate, b: Candidate): number {
  const byNumber = b.snapshot.epoch - a.snapshot.epoch || b.snapshot.sequence - a.snapshot.sequence;
  return (a.standbyId === b.standbyId && byNumber) || b.snapshot.timeMs - a.snapshot.timeMs;
}
