// Reads from the rows which task replaces which, and the role of each task in its slot. The rules that act on this are
// in manager/orchestrator/replacement/rules.ts.

import { type Task, TaskState } from "../gen/skep/v1/objects.ts";
import { isLive, isOnNode, isReady, isWanted, stateOf } from "./tasks/task.ts";

export type ReplacementCause = "canary" | "outage" | "fallback" | "move" | "drain" | "rebalance" | "update" | "restart";

export interface Replacement {
  /** The id of the old task. Its row may be gone. */
  readonly of: string;
  readonly cause: ReplacementCause;
}

/**
 * - `replica`: the task is wanted, and counts for its slot. A slot has two while a candidate starts beside the old task.
 * - `stranded`: the task is wanted, but waits for its node to return. Its state is the last that the node reported.
 * - `retired`: the task was told to stop.
 * - `canary`: the task never counts for its slot, also after it was told to stop. A promotion makes it a replica.
 */
export type TaskRole = "replica" | "stranded" | "retired" | "canary";

export function roleOf(task: Task): TaskRole {
  if (causeOf(task) === "canary") return "canary";
  if (!isWanted(task)) return "retired";
  // `outage` is set when the task's node goes Down, and gets `endedAt` when the node returns.
  return task.outage !== undefined && task.outage.endedAt === undefined && isOnNode(task) ? "stranded" : "replica";
}

/** Whether the task is wanted and not stranded: a replica, or a canary that was not told to stop. */
export function isActive(task: Task): boolean {
  return isWanted(task) && roleOf(task) !== "stranded";
}

/** The wanted tasks of one slot. */
export interface SlotTasks {
  /** The slot's current task, and its candidate during a replacement. */
  readonly replicas: readonly Task[];
  readonly stranded: readonly Task[];
  readonly canary: Task | undefined;
}

export function readSlot(tasks: readonly Task[]): SlotTasks {
  return {
    replicas: tasks.filter((task) => roleOf(task) === "replica"),
    stranded: tasks.filter((task) => roleOf(task) === "stranded"),
    canary: tasks.find((task) => roleOf(task) === "canary" && isWanted(task)),
  };
}

/** Whether each replica has one task, which runs. */
export function runsEachReplica(tasks: readonly Task[], replicas: number): boolean {
  const slots = new Set(tasks.map(({ slot }) => slot));
  return tasks.length === replicas && slots.size === replicas && tasks.every(isRunning);
}

/** A stranded task only ran when its node last reported. */
export function isRunning(task: Task): boolean {
  return isReady(task) && roleOf(task) !== "stranded";
}

/**
 * Whether the task still serves, but is about to stop: its replacement in `slot` (desired state READY) is being
 * prepared, and waits for it.
 */
export function isGivingWay(task: Task, slot: Iterable<Task>): boolean {
  if (!isServing(task)) return false;
  for (const other of slot) if (other.desiredState === TaskState.READY && isLive(other)) return true;
  return false;
}

/** Whether the task is a replica that runs and is meant to. It may be unhealthy. */
export function isServing(task: Task): boolean {
  return stateOf(task) === TaskState.RUNNING && task.desiredState === TaskState.RUNNING && roleOf(task) === "replica";
}

/** Undefined for the first task of a slot. */
export function replacementOf(task: Task): Replacement | undefined {
  const cause = causeOf(task);
  return cause && { of: replacedIdOf(task), cause };
}

/** The id of the task whose place this task takes. Empty for the first task of a slot. */
export function replacedIdOf(task: Task | undefined): string {
  // A task that is being built has its restart record first.
  return task?.replacement?.of ?? task?.restart?.replaces ?? "";
}

/** The node for which a rebalance made the task. */
export function targetNodeOf(task: Task | undefined): string | undefined {
  return task?.targetNodeId;
}

export function asReplacement(task: Task, replacement: Replacement): Task {
  return { ...task, replacement, restart: task.restart && { ...task.restart, replaces: replacement.of } };
}

function causeOf(task: Task): ReplacementCause | undefined {
  return task.replacement?.cause as ReplacementCause | undefined;
}
