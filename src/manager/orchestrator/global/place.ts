// Whether a node should have a task of a global service or a global job.

import { type Node, NodeState } from "../../../gen/skep/v1/objects.ts";
import { NodeAvailability } from "../../../gen/skep/v1/specs.ts";
import { isBetweenRuns, isGlobal, isJob } from "../../../model/index.ts";
import { isDraining, isLost, type ServiceContext } from "../service-context.ts";

/** `wanted`: the node should have a task. `kept`: it keeps its task, and gets no new one. `none`: it may have none. */
export type NodeEligibility = "wanted" | "kept" | "none";

/**
 * Says whether a node should have a task. Nodes that are gone, drained or unsuitable have none. A paused or DOWN node
 * keeps its task. So does a node that has never reported: its join may have failed half-way. A job starts on READY
 * nodes only, and a scheduled job only during a run.
 */
export function nodeEligibility(context: ServiceContext, node: Node | undefined): NodeEligibility {
  if (node === undefined || isDraining(node)) return "none";
  if (node.spec?.availability === NodeAvailability.PAUSE) return "kept";
  if (!context.fits(node)) return "none";
  if (isLost(node) || isBetweenRuns(context.service)) return "kept";
  const state = node.status?.state ?? NodeState.UNKNOWN;
  const mayBegin = isJob(context.spec) ? state === NodeState.READY : state !== NodeState.UNKNOWN;
  return mayBegin ? "wanted" : "kept";
}

/**
 * Whether a task that ended on the node may be replaced. For a global service, the node must still want one, unless the
 * task is a sidecar, which runs wherever its `ownerTask` does.
 */
export function mayReplaceOn(context: ServiceContext, nodeId: string): boolean {
  return (
    !isGlobal(context.spec) ||
    context.ownerTask !== undefined ||
    nodeEligibility(context, context.node(nodeId)) === "wanted"
  );
}
