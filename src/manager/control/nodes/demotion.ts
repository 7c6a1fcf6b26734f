// Whether a manager may be demoted. The refusals are Docker's texts.

import { rpcError, type SwarmError } from "../../../base/index.ts";
import { type Node, NodeState } from "../../../gen/skep/v1/objects.ts";
import { isDesiredManager, nodeName } from "../../../model/index.ts";
import { anyManager, type View } from "../../../store/index.ts";
import { onlyHolderError } from "../images.ts";
import type { ManagerStatus, ManagerStatuses } from "./manager-statuses.ts";

/** Why the manager may not be demoted; undefined when it may. A manager that has no vote yet may always be demoted. */
export function demotionError(node: Node, view: View, managerStatuses: ManagerStatuses): SwarmError | undefined {
  const wanted = [...view.table("node").by("manager", anyManager)].filter(isDesiredManager);
  if (wanted.every(({ id }) => id === node.id)) return lastManagerError();
  const managers = managerStatuses.all();
  const itself = managers.get(node.id);
  if (itself === undefined || itself.isLearner) return undefined;
  // Managers that are being demoted already do not count either.
  const staying = [...managers].filter(([id]) => id !== node.id && isDesiredManager(view.table("node").get(id)));
  if (staying.every(([, { isLearner }]) => isLearner)) return lastManagerError();
  const voters = [...managers].filter(([id, { isLearner }]) => id !== node.id && !isLearner);
  // The quorum survives. A live manager is still refused while it has the only copy of a stored image. A dead manager's
  // images are out of reach anyway.
  if (isQuorate(voters.map(([, status]) => status)))
    return itself.reachability === "reachable" ? onlyHolderError(view, node) : undefined;
  return rpcError("FailedPrecondition", "can't remove member from the raft: this would result in a loss of quorum");
}

/** Copies the usage history to one of the managers that stay, for as long as `isNeeded`. False: none has all of it yet. */
export type HandOverUsage = (
  leavingId: string,
  staying: readonly Node[],
  isNeeded: () => boolean,
) => Promise<boolean> | undefined;

/**
 * A demotion deletes the manager's history of resource usage, so it waits until another manager has a copy. A dead
 * manager's history is out of reach, and is not waited for.
 */
export async function handOverUsage(
  node: Node,
  view: View,
  managerStatuses: ManagerStatuses,
  handOver: HandOverUsage | undefined,
): Promise<void> {
  if (!isDesiredManager(node) || demotionError(node, view, managerStatuses)) return;
  // A manager that has just stopped counts as reachable for a moment.
  const isInReach = (): boolean => {
    const status = managerStatuses.all().get(node.id);
    const isReady = view.table("node").get(node.id)?.status?.state === NodeState.READY;
    if (status === undefined || status.isLearner) return false;
    if (status.leader) return true;
    return isReady && status.reachability === "reachable";
  };
  const managers = [...view.table("node").by("manager", anyManager)];
  const staying = managers.filter((each) => each.id !== node.id && isDesiredManager(each));
  const isHandedOver = (await handOver?.(node.id, staying, isInReach)) ?? true;
  if (isHandedOver) return;
  throw rpcError(
    "FailedPrecondition",
    `${nodeName(node)} may be the only manager with the usage history: try again in a minute, and check that another manager is ready and has free disk space`,
  );
}

/** Whether more than half of the voters answer. */
function isQuorate(voters: readonly ManagerStatus[]): boolean {
  const reachable = voters.filter(({ reachability }) => reachability === "reachable").length;
  return reachable >= Math.floor(voters.length / 2) + 1;
}

function lastManagerError(): SwarmError {
  return rpcError("FailedPrecondition", "attempting to demote the last manager of the swarm");
}
