// Finds the running tasks that a deploy would stop although no node can take their replacements. Pure.

import { plural } from "../../../base/index.ts";
import type { Service } from "../../../docker/index.ts";
import { helpLines } from "../../explain/explain-text.ts";
import { objectName } from "../read/members.ts";
import { type Trial } from "./draft.ts";

/** The refusal of the deploy; undefined: every stopped task gets its replacement. */
export function capacityLossError(services: readonly Trial[], removed: readonly Service[]): string | undefined {
  const pruned = removed.filter((service) => runningCount(service) > 0);
  const losses = services.flatMap((change) => {
    // `mayFitLater`: another change of this deploy may give the service's tasks a node.
    const loss = change.mayFitLater ? undefined : serviceLoss(change, pruned);
    return loss === undefined ? [] : [`${change.origin}: ${loss}`, ...helpLines(change.plan.WouldHelp)];
  });
  if (losses.length === 0) return undefined;
  return [
    ...losses,
    "Nothing was changed. Fix the Compose file or make a suitable node available, or deploy with --force.",
  ].join("\n");
}

function serviceLoss({ action, name, present, spec, plan }: Trial, pruned: readonly Service[]): string | undefined {
  const { Running, After, Removed } = plan.Tasks;
  const unplaced = `no node can run ${plural(plan.Unplaced, "new task")} of ${name}: ${plan.UnplacedWhy?.Reason}`;
  if (action === "keep") return undefined;
  if (action === "update" && spec.Mode.Global && Running > 0 && After === 0)
    return `${name} would lose all of its tasks, because no node meets its placement constraints`;
  const leaving = action === "replace" && present && runningCount(present) > 0 ? [present, ...pruned] : pruned;
  if (plan.Unplaced === 0) return undefined;
  if (action !== "update") {
    // The service is created, perhaps as the renamed successor of one that the deploy removes. That is a loss if
    // running services are removed, and none of the new tasks finds a node.
    const isLoss = leaving.length > 0 && plan.Unplaced === After;
    return isLoss ? `the deploy would remove ${leaving.map(objectName).join(", ")}, but ${unplaced}` : undefined;
  }
  // Tasks that already wait for a node are no loss. Under start-first, an old task stays until its replacement runs.
  const stops = plan.Rollout?.Order === "stop-first" || (Removed > 0 && !spec.Mode.Replicated);
  if (After - plan.Unplaced >= Math.min(Running, After)) return undefined;
  if (stops) return `the deploy would stop running tasks, but ${unplaced}`;
  // Skep's default order is start-first, but it stops an old task first if no node has capacity for both.
  return plan.Rollout?.IsDefaultOrder ? `the deploy would replace running tasks, but ${unplaced}` : undefined;
}

const runningCount = ({ ServiceStatus }: Service): number => ServiceStatus?.RunningTasks ?? 0;
