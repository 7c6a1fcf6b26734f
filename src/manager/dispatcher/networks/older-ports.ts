// Decides where a service's published ports are routed in a task of an older revision. An update may pause for days,
// and must neither expose a new port of the old tasks nor cut them off. Pure.

import type { MeshPort } from "../../../gen/skep/v1/dispatcher.ts";
import type { Task } from "../../../gen/skep/v1/objects.ts";
import type { PortConfig } from "../../../gen/skep/v1/specs.ts";
import { ingressPortsOf, isAsOpen } from "../../../model/index.ts";
import { taskSpecOf, type View } from "../../../store/index.ts";

/** Lists the ports that have another target in the task. The target 0 keeps the port away from it. */
export function olderPortsOf(view: View, task: Task): readonly MeshPort[] {
  const ports = view.table("service").get(task.serviceId)?.endpoint?.ports ?? [];
  const own = ingressPortsOf(taskSpecOf(view, task));
  const byNumber = Map.groupBy(own, (each) => each.publishedPort);
  const byTarget = Map.groupBy(own, (each) => each.targetPort);
  return ports.flatMap((port) => {
    const { protocol, publishedPort, targetPort } = port;
    // The old task must have published the port at least as widely, under the same number or with the same target.
    const fits = (each: PortConfig): boolean => isAsOpen(each, port);
    const match = byNumber.get(publishedPort)?.find(fits) ?? byTarget.get(targetPort)?.find(fits);
    const target = match?.targetPort ?? 0;
    return target === targetPort ? [] : { protocol, published: publishedPort, target };
  });
}
