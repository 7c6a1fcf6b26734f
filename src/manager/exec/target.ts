// Chooses the task in which a command runs. Pure.

import { SwarmError } from "../../base/index.ts";
import { type Node, NodeState, type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import {
  containerHolder,
  createdAtMs,
  type ExecRequest,
  isTerminal,
  isWanted,
  keepsContainers,
  sharesContainer,
  shownSlot,
  stateOf,
  taskName,
  writtenDataOf,
} from "../../model/index.ts";
import { specOf, taskSpecOf, type View } from "../../store/index.ts";

export interface ExecTarget {
  readonly taskId: string;
  readonly taskName: string;
  readonly containerId: string;
  readonly nodeId: string;
  readonly nodeName: string;
  readonly hasEnded?: true;
}

/** Chooses a matching task: one with a usable node, that is not being stopped, is healthy, and has the lowest slot. */
export function chooseExecTarget(view: View, { serviceId, slot, command }: ExecRequest): ExecTarget {
  const service = view.table("service").get(serviceId)?.name ?? serviceId;
  // Reading files also works in a container that has exited.
  const onlyReads = ["read", "stat", "export", "image"].includes(command.copy?.operation ?? "");
  const found = [...view.table("task").by("service", serviceId)].flatMap((task) => {
    const node = view.table("node").get(task.nodeId);
    const mayHaveExited = onlyReads || (command.copy?.operation === "write" && keepsWrites(view, task));
    if (!node || !hasContainer(task, mayHaveExited) || !matches(slot, task, node)) return [];
    return [{ task, node, rank: rankOf(task, node) }];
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
  const blocker = unusableReason(node);
  if (blocker) throw new SwarmError("FailedPrecondition", `task ${name} is on node ${nodeName}, ${blocker}`);
  return {
    taskId: task.id,
    taskName: name,
    containerId: task.status?.container?.containerId ?? "",
    nodeId: node.id,
    nodeName,
    ...(isTerminal(stateOf(task)) && { hasEnded: true }),
  };
}

/** Whether the replica has ended, and its next start uses this task's container with the data that it has now. */
function keepsWrites(view: View, task: Task): boolean {
  const service = view.table("service").get(task.serviceId);
  // The tasks of a global service have slot 0, and differ by their node.
  const isSameReplica = ({ slot, nodeId }: Task) => slot === task.slot && (slot > 0 || nodeId === task.nodeId);
  const tasks = [...view.table("task").by("service", task.serviceId)].filter(isSameReplica);
  if (!service || !tasks.every((each) => isTerminal(stateOf(each)))) return false;
  const spec = specOf(view, service);
  // A volume's home is the node that has its data. A write elsewhere, or during a move, would be lost.
  const isAtHome = writtenDataOf(spec, service.id).every(({ id }) => {
    const row = view.table("volume").get(id);
    if (row?.move) return false;
    return !row?.home || row.home === task.nodeId;
  });
  // A Compose project reuses a container across tasks. The holder is the task whose container the next one would get.
  const holder = containerHolder(tasks.sort((a, b) => createdAtMs(a) - createdAtMs(b)));
  if (!isAtHome || holder !== task) return false;
  return keepsContainers(spec) && sharesContainer(service, taskSpecOf(view, task), spec);
}

/** Whether a container runs. A container that is not healthy yet counts too, because users want to find out why. */
function hasContainer(task: Task, mayHaveExited: boolean): boolean {
  const state = stateOf(task);
  if (!task.status?.container?.containerId) return false;
  if (isTerminal(state)) return mayHaveExited;
  return state === TaskState.RUNNING || state === TaskState.STARTING;
}

/** `slot` is what follows the dot in `web.2`: a number, a node, or the rest of a task's name. Empty: any task. */
function matches(slot: string, task: Task, node: Node): boolean {
  if (task.slot > 0 && /^\d+$/.test(slot)) return Number(slot) === shownSlot(task);
  return ["", node.id, node.description?.hostname, taskName("", task).slice(1)].includes(slot);
}

/** Lower is better. */
function rankOf(task: Task, node: Node): number {
  if (isTerminal(stateOf(task))) return 4;
  if (unusableReason(node)) return 3;
  if (!isWanted(task)) return 2;
  return stateOf(task) === TaskState.RUNNING ? 0 : 1;
}

function unusableReason(node: Node): string | undefined {
  return node.status?.state === NodeState.DOWN ? "which is down" : undefined;
}
