// Responds to a node that starts a replacement task and cannot reach some peers. It names the *visitors* among those
// peers: the client nodes that send connections to the old task, and would therefore lose the service. Pure.

import type { LostVisitors, VisitorQuestion } from "../../../gen/skep/v1/dispatcher.ts";
import { nodeName } from "../../../model/index.ts";
import { isVisitor, taskTakenOverBy, type View } from "../../../store/index.ts";

export function lostVisitors(view: View, nodeId: string, { taskId, balancers }: VisitorQuestion): LostVisitors {
  const task = view.table("task").get(taskId);
  const old = task?.nodeId === nodeId ? taskTakenOverBy(view, task) : undefined;
  // The node knows each unreachable peer only by the address of that peer's load balancer in a network.
  const names = balancers.flatMap(({ networkId, ip }) => {
    const owner = view.table("address").get(`${networkId}/${ip}`)?.owner;
    const node = owner?.$case === "nodeId" ? view.table("node").get(owner.value) : undefined;
    return old && node && node.id !== nodeId && isVisitor(view, node, old, networkId) ? nodeName(node) : [];
  });
  return { taskId, names: [...new Set(names)].sort() };
}
