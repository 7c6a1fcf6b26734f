// What a volume's row says about the copy on its home.

import { type Node, NodeState } from "../../gen/skep/v1/objects.js";
import { type HomeCopy, HomeCopyState, type Volume } from "../../gen/skep/v1/volume.js";

export const optionalCopy: HomeCopy = { state: HomeCopyState.OPTIONAL, mark: "" };

/** Whether the home has said that it lacks the data. */
export function isCopyLost({ copy }: Volume): boolean {
  return copy?.state === HomeCopyState.MISSING || copy?.state === HomeCopyState.REPLACED;
}

export function mayStartEmpty({ copy }: Volume): boolean {
  return copy?.state === HomeCopyState.OPTIONAL;
}

/** What follows `volume db` for a lost copy. */
export function lossText({ copy }: Volume, home: string): string {
  return copy?.state === HomeCopyState.REPLACED
    ? `was replaced on ${home} by a different one with the same name`
    : `is missing on ${home}`;
}

/** The row's `abandoned` once a user has given up its home. A host that is only cut off goes on writing. */
export function abandonedWith(row: Volume, home: Node | undefined): Volume["abandoned"] {
  if (home === undefined || home.status?.state === NodeState.READY) return row.abandoned;
  const others = row.abandoned.filter(({ nodeId }) => nodeId !== home.id);
  return [...others, { nodeId: home.id, at: home.status?.since }];
}
