// Writes to the store that a standby, the replicated copy of some volumes on another node, becomes their data. Pure.
//
// For example, `shop_db` has its home on A, and a standby on B in epoch 1:
//
// 1. A is lost. `expectPromotion` lists a superseded copy on B, and B then makes its newest snapshot that copy.
// 2. `recordFailover` makes B the home, and A the standby in epoch 2. A's copy is unexamined.
// 3. A returns, and has files that changed after the snapshot. Its copy is diverged, and a problem reports it.

import { SwarmError, wallTime } from "../../../base/index.ts";
import { Standby } from "../../../gen/skep/v1/standby.ts";
import type { StandbySnapshot } from "../../../gen/skep/v1/transfer.ts";
import { HomeCopyState, type Volume } from "../../../gen/skep/v1/volume.ts";
import { copyTransitions, dataName, isBindDirectory, isCopyLost, isWithin, namedCopyOn } from "../../../model/index.ts";
import { copiesRowOf, raiseGeneration, type Transaction, type View, withNodes } from "../../../store/index.ts";

export interface Promotion {
  readonly standbyId: string;
  /** The ids of the *home*, the node with the current data ("" if unknown), and of the node with the snapshot. */
  readonly from: string;
  readonly to: string;
  readonly snapshot: StandbySnapshot;
  /** The volumes and directories in the snapshot that become the data. */
  readonly members: readonly string[];
}

/** A promotion whose node has the data. */
export interface Promoted extends Promotion {
  /** The Btrfs pool's name on that node, and the epoch that it now requires. Each change of roles raises the epoch. */
  readonly pool: string;
  readonly epoch: number;
  /** The new names of the node's older copies, by member. */
  readonly asides: Readonly<Record<string, string>>;
}

/** Whether the data is one of the members, or a directory inside one. */
export function isCovered(id: string, members: readonly string[]): boolean {
  return members.some((member) => member === id || isWithin(id, member));
}

/** Lists the copies that the node is about to have (PR3). `present`: the members of which it has a copy already. */
export function expectPromotion(tx: Transaction, promotion: Promotion, present: readonly string[]): void {
  const { to } = promotion;
  const live = rowsOf(tx, promotion).find((row) => row.home === to && !isCopyLost(row));
  if (live) throw new SwarmError("Aborted", `${dataName(live.id)} is on its standby's node already`);
  const nodes = tx.table("node");
  for (const row of rowsOf(tx, promotion)) {
    // A copy that the node already has is `foreign`: it may have files that the home lacks, so no prune deletes it.
    const state = present.includes(row.id) ? "foreign" : "superseded";
    const found = copyTransitions.copyFound(row, nodes, [to], { state });
    // Without a last write, a second attempt does not take the promoted files for newer data.
    tx.put("volume", copyTransitions.copyExamined(found, nodes, { of: "lastWrite", nodeId: to, at: undefined }));
  }
}

/** Changes the homes after the loss of the former one, whose writes since the snapshot stay behind. */
export function recordFailover(tx: Transaction, promoted: Promoted): void {
  const { to, snapshot, members, asides } = promoted;
  const nodes = tx.table("node");
  const unknown = members.flatMap((id) => (tx.table("volume").get(id) ? [] : copiesRowOf(tx, id)));
  for (const row of [...rowsOf(tx, promoted), ...unknown]) {
    // The node has set an older copy aside. If the row did not know it, it is listed first, so that it is kept.
    const hasUnlistedAside = row.id in asides && namedCopyOn(row, to) === undefined;
    const listed = hasUnlistedAside ? copyTransitions.copyFound(row, nodes, [to], { state: "foreign" }) : row;
    // A store that knew no home still expects that host, which may join as any new node.
    const change = row.home
      ? ({ by: "restore", to, restoredMs: snapshot.timeMs, isInstalled: true } as const)
      : ({ by: "takeover", to, since: wallTime(snapshot.timeMs) } as const);
    const copy = { state: HomeCopyState.PRESENT, mark: "" };
    tx.put("volume", { ...copyTransitions.homeChanged(listed, nodes, change), copy, arrival: undefined });
    // The data has gone back in time, so its backups begin a new series.
    raiseGeneration(tx, row.id, to, {});
  }
  recordPromotion(tx, promoted);
}

/** Lets the two nodes change roles (PR4). It follows the change of the homes, in the same transaction (PR1). */
export function recordPromotion(tx: Transaction, promoted: Promoted): void {
  const { standbyId: id, from, to, pool, members, asides } = promoted;
  const nodes = tx.table("node");
  for (const row of members.flatMap((member) => tx.table("volume").get(member) ?? [])) {
    // No node lists its set-aside directories, so the row learns the name only now.
    const aside = isBindDirectory(row.id) ? asides[row.id] : undefined;
    const next = aside ? copyTransitions.copyExamined(row, nodes, { of: "names", nodeId: to, names: [aside] }) : row;
    tx.put("volume", { ...next, pool: { name: pool, nodeId: to, fault: "" } });
  }
  const standby = tx.table("standby").get(id) ?? Standby.fromPartial({ id });
  const epoch = Math.max(promoted.epoch, standby.epoch + 1);
  // The former home becomes the standby, if it is still in the swarm.
  const nodeId = from !== to && nodes.get(from) ? from : "";
  tx.put("standby", { ...withNodes(standby, { home: to, pool, epoch, nodeId }), volumes: members });
}

/**
 * The rows that get the new data. Throws if another change of a member's home has come first. A restored store may name the
 * standby as the home.
 */
function rowsOf(view: View, { from, to, members }: Promotion): readonly Volume[] {
  const homes = new Set([from || to, to]);
  const moved = members.find((id) => !homes.has(view.table("volume").get(id)?.home ?? to));
  if (moved) throw new SwarmError("Aborted", `the home of ${dataName(moved)} has changed`);
  return [...homes]
    .flatMap((home) => [...view.table("volume").by("home", home)])
    .filter(({ id }) => isCovered(id, members));
}
