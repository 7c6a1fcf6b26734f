// Decides which nodes are asked for which logs. Pure.

import { millis, SwarmError } from "../../base/index.ts";
import type { LogReadOptions } from "../../gen/skep/v1/logs.ts";
import { type Node, NodeState, type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import { firstSessionMs, type LogSelector, stateOf, wasUpAfter } from "../../model/index.ts";
import { mayHaveRunOn, type View } from "../../store/index.ts";

export interface LogSubject {
  readonly selector: LogSelector;
  readonly read: LogReadOptions;
}

export interface Targets {
  /** Node ids, each with one of its requested tasks: a warning about the node is shown as a line of this task. */
  readonly nodes: ReadonlyMap<string, string>;
  /** Tasks that have no node yet. */
  readonly unscheduled: readonly string[];
  /** Whether the requested service or task is gone, so that no more lines can come. */
  readonly isGone: boolean;
}

/** The nodes to ask. Without `follow`, tasks that never ran or are about to be deleted do not count. */
export function targetsOf(view: View, { selector, read }: LogSubject): Targets {
  const tasks = matching(view, selector).filter((task) => mayHaveLogs(view, task, selector, read.follow));
  const nodes = new Map<string, string>();
  for (const { id, nodeId } of tasks) if (nodeId !== "") nodes.getOrInsert(nodeId, id);
  const isGone = tasks.length === 0 && !view.table("service").get(selector.id);
  // Nodes retain the logs of deleted tasks, also of earlier services with this name, so any node may have lines.
  if (readsPast({ selector, read }) && !(isGone && read.follow)) {
    const fromMs = Math.max(Number(read.since) * 1000, selector.createdMs ?? 0);
    const ids = [selector.id, ...(selector.namesakeIds ?? [])];
    // A node that is up knows best whether it has lines of deleted tasks.
    const mayHaveLines = (node: Node) =>
      node.status?.state !== NodeState.DOWN || mayHaveRunOn(view, ids, node.id, fromMs);
    for (const node of [...view.table("node").all()].filter(wasUpAfter(fromMs)))
      if (node.description && mayHaveLines(node)) nodes.getOrInsert(node.id, tasks[0]?.id ?? "");
  }
  return { nodes, unscheduled: tasks.filter((task) => task.nodeId === "").map((task) => task.id), isGone };
}

/** Whether a node's lines of a task go to the client. Throws if the task is another node's (L1). */
export function mayPublish(view: View, { selector, read }: LogSubject, nodeId: string, taskId: string): boolean {
  const task = view.table("task").get(taskId);
  if (task && !isSelected(task, selector)) return false;
  if (task && task.nodeId !== nodeId) {
    const message = `task ${taskId} is not assigned to node ${nodeId}: the node may not publish its logs`;
    throw new SwarmError("PermissionDenied", message);
  }
  // The task's row may be deleted, so only the form of its ID can be checked.
  if (readsPast({ selector, read })) return /^[\w-]{1,64}$/.test(taskId);
  // A client that looks up a task which is deleted, or about to be, would find nothing.
  return task !== undefined && task.desiredState !== TaskState.REMOVE;
}

export function isSelected(task: Task, { kind, id, namesakeIds = [] }: LogSelector): boolean {
  return kind === "service" ? task.serviceId === id || namesakeIds.includes(task.serviceId) : task.id === id;
}

/**
 * Whether a node that has retained logs only since `beganMs` may lack lines of the period. It lacks none from before it
 * or the service existed, and none from a time of which the service still has all tasks.
 */
export function mayLackLines(view: View, { selector, read }: LogSubject, node: Node, beganMs: number): boolean {
  const slots = Map.groupBy(matching(view, selector), ({ slot, nodeId }) => slot || nodeId);
  const firsts = [...slots.values()].map((tasks) => Math.min(...tasks.map(({ meta }) => millis(meta?.createdAt))));
  // Lines can be missing only up to here: afterwards the node retained them, or each slot still has its tasks.
  const untilMs = Math.min(beganMs, slots.size > 0 ? Math.max(...firsts) : beganMs);
  const existedMs = Math.max(selector.createdMs ?? Infinity, millis(node.meta?.createdAt)) + firstSessionMs;
  return Math.max(Number(read.since) * 1000, existedMs) < untilMs;
}

/** Whether the request includes the lines of tasks that are deleted. */
function readsPast({ selector, read }: LogSubject): boolean {
  return selector.kind === "service" && Boolean(read.retained || read.filter?.failed);
}

function matching(view: View, { kind, id }: LogSelector): readonly Task[] {
  if (kind === "service") return [...view.table("task").by("service", id)];
  const task = view.table("task").get(id);
  return task === undefined ? [] : [task];
}

function mayHaveLogs(view: View, task: Task, selector: LogSelector, follow: boolean): boolean {
  const state = stateOf(task);
  // The task's node was removed, or was down for a day. Nobody will ever get its lines, so clients are not told each
  // time.
  const isLost = state === TaskState.ORPHANED || (task.nodeId !== "" && !view.table("node").get(task.nodeId));
  if (selector.kind === "service" && isLost) return false;
  // A client that follows the logs, or names the task, also waits for a task that has not run yet.
  if (follow || selector.kind === "task") return true;
  // A rollback stops tasks that have no node yet.
  return task.nodeId !== "" && state >= TaskState.RUNNING && task.desiredState !== TaskState.REMOVE;
}
