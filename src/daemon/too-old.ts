// Tells a node that its swarm has releases that cannot run beside this release. Pure.

import { listSome } from "../base/index.ts";
import type { SessionState } from "../gen/skep/v1/dispatcher.ts";
import { nodeName } from "../model/index.ts";
import { oldestRunningLevel, tooOldText, type View } from "../store/index.ts";

const namesShownMax = 10;

/**
 * Returns an error if the swarm's *level*, the version of its stored format, is too low for this node. That happens
 * only under a leader of an earlier version, because one of this version raises the level before it accepts sessions.
 */
export function tooOldManagersIn(state: SessionState | undefined): string | undefined {
  if (state === undefined || (state.level ?? 0) >= oldestRunningLevel) return undefined;
  return (
    "the swarm has managers of Skep 0.9 or older, which cannot run beside 0.11: " +
    "upgrade all nodes to 0.10 first, and install that release on this node too"
  );
}

/** A warning about the nodes that the leader refuses for their release. */
export function tooOldNodesIn(view: View): readonly string[] {
  const names = [...view.table("node").all()].filter(({ status }) => status?.isTooOld).map(nodeName);
  return names.length === 0 ? [] : [`The leader refuses ${listSome(names.sort(), namesShownMax)}: ${tooOldText}.`];
}
