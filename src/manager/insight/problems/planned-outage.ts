// Decides whether a node that is down was switched off on purpose.

import { millis } from "../../../base/index.ts";
import { type Node, NodeState } from "../../../gen/skep/v1/objects.ts";
import { isActive, isLive } from "../../../model/index.ts";
import { dataWaitIn } from "../volumes/help.ts";
import type { SwarmFacts } from "./kind.ts";

/**
 * The time after a drain in which a node's outage counts as planned, even without a clean shutdown. A dedicated manager
 * is always drained, and its crash is not planned.
 */
const recentDrainMs = 24 * 3_600_000;

export const plannedText = "This is planned: it was drained first, and no task is waiting for its data.";

export function isPlannedOutage({ id, status, drainingSince }: Node, { view, nowMs }: SwarmFacts): boolean {
  if (status?.state !== NodeState.DOWN || drainingSince === undefined) return false;
  const drainedForMs = millis(status.since) - millis(drainingSince);
  // The drain must have come first. After an old drain, only a node that announced its shutdown (`hasLeft`) counts.
  if (drainedForMs < 0 || (drainedForMs > recentDrainMs && !status.hasLeft)) return false;
  const tasks = view.table("task");
  // The drain was not finished: the node still has a task that should run.
  if ([...tasks.by("node", id)].some((task) => isActive(task) && isLive(task))) return false;
  // These volumes have their data on this node. The outage is a problem if an unplaced task waits for one of them.
  const homed = new Set([...view.table("volume").by("home", id)].map((volume) => volume.id));
  if (homed.size === 0) return true;
  const waiting = [...tasks.all()].filter((task) => isActive(task) && task.nodeId === "");
  return !waiting.some((task) => homed.has(dataWaitIn(view, task, nowMs)?.volume ?? ""));
}
