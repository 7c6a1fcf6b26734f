// Looks up and changes the rows of standbys. Pure.

import type { Standby } from "../../gen/skep/v1/standby.ts";
import type { Volume } from "../../gen/skep/v1/volume.ts";
import type { View } from "../view.ts";

/** The standby that has the data of the row's present home. */
export function standbyOf(view: View, { id, home }: Volume): Standby | undefined {
  return [...view.table("standby").by("home", home)].find(({ volumes }) => volumes.includes(id));
}

/** Gives the row other nodes. A node that loses its role keeps its snapshots until the new standby is complete. */
export function withNodes(row: Standby, next: Partial<Pick<Standby, "home" | "pool" | "epoch" | "nodeId">>): Standby {
  const { home, nodeId } = { ...row, ...next };
  const former = [...new Set([...row.former, row.home, row.nodeId])].filter((id) => !["", home, nodeId].includes(id));
  return { ...row, ...next, former, isComplete: false, fault: "" };
}
