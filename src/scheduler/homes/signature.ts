// Detects whether a task's volumes have changed nodes between the scheduler's decision and its write, which makes the
// decision invalid. Pure.

import { type Task } from "../../gen/skep/v1/objects.ts";
import { MovePhase, type Volume } from "../../gen/skep/v1/volume.ts";
import { isCopyLost, staleNodesOf } from "../../model/index.ts";
import { type DataUser, dataUserOf, isBoundToHome, type View, volumesToMove } from "../../store/index.ts";
import { type DecisionInputs } from "./decision.ts";
import { treeNodeIds, treesOf } from "./trees.ts";

/** Whether the volumes' *homes*, the nodes that store them, are still those that the decision read. */
export function isDecisionCurrent(view: View, task: Task, { signature }: DecisionInputs): boolean {
  return signatureOf(view, dataUserOf(view, task)) === signature;
}

/**
 * A text that changes with any fact about the task's data that placement depends on: each volume's home and state, the
 * nodes of the directories above and below its bind mounts (`trees`), and whether the data must move.
 */
export function signatureOf(view: View, user: DataUser): string {
  const rows = user.data.map((data) => {
    const row = view.table("volume").get(data.id);
    return row
      ? [
          row.home,
          row.home === "" && staleNodesOf(row),
          row.successor,
          isSwitching(row),
          row.isUnverified,
          isCopyLost(row),
          isBoundToHome(view, user, data, row),
        ]
      : data.isOnlyCopy;
  });
  const trees = treesOf(view, user).map((tree) => [treeNodeIds(tree).toSorted(), tree.homes.some(isSwitching)]);
  const isLeaving = volumesToMove(view, user.spec, user).length > 0;
  return JSON.stringify([user.policy, isLeaving, rows, trees]);
}

/** Whether a move is in its last pass, during which no task may use the volume. */
export function isSwitching({ move }: Volume): boolean {
  return move?.phase === MovePhase.SWITCHING;
}
