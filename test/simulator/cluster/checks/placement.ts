// Checks that a task gets a node that fits at that moment. It counts again from the rows, in the simplest way.

import { type Node, NodeState, type Task, TaskState } from "../../../../src/gen/skep/v1/objects.ts";
import { NodeAvailability, PublishMode, type ServiceSpec } from "../../../../src/gen/skep/v1/specs.ts";
import { type RowChange, type TableName, taskSpecOf, type View } from "../../../../src/store/index.ts";
import { isCanary } from "../../../support/tasks.ts";
import { completesGroup } from "./groups.ts";
import { homeOf, staysUntilMoved } from "./homes.ts";

/** The wrong placements among `changes`; `view` includes the changes. */
export function misplacements(changes: readonly RowChange[], view: View): readonly string[] {
  return changes.flatMap((change) => {
    if (change.table !== "task" || !change.row) return [];
    const task = change.row;
    // A task of a global service has its node from the beginning. It still counts as placed only when the scheduler
    // confirms it.
    if (!isGiven(task) || (change.previous && isGiven(change.previous))) return [];
    return problems(task, view).map((problem) => `task ${task.id} was given node ${task.nodeId}: ${problem}`);
  });
}

/** Host ports that two tasks use on one node. */
export function doublePorts(view: View): readonly string[] {
  const holders = new Map<string, string>();
  const wrong: string[] = [];
  for (const task of view.table("task" satisfies TableName).all()) {
    if (!occupies(task)) continue;
    for (const port of hostPorts(taskSpecOf(view, task))) {
      const key = `${task.nodeId} ${port}`;
      const holder = holders.get(key);
      if (holder !== undefined) wrong.push(`tasks ${holder} and ${task.id} hold host port ${port} of one node`);
      holders.set(key, task.id);
    }
  }
  return wrong;
}

function problems(task: Task, view: View): readonly string[] {
  const node = view.table("node").get(task.nodeId);
  if (node === undefined) return ["it does not exist"];
  const spec = taskSpecOf(view, task);
  const tasksOnNode = [...view.table("task").by("node", node.id)].filter(occupies);
  const wrong: string[] = [];
  if (node.status?.state !== NodeState.READY) wrong.push("it is not READY");
  if (node.status?.suspended) wrong.push("it takes nothing new");
  const isPausedHome = node.spec?.availability === NodeAvailability.PAUSE && homeOf(task, view) === node.id;
  const isKept = staysUntilMoved(task, view);
  if (node.spec?.availability !== NodeAvailability.ACTIVE && !isPausedHome && !isKept && !completesGroup(task, view))
    wrong.push("it is not active");
  for (const kind of ["nanoCpus", "memoryBytes"] as const) {
    const used = tasksOnNode.reduce((sum, each) => sum + reservedResources(taskSpecOf(view, each), kind), 0);
    const isAsked = reservedResources(spec, kind) > 0;
    if (isAsked && used > (node.description?.resources?.[kind] ?? 0)) wrong.push(`${kind} ${used} are too many`);
  }
  for (const constraint of spec.task?.placement?.constraints ?? []) {
    if (!satisfies(constraint, node) && !isKept) wrong.push(`it does not satisfy ${constraint}`);
  }
  const max = spec.task?.placement?.maxReplicas ?? 0;
  const same = tasksOnNode.filter(
    (each) => each.serviceId === task.serviceId && each.desiredState <= TaskState.COMPLETE,
  );
  // A delayed replacement may get the node of its stranded task in the moment of that node's return.
  // It may also get the node of the task that stops for it now that it has its addresses. SlotsCheck sees that the two
  // never run together.
  // A canary may join the task that it is to replace, also in the write that places that task.
  const mayJoin = task.desiredState === TaskState.READY || isCanary(task);
  const givesWay = (each: Task): boolean =>
    (each.outage !== undefined && !each.outage.endedAt) || each.id === task.restart?.replaces;
  const isOwnCanary = (each: Task): boolean => isCanary(each) && each.restart?.replaces === task.id;
  const count = same.filter(
    (each) => !(each.slot === task.slot && ((mayJoin && givesWay(each)) || isOwnCanary(each))),
  ).length;
  if (max > 0 && count > max) wrong.push(`${count} replicas are more than ${max}`);
  return wrong;
}

function isGiven({ nodeId, status }: Task): boolean {
  const state = status?.state ?? TaskState.NEW;
  return nodeId !== "" && state >= TaskState.ASSIGNED && state <= TaskState.RUNNING;
}

/** Whether a node meets all placement constraints, for the forms that workloads use. */
export function satisfiesAll(spec: ServiceSpec, node: Node): boolean {
  return (spec.task?.placement?.constraints ?? []).every((constraint) => satisfies(constraint, node));
}

/** Whether a node meets a constraint. These forms are `node.id`, `node.hostname` and `node.labels.KEY`, with `==` and `!=`. */
function satisfies(constraint: string, { id, description, spec }: Node): boolean {
  const hostname = description?.hostname ?? "";
  const labels = spec?.annotations?.labels ?? {};
  const [, key = "", operator, value] = /^([\w.]+)\s*(==|!=)\s*(.+)$/.exec(constraint) ?? [];
  const actual =
    key === "node.id" ? id : key === "node.hostname" ? hostname : (labels[key.replace("node.labels.", "")] ?? "");
  return (actual === value) === (operator === "==");
}

function occupies(task: Task): boolean {
  const state = task.status?.state ?? TaskState.NEW;
  return task.nodeId !== "" && state >= TaskState.ASSIGNED && state <= TaskState.RUNNING;
}

function reservedResources(spec: ServiceSpec, kind: "nanoCpus" | "memoryBytes"): number {
  return spec.task?.resources?.reservations?.[kind] ?? 0;
}

function hostPorts(spec: ServiceSpec): readonly number[] {
  return (spec.endpoint?.ports ?? [])
    .filter(({ publishMode, publishedPort }) => publishMode === PublishMode.HOST && publishedPort > 0)
    .map(({ publishedPort }) => publishedPort);
}
