// Finds out what delays a task that has a node: the node, the restart delay, or the task it replaces. This is
// computed on demand, and is not stored.

import { millis, wallTime } from "../../base/index.ts";
import { type Network, type Node, NodeState, type Service, type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import { NodeAvailability, type ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { isServing, replacementOf } from "../replacement.ts";
import { defaultStopGracePeriod } from "../services/defaults.ts";
import { isStaged, stagedText } from "../services/staging.ts";
import { longDrainMs } from "./connection-draining.ts";
import { createdAtMs, isOnNode, isWanted, stateOf, statusAtMs } from "./task.ts";

/** The extra time that a replacement waits, after the drain time and the stop grace period of the old task. */
const stopWaitMaxMs = 60_000;

/** The total wait for a task made from this spec. Docker waits a minute, however long the grace period is. */
export function stopTimeoutMs(taskSpec: ServiceSpec | undefined, task?: Task): number {
  const container = taskSpec?.task?.container;
  const graceMs = millis(container?.stopGracePeriod ?? defaultStopGracePeriod);
  const hooksMs = container?.hooks?.preStop.length ? hooksTimeoutMs : 0;
  return (
    stopWaitMaxMs +
    longDrainMs(taskSpec) +
    hooksMs +
    Math.max(graceMs, 1000 * (task?.stopOverride?.timeoutSeconds ?? 0))
  );
}

/** @limit Services: time for all `post_start` hooks of a container, and for all its `pre_stop` hooks */
export const hooksTimeoutMs = 10 * 60_000;

/** The scheduler's reason for a task that needs no node yet. */
export const replacingReason = "waiting for the task it replaces to stop";

export interface WaitReason {
  readonly stage: "node" | "restart" | "predecessor" | "move";
  readonly reason: string;
  /** Wall time at which the task may start in any case; undefined if it is unknown. */
  readonly untilMs: number | undefined;
}

/** The replaced task, with its spec and its node, as far as they are known. */
export interface Predecessor {
  readonly task: Task;
  readonly taskSpec?: ServiceSpec | undefined;
  readonly node: Node | undefined;
}

/**
 * Explains a task between ASSIGNED and RUNNING that has not been told to stop. `full`: a network that has no free
 * address for the task's node.
 */
export function waitReasonOf(
  task: Task,
  node: Node | undefined,
  predecessor: Predecessor | undefined,
  full?: Network,
  service?: Service,
): WaitReason {
  const reason =
    nodeReason(task, node) ??
    (full &&
      `network ${full.name} has no free address for the task's node (${full.allocation?.subnet ?? "no subnet"})`);
  if (reason !== undefined) return { stage: "node", reason, untilMs: undefined };
  const isDelayed = stateOf(task) === TaskState.READY && task.desiredState < TaskState.RUNNING;
  // A *staged* service is being migrated from Docker Swarm, and may not start yet.
  if (isDelayed && isStaged(service)) return { stage: "move", reason: stagedText, untilMs: undefined };
  return (isDelayed ? waitAtReady(task, predecessor) : undefined) ?? waitForNode(task);
}

/** Why the task's node cannot start it; undefined when it can. */
function nodeReason(task: Task, node: Node | undefined): string | undefined {
  if (node === undefined) return `its node ${task.nodeId} was removed`;
  const { state, suspended, message } = node.status ?? { state: NodeState.UNKNOWN, suspended: false, message: "" };
  if (state !== NodeState.READY) return `its node ${nodeName(node)} is not ready: ${message || "no reason given"}`;
  if (suspended) return `its node ${nodeName(node)} is not starting new tasks: ${message}`;
  return undefined;
}

/**
 * For a task that waits until the one it replaces has stopped, with or without a node of its own. Undefined: it does
 * not wait for that.
 */
export function predecessorWait(task: Task, predecessor: Predecessor | undefined): WaitReason | undefined {
  if (task.desiredState !== TaskState.READY || predecessor === undefined) return undefined;
  const at = predecessor.node === undefined ? "" : ` on ${nodeName(predecessor.node)}`;
  if (stopsAfterPull(task, predecessor)) {
    const reason = `the task it replaces, ${predecessor.task.id}${at}, keeps running until its node has pulled the new image`;
    return { stage: "predecessor", reason, untilMs: undefined };
  }
  if (!isStopping(predecessor)) return undefined;
  const toldAtMs = Math.max(createdAtMs(task), statusAtMs(task));
  return {
    stage: "predecessor",
    reason: `the task it replaces, ${predecessor.task.id}${at}, is stopping`,
    untilMs: Math.max(
      toldAtMs + stopTimeoutMs(predecessor.taskSpec, predecessor.task),
      millis(task.restart?.notBefore),
    ),
  };
}

function waitAtReady(task: Task, predecessor: Predecessor | undefined): WaitReason {
  const delay = predecessorWait(task, predecessor);
  if (delay !== undefined) return delay;
  const notBefore = task.restart?.notBefore;
  if (notBefore === undefined) return { stage: "restart", reason: "its start is delayed", untilMs: undefined };
  return {
    stage: "restart",
    reason: `its restart delay lasts until ${timeText(millis(notBefore))}`,
    untilMs: millis(notBefore),
  };
}

/** The wait of a task on which its node is working. */
function waitForNode(task: Task): WaitReason {
  const message = task.status?.message ?? "";
  const isUnreported = stateOf(task) === TaskState.ASSIGNED || message === "";
  return {
    stage: "node",
    reason: isUnreported ? "its node has not reported its status yet" : message,
    untilMs: undefined,
  };
}

/**
 * Whether a stop-first update keeps the old task running until the new image is pulled. The new task has no node
 * meanwhile, because it may need the old one's capacity. Rebalances and drains do not wait like this.
 */
function stopsAfterPull(task: Task, { task: old, node }: Predecessor): boolean {
  if (stateOf(task) >= TaskState.ASSIGNED || old.revision === task.revision || !isServing(old)) return false;
  return replacementOf(task)?.cause !== "rebalance" && node?.spec?.availability !== NodeAvailability.DRAIN;
}

function isStopping({ task, node }: Predecessor): boolean {
  return !isWanted(task) && isOnNode(task) && node?.status?.state !== NodeState.DOWN;
}

/** The name that users see for a node: its hostname, otherwise its id. */
export function nodeName(node: Node): string {
  return node.description?.hostname || node.id;
}

/** The time of day, to the second. */
function timeText(ms: number): string {
  return `${new Date(wallTime(ms).seconds * 1000).toISOString().slice(11, 19)} UTC`;
}
