// Checks that no running task is stopped without a reason, and lists the nodes that were given up. Pure.

import { NodeState, type Task, TaskState } from "../../../../src/gen/skep/v1/objects.ts";
import { NodeAvailability } from "../../../../src/gen/skep/v1/specs.ts";
import { type RowChange, specOf, type View } from "../../../../src/store/index.ts";
import { isCanary } from "../../../support/tasks.ts";
import { hasLostOwner } from "./groups.ts";
import { satisfiesAll } from "./placement.ts";

/** Running tasks that were told to stop without a reason; `view` includes the changes. */
export function unjustifiedStops(changes: readonly RowChange[], view: View): readonly string[] {
  return changes
    .flatMap((change) => (isStop(change) ? [change.row] : []))
    .filter((task) => !hasReason(task, view))
    .map((task) => `task ${task.id} runs on node ${task.nodeId} and was told to stop`);
}

/** The nodes among `changes` that became DOWN. */
export function nodesMarkedDown(changes: readonly RowChange[]): readonly string[] {
  return changes.flatMap((change) => {
    if (change.table !== "node" || !change.row || !change.previous) return [];
    const isDown = change.row.status?.state === NodeState.DOWN;
    return isDown && change.previous.status?.state !== NodeState.DOWN ? [change.id] : [];
  });
}

type Stop = RowChange & { readonly table: "task"; readonly row: Task };

function isStop(change: RowChange): change is Stop {
  if (change.table !== "task" || !change.row || !change.previous) return false;
  const wasWanted = change.previous.desiredState <= TaskState.COMPLETE;
  return wasWanted && !isWanted(change.row) && change.row.status?.state === TaskState.RUNNING;
}

function hasReason(task: Task, view: View): boolean {
  const service = view.table("service").get(task.serviceId);
  const node = view.table("node").get(task.nodeId);
  if (!service || hasLostOwner(task, view)) return true;
  // The canary is one too many, or its node has been away.
  if (isCanary(task)) return true;
  if (service.imported?.isHeld || service.stoppedAt) return true;
  if (node?.status?.state !== NodeState.READY || node.spec?.availability === NodeAvailability.DRAIN) return true;
  const spec = specOf(view, service);
  if (!satisfiesAll(spec, node)) return true;
  const others = [...view.table("task").by("service", service.id)].filter(isWanted);
  if (spec.mode?.$case === "global") return others.some(({ nodeId }) => nodeId === task.nodeId);
  if (spec.mode?.$case !== "replicated" || others.some(({ slot }) => slot === task.slot)) return true;
  // The task was a surplus only if enough slots remain.
  return new Set(others.map(({ slot }) => slot)).size >= spec.mode.value.replicas;
}

function isWanted(task: Task): boolean {
  return task.desiredState <= TaskState.COMPLETE;
}
