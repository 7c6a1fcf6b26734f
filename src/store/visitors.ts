// Finds a task's client nodes, or *visitors*: the nodes that send it connections through an overlay network. A
// replacement must not take over on a node that one of them cannot reach.
//
// For example, `api` on h1 calls `db`, whose task on h2 is being replaced by one on h3:
//
// 1. `taskTakenOverBy` finds the task on h2 for the new one.
// 2. h1 is a visitor of that task, because it runs another task in the same network.
// 3. If h1 has no path to h3, `visitorsCutOffFrom` returns h1, and h3 is a poor choice.

import { type Node, NodeState, type Task } from "../gen/skep/v1/objects.ts";
import { NodeAvailability } from "../gen/skep/v1/specs.ts";
import { hasLostPath, isLive, isRunning } from "../model/index.ts";
import { servingTaskBeside } from "./joins.ts";
import { slotKeyOf } from "./schema.ts";
import type { View } from "./view.ts";

/**
 * The healthy task on another node whose visitors this task will get. A task that has moved along with its volume has
 * no such task, because the old one has stopped. The result is then the task itself, as if it were on the volume's
 * former node, to which the data returns if the task fails. That does not apply to a move that a user requested.
 */
export function taskTakenOverBy(view: View, task: Task): Task | undefined {
  if (task.networkIds.length === 0) return undefined;
  const old = servingTaskBeside(view, task);
  if (old !== undefined) return isRunning(old) && old.nodeId !== task.nodeId ? old : undefined;
  for (const { arrival } of view.table("volume").by("home", task.nodeId)) {
    const hasFollowed = arrival?.move?.running.some(
      ({ serviceId, slot }) => serviceId === task.serviceId && slot === task.slot,
    );
    if (arrival && hasFollowed && !arrival.move?.isRequested) return { ...task, nodeId: arrival.from };
  }
  return undefined;
}

/**
 * Whether the node reaches the task in this network, and needs it there. Every node needs the ingress network, for
 * sites and published ports. A user gives up the visitors of a node by draining it.
 */
export function isVisitor(view: View, node: Node, task: Task, networkId: string): boolean {
  const own = view.table("node").get(task.nodeId);
  const network = view.table("network").get(networkId);
  const isInNetwork = network?.allocation && task.networkIds.includes(networkId);
  if (!isInNetwork) return false;
  // A node that cannot reach the task now loses nothing.
  if (!own || hasLostPath(node, own)) return false;
  if (node.status?.state !== NodeState.READY || node.spec?.availability === NodeAvailability.DRAIN) return false;
  if (network.spec?.ingress) return true;
  const isClient = (other: Task): boolean =>
    isLive(other) && other.networkIds.includes(networkId) && slotKeyOf(other) !== slotKeyOf(task);
  const joins = (ownerId: string): boolean =>
    [...view.table("address").by("owner", ownerId)].some((address) => address.networkId === networkId);
  return (
    [...view.table("task").by("node", node.id)].some(isClient) ||
    [...view.table("attachment").by("node", node.id)].some(({ id }) => joins(id))
  );
}

/** The task's visitors that are known to have no path to the node. A path shows as lost about 20 s after its cut. */
export function visitorsCutOffFrom(view: View, nodeId: string, task: Task): readonly Node[] {
  const target = view.table("node").get(nodeId);
  if (target === undefined || nodeId === task.nodeId) return [];
  if (task.networkIds.length === 0 || !isRunning(task)) return [];
  return [...view.table("node").all()].filter(
    (node) => hasLostPath(node, target) && task.networkIds.some((id) => isVisitor(view, node, task, id)),
  );
}
