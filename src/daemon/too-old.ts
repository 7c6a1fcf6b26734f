// Tells a node that its swarm has releases that cannot run beside this release. Pure.

import { listSome } from "../base/index.js";
import type { SessionState } from "../gen/skep/v1/dispatcher.js";
import { nodeName } from "../model/index.js";
import { newestLevel, tooOldText, type View } from "../store/index.js";

const namesShownMax = 10;

/**
 * The refusal, if an earlier release leads a swarm of format 1. Such a leader sends no level, and stores this node's
 * description without `overlay`. The stored levels cannot tell, because they still say 1 after all nodes were upgraded
 * at once.
 */
export function tooOldManagersIn(state: SessionState | undefined): string | undefined {
  const description = state?.node?.description;
  if (state?.level !== undefined || description?.level !== newestLevel || description.overlay) return undefined;
  return (
    "the swarm has managers of Skep 0.1, which cannot run beside 0.4: " +
    "upgrade all nodes to 0.2 or 0.3 first, and install that release on this node too"
  );
}

/** A warning about the nodes that the leader refuses for their release. */
export function tooOldNodesIn(view: View): readonly string[] {
  const names = [...view.table("node").all()].filter(({ status }) => status?.message === tooOldText).map(nodeName);
  return names.length === 0 ? [] : [`The leader refuses ${listSome(names.sort(), namesShownMax)}: ${tooOldText}.`];
}
