// Recognizes a *mass failure*, in which most nodes stop responding together. The cause is then probably the managers'
// network, and the containers still run. So manager/orchestrator/replacement/pace.ts replaces their tasks slowly.

import { type Node, NodeState, type Task } from "../../gen/skep/v1/objects.ts";
import { NodeAvailability } from "../../gen/skep/v1/specs.ts";
import { roleOf } from "../replacement.ts";

/** For this long after a mass node failure, only a service without any other task gets a replacement. */
export const deferralMs = 2 * 60_000;
/** After the first wait, the tasks of a service at most double in this time. */
export const doublingMs = 60_000;

/** Whether the node fell silent with most others, and is still down. */
export function fellSilentWithMost(node: Node | undefined): boolean {
  return node?.status?.state === NodeState.DOWN && node.status.isMassFailure === true;
}

/** Whether replacements wait for such a node. A drain says that nobody waits for it. */
export function isInMassFailure(node: Node | undefined): boolean {
  return fellSilentWithMost(node) && node?.spec?.availability !== NodeAvailability.DRAIN;
}

/** Whether the task is stranded, and its replacement waits for its turn. */
export function isDeferred(task: Task): boolean {
  return task.outage?.isDeferred === true && roleOf(task) === "stranded";
}
