// Lets a plan (a dry run) ask the nodes what a real move of a volume would ask them, such as their free space.

import type { PlannedData } from "../../../docker/index.ts";
import type { NodeVolumes } from "../../../model/index.ts";
import type { View } from "../../../store/index.ts";
import { askForMoves, groupToMove, type MoveFacts, noFacts } from "../../volumes/mover/index.ts";

export type AskedNodes = Pick<NodeVolumes, "list"> | undefined;

/**
 * Plans once without the nodes. Only if that plan would copy data does it ask them, and plan again with their answers.
 */
export async function withMoveFacts<T>(
  view: View,
  nodes: AskedNodes,
  plan: (facts: MoveFacts) => Promise<T>,
  dataOf: (plan: T) => PlannedData,
): Promise<T> {
  const first = await plan(noFacts);
  const copied = (dataOf(first).Data ?? []).filter(({ Effect }) => Effect === "copied");
  const groups = copied
    .flatMap(({ Volume }) => view.table("volume").get(Volume) ?? [])
    .map((row) => groupToMove(view, row));
  return nodes === undefined || groups.length === 0 ? first : plan(await askForMoves(nodes, groups));
}
