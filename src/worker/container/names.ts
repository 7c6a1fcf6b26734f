// The names and labels that mark a container as a task's: Docker's own, and Skep's.

import type { TaskAssignment } from "../../gen/skep/v1/dispatcher.ts";
import { confinedLabel, stackIn, withReplicaLabels } from "../../model/index.ts";
import type { NodeFacts } from "./facts.ts";

/** The cluster of a container: several daemons may share one engine. */
export const clusterLabel = "skep.cluster.id";
const nodeLabel = "com.docker.swarm.node.id";
export const taskLabel = "com.docker.swarm.task.id";
const nameLabel = "com.docker.swarm.task.name";
const serviceIdLabel = "com.docker.swarm.service.id";
const serviceNameLabel = "com.docker.swarm.service.name";

type Labels = Readonly<Record<string, string>>;
type Named = { readonly name: string; readonly labels: Labels };

/**
 * `web.1.<task id>`, or with the node's id instead of the number in a global service. It is the container's name, so a
 * second create finds the first container.
 */
export function taskName(task: TaskAssignment, nodeId: string): string {
  return `${task.serviceName}.${slotName(task, nodeId)}.${task.id}`;
}

/** The slot as templates and names show it: its number, or the node's id for a global service. */
export function slotName(task: TaskAssignment, nodeId: string): string {
  return task.slot > 0 ? String(task.slot) : nodeId;
}

/** The labels by which the engine finds this node's containers. */
export function ownLabels(node: Pick<NodeFacts, "nodeId" | "clusterId">): Readonly<Record<string, string>> {
  return { [nodeLabel]: node.nodeId, [clusterLabel]: node.clusterId };
}

/** False for a standalone container that has the labels from its image, which was committed from a task's container. */
export function hasTaskName(container: Named): boolean {
  return container.name === container.labels[nameLabel] || taskInName(container) !== undefined;
}

/** The task that has the container. Labels cannot change, so a task that adopts a container shows only in its name. */
export function taskIdOf(container: Named): string {
  return taskInName(container) ?? container.labels[taskLabel] ?? "";
}

function taskInName({ name, labels }: Named): string | undefined {
  // `web.1.<task id>` gives `web.1` and the ID. The labels, which name the task that created the container, must have
  // the same service and slot.
  const [, slot, taskId] = /^(.+)\.([a-z0-9]{25})$/.exec(name) ?? [];
  return labels[nameLabel] === `${slot}.${labels[taskLabel]}` ? taskId : undefined;
}

/** The node that made a container. */
export function nodeFromLabels(labels: Labels): Pick<NodeFacts, "nodeId" | "clusterId"> {
  return { nodeId: labels[nodeLabel] ?? "", clusterId: labels[clusterLabel] ?? "" };
}

/** The task of a container. The slot is 0 in a global service. */
export function taskFromLabels(
  labels: Labels,
): Pick<TaskAssignment, "serviceId" | "serviceName" | "slot"> & { taskId: string } {
  const slot = labels[nameLabel]?.split(".").at(-2) ?? "";
  return {
    taskId: labels[taskLabel] ?? "",
    serviceId: labels[serviceIdLabel] ?? "",
    serviceName: labels[serviceNameLabel] ?? "",
    slot: slot === labels[nodeLabel] ? 0 : Number(slot),
  };
}

/** The user's labels, then Docker's, then Skep's. So nobody can override the labels that identify a container. */
export function containerLabels(task: TaskAssignment, node: NodeFacts): Readonly<Record<string, string>> {
  return {
    ...withReplicaLabels(task.spec?.container?.labels ?? {}, task.slot, task.serviceLabels),
    "com.docker.swarm.task": "",
    [taskLabel]: task.id,
    [nameLabel]: taskName(task, node.nodeId),
    [serviceIdLabel]: task.serviceId,
    [serviceNameLabel]: task.serviceName,
    // Marks the container of a deployer who is limited to some stacks, with the name of its stack.
    ...(task.deployerStacks && { [confinedLabel]: stackIn(task.serviceLabels) ?? "" }),
    ...ownLabels(node),
  };
}
