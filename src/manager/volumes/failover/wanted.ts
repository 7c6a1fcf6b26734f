// Decides which standbys may take over by themselves. A *standby* is a copy of a storage pool on another node. Pure.

import type { Standby } from "../../../gen/skep/v1/standby.ts";
import { dataName, failoverManagersMin } from "../../../model/index.ts";
import { derived, managerCount, poolPlansOf, type View } from "../../../store/index.ts";
import { isCovered } from "../promotion/index.ts";
import { groupOf, isInDoubt } from "../standby/index.ts";
import { notSwitchingText } from "./decide.ts";

export interface Wish {
  readonly isWanted: boolean;
  /** Why the label has no effect, in words that follow the name of the data. */
  readonly fault: string;
}

/** The volumes and directories whose services ask for automatic failover with a label. */
const labelledData = derived((view) => {
  return new Set(poolPlansOf(view).flatMap(({ row, wantsFailover }) => (wantsFailover ? row.id : [])));
});

/** A standby that is missing or incomplete gets no fault here, because it is either on its way or a problem itself. */
export function wishFor(view: View, row: Standby): Wish {
  if (!row.volumes.some((id) => labelledData(view).has(id))) return { isWanted: false, fault: "" };
  const obstacle = obstacleOf(view, row);
  if (obstacle) return { isWanted: false, fault: `${notSwitchingText}: ${obstacle}` };
  return { isWanted: row.nodeId !== "" && row.isComplete && !isInDoubt(view, row), fault: "" };
}

function obstacleOf(view: View, row: Standby): string | undefined {
  if (managerCount(view) < failoverManagersMin) return "the swarm has fewer than three managers";
  const outside = groupOf(view, [row]).volumes.find(({ id }) => !isCovered(id, row.volumes));
  return outside && `its tasks also need the ${dataName(outside.id)}, which is not in its pool`;
}
