// Reconciles a global service over its nodes: one task on each node that should have one, and none elsewhere (R-211 to
// A global job works the same way, but its tasks end.

import type { Node, Task } from "../../../gen/skep/v1/objects.ts";
import { TaskState } from "../../../gen/skep/v1/objects.ts";
import { NodeAvailability } from "../../../gen/skep/v1/specs.ts";
import { hasDiskFault, isGlobal, isJob, isOnNode, isWanted, stateOf } from "../../../model/index.ts";
import { removeStep, type Step, stopStep } from "../action.ts";
import { newSlotTask } from "../new-task.ts";
import { beginUpdate } from "../replacement/rules.ts";
import { type Slot, type Slots, slotsOf } from "../replicated/slots.ts";
import { hasUpdate, isLost, isTaskDirty, type ServiceContext } from "../service-context.ts";
import type { SlotRef } from "../slot-ref.ts";
import { nodeEligibility } from "./place.ts";

/** Checks all nodes: after the service changed, and when a leader begins. It makes no task while `mayGrow` is false. */
export function reconcileAllNodes(context: ServiceContext, slots: Slots, mayGrow = true): readonly Step[] {
  const steps: Step[] = [];
  const live = new Set(slots.live.map(({ nodeId }) => nodeId));
  const dead = new Map(slots.dead.map(({ nodeId, tasks }) => [nodeId, tasks]));
  for (const node of context.nodes()) {
    // A node's eligibility is "wanted" if it should get a task, and "none" if it may have none. Any other node, such as
    // a paused one, keeps its task but gets no new one.
    if (mayGrow && !live.has(node.id) && nodeEligibility(context, node) === "wanted")
      steps.push(create(context, node.id, dead.get(node.id) ?? []));
  }
  for (const slot of slots.live) steps.push(...evictTasks(context, slot.nodeId, slot.tasks, isWanted));
  for (const { nodeId, tasks } of slots.dead) steps.push(...evictTasks(context, nodeId, tasks, isWanted));
  return steps.filter((step) => step.length > 0);
}

/**
 * Checks one node, after it or a task on it changed. Running tasks that no longer fit are left to the constraint
 * enforcer, whose rejection gives users the reason. Only tasks without a container are told to stop here.
 */
export function reconcileNode(context: ServiceContext, ref: SlotRef, tasks: readonly Task[]): readonly Step[] {
  const steps = evictTasks(context, ref.nodeId, tasks, (task) => isWanted(task) && !isOnNode(task));
  const [slot] = slotsOf(context, tasks).live;
  if (nodeEligibility(context, context.node(ref.nodeId)) === "wanted") {
    if (slot === undefined) steps.push(create(context, ref.nodeId, tasks));
    else if (mayUpdate(context, slot) && missedUpdate(context, slot)) steps.push(beginUpdate(context, slot));
  }
  return steps.filter((step) => step.length > 0);
}

/** Whether an update may change a slot: in a global service, not while its node is paused, DOWN or without a disk. */
export function mayUpdate(context: ServiceContext, { nodeId }: Pick<Slot, "nodeId">): boolean {
  if (!isGlobal(context.spec)) return true;
  const node = context.node(nodeId);
  return node !== undefined && nodeEligibility(context, node) === "wanted" && !hasDiskFault(node);
}

/** A task that the node got before its pause still starts. One that it did not get waits, and no update waits for it. */
export function isStartingOnPausedNode(context: ServiceContext, { nodeId, replica }: Slot): boolean {
  const node = context.node(nodeId);
  if (node?.spec?.availability !== NodeAvailability.PAUSE || isLost(node) || hasDiskFault(node)) return false;
  return replica.some((task) => isWanted(task) && isOnNode(task) && stateOf(task) < TaskState.RUNNING);
}

/**
 * Whether an update must begin now that the node is active again. That is the case if the spec changed while all nodes
 * with a task were paused, or if the last update has ended while the node was silent.
 */
export function awaitsUpdate(context: ServiceContext, ref: SlotRef, tasks: readonly Task[]): boolean {
  if (hasUpdate(context.service) || isJob(context.spec) || !mayUpdate(context, ref)) return false;
  return slotsOf(context, tasks).live.some((slot) => isOutdated(context, slot) && !missedUpdate(context, slot));
}

/** Stops the tasks that `isSelected` selects if the node may have none. If the node is gone, its history goes, too. */
function evictTasks(
  context: ServiceContext,
  nodeId: string,
  tasks: readonly Task[],
  isSelected: (task: Task) => boolean,
): Step[] {
  const node: Node | undefined = context.node(nodeId);
  if (node === undefined) return tasks.map(removeStep);
  if (nodeEligibility(context, node) !== "none") return [];
  return tasks.filter((task) => isSelected(task) && stateOf(task) !== TaskState.COMPLETE).map(stopStep);
}

function create(context: ServiceContext, nodeId: string, others: readonly Task[]): Step {
  return [{ kind: "create", task: newSlotTask(context, { slot: 0, nodeId }, others) }];
}

/**
 * Whether an update ended while this node was paused. The node's task is then updated at once, as in Docker. Silent nodes
 * often return together, so their running tasks wait for an update with its parallelism.
 */
function missedUpdate(context: ServiceContext, slot: Slot): boolean {
  const hasUpdateEnded = context.service.updateStatus !== undefined && !hasUpdate(context.service);
  // A sidecar (`followsOwner`) is exempt, because its tasks follow those of its owner.
  if (!hasUpdateEnded || context.group?.followsOwner) return false;
  const wasSilent = slot.replica.some(({ outage }) => outage);
  if (wasSilent && !isJob(context.spec)) return false;
  return isOutdated(context, slot);
}

/** Whether none of the slot's tasks has the service's current spec. */
function isOutdated(context: ServiceContext, slot: Slot): boolean {
  return slot.replica.every((task) => isTaskDirty(context, task));
}
