// Keeps an update from stopping a task on a node with a full or broken disk, unless another node can run its
// replacement.

import { type Node, NodeState, type Service, type Task } from "../../../gen/skep/v1/objects.ts";
import { NodeAvailability, PublishMode, type ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  hasDiskFault,
  hasLocalMounts,
  isGlobal,
  isRunning,
  isWanted,
  placementConstraints,
  satisfiesAll,
} from "../../../model/index.ts";
import { boundVolumesOf, type View, volumesToMove } from "../../../store/index.ts";

/** Returns a test for whether a task must stay until its node's disk is usable. `spec` is the replacement's spec. */
export function diskWaits(view: View, { id }: Service, spec: ServiceSpec): (task: Task) => boolean {
  let hasRoom: boolean | undefined;
  return (task) => {
    const node = view.table("node").get(task.nodeId);
    if (node === undefined || !hasDiskFault(node) || !isRunning(task)) return false;
    if (isGlobal(spec)) return true;
    // The task's volume is about to move to another node, and that move replaces the task.
    if (volumesToMove(view, spec, task).length > 0) return false;
    // The replacement needs data that is on this node, so it can run nowhere else.
    if (hasLocalMounts(spec) && boundVolumesOf(view, task).some(({ home }) => home === node.id)) return true;
    hasRoom ??= hasRoomForTask(view, id, spec);
    return !hasRoom;
  };
}

/**
 * Whether some node could take one more task. It goes by the nodes' states, the constraints, the maximum replicas per
 * node and host ports. Reservations do not count.
 */
function hasRoomForTask(view: View, serviceId: string, spec: ServiceSpec): boolean {
  const wanted = [...view.table("task").by("service", serviceId)].filter(isWanted);
  const byNode = Map.groupBy(wanted, ({ nodeId }) => nodeId);
  // A task that still waits for a node would take the capacity first.
  if (byNode.has("")) return false;
  const constraints = placementConstraints(spec);
  const hasHostPort = spec.endpoint?.ports.some(
    (port) => port.publishMode === PublishMode.HOST && port.publishedPort > 0,
  );
  const tasksMax = hasHostPort ? 1 : spec.task?.placement?.maxReplicas || Infinity;
  return [...view.table("node").all()].some(
    (node) => takesTasks(node) && satisfiesAll(node, constraints) && (byNode.get(node.id)?.length ?? 0) < tasksMax,
  );
}

function takesTasks({ status, spec }: Node): boolean {
  const isActive = (spec?.availability ?? NodeAvailability.ACTIVE) === NodeAvailability.ACTIVE;
  return isActive && status?.state === NodeState.READY && !status.suspended;
}
