// Finds the new task whose image the node of an old task should pull, and the state of that pull.
//
// A new task that fits on no node may need the resources of the task that it replaces. The old task's node then pulls
// the new image first, so that a wrong tag stops nothing. The dispatcher requests the pull, and the orchestrator reads
// its result.

import { type Task, TaskState, UpdateState, WaitStage } from "../gen/skep/v1/objects.ts";
import { effectiveUpdateConfig, isServing, mayNeedImage, roleOf, stateOf } from "../model/index.ts";
import { servingTaskBeside, taskSpecOf } from "./joins.ts";
import { slotKeyOf } from "./schema.ts";
import type { View } from "./view.ts";

/** `done`: the node has the image, needs none, or cannot tell. */
export type PullState = { readonly kind: "pulling" | "done" } | { readonly kind: "failed"; readonly error: string };

/** Whether the scheduler has found no node for the task. */
export function lacksNode(task: Task): boolean {
  return roleOf(task) === "replica" && stateOf(task) === TaskState.PENDING && task.wait?.stage === WaitStage.SCHEDULER;
}

/** The candidate whose image the node of the old task must pull and report. */
export function successorToPullFor(view: View, old: Task): Task | undefined {
  if (!isServing(old)) return undefined;
  for (const other of view.table("task").by("slot", slotKeyOf(old)))
    if (lacksNode(other) && mayTakeRoom(view, other) && needsImage(view, old, other)) return other;
  return undefined;
}

/** How far the node of the old task is with the image of a candidate that lacks a node. */
export function pullStateOf(view: View, old: Task, candidate: Task): PullState {
  if (!isServing(old) || !needsImage(view, old, candidate)) return { kind: "done" };
  const pull = old.status?.container?.successorPull;
  if (pull?.successorId !== candidate.id || pull.progress !== undefined) return { kind: "pulling" };
  return pull.error === "" ? { kind: "done" } : { kind: "failed", error: pull.error };
}

/** The id of the node that still pulls the image of a candidate which lacks a node. */
export function pullingNodeFor(view: View, candidate: Task): string | undefined {
  const old = lacksNode(candidate) && mayTakeRoom(view, candidate) ? servingTaskBeside(view, candidate) : undefined;
  return old && pullStateOf(view, old, candidate).kind === "pulling" ? old.nodeId : undefined;
}

/**
 * Whether the old task may be stopped to make capacity for its *candidate*, the task that is to replace it. It may
 * under stop-first, where the candidate waits as READY, and if Skep chose the order. An explicit start-first forbids
 * it.
 */
function mayTakeRoom(view: View, candidate: Task): boolean {
  const state = view.table("service").get(candidate.serviceId)?.updateStatus?.state;
  const { isDefaultOrder } = effectiveUpdateConfig(taskSpecOf(view, candidate), state === UpdateState.ROLLBACK_STARTED);
  return candidate.desiredState === TaskState.READY || isDefaultOrder;
}

function needsImage(view: View, old: Task, candidate: Task): boolean {
  const node = view.table("node").get(old.nodeId);
  return node !== undefined && mayNeedImage(node, taskSpecOf(view, old), taskSpecOf(view, candidate));
}
