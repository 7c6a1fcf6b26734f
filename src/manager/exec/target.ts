// Chooses the task in which a command runs. Pure.

import { SwarmError } from "../../base/index.js";
import { type Node, NodeState, type Task, TaskState } from "../../gen/skep/v1/objects.js";
import {
  createdAtMs,
  type ExecRequest,
  isTerminal,
  isWanted,
  shownSlot,
  stateOf,
  taskName,
} from "../../model/index.js";
import { agentCan, type View } from "../../store/index.js";

export interface ExecTarget {
  readonly taskId: string;
  readonly taskName: string;
  readonly containerId: string;
  readonly nodeId: string;
  readonly nodeName: string;
}

/** Chooses a matching task: one with a usable node, that is not being stopped, is healthy, and has the lowest slot. */
export function chooseExecTarget(view: View, { serviceId, slot, command }: ExecRequest): ExecTarget {
  const service = view.table("service").get(serviceId)?.name ?? serviceId;
  const mayHaveExited = ["read", "stat", "export", "image"].includes(command.copy?.operation ?? "");
  const found = [...view.table("task").by("service", serviceId)].flatMap((task) => {
    const node = view.table("node").get(task.nodeId);
    return node && hasContainer(task, mayHaveExited) && matches(slot, task, node)
      ? [{ task, node, rank: rankOf(task, node) }]
      : [];
  });
  const [best] = found.sort(
    (a, b) => a.rank - b.rank || a.task.slot - b.task.slot || createdAtMs(b.task) - createdAtMs(a.task),
  );
  if (best === undefined) {
    const name = slot === "" ? service : `${service}.${slot}`;
    throw new SwarmError("NotFound", `${name} has no running task: 'skep service ps ${service}' shows the tasks`);
  }
  const { task, node } = best;
  const name = taskName(service, task);
  const nodeName = node.description?.hostname || node.id;
  const lacksTool = (command.detaches || command.copy?.path === "") && !agentCan(node, "composeTools");
  const blocker = unusableReason(node) ?? (lacksTool && "which needs Skep 0.8 or newer for this");
  if (blocker) throw new SwarmError("FailedPrecondition", `task ${name} is on node ${nodeName}, ${blocker}`);
  return {
    taskId: task.id,
    taskName: name,
    containerId: task.status?.container?.containerId ?? "",
    nodeId: node.id,
    nodeName,
  };
}

/** Whether a container runs. A container that is not healthy yet counts too, because users want to find out why. */
function hasContainer(task: Task, mayHaveExited: boolean): boolean {
  const state = stateOf(task);
  return (
    (state === TaskState.RUNNING || state === TaskState.STARTING || (mayHaveExited && isTerminal(state))) &&
    Boolean(task.status?.container?.containerId)
  );
}

function matches(slot: string, task: Task, node: Node): boolean {
  if (task.slot > 0 && /^\d+$/.test(slot)) return Number(slot) === shownSlot(task);
  return ["", node.id, node.description?.hostname, taskName("", task).slice(1)].includes(slot);
}

function rankOf(task: Task, node: Node): number {
  if (isTerminal(stateOf(task))) return 4;
  if (unusableReason(node)) return 3;
  if (!isWanted(task)) return 2;
  return stateOf(task) === TaskState.RUNNING ? 0 : 1;
}

function unusableReason(node: Node): string | undefined {
  return node.status?.state === NodeState.DOWN ? "which is down" : undefined;
}
