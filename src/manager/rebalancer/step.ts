// Tells whether one step of a rebalance, which moves one slot's task to another node, is still under way, is done, has
// failed or was cancelled. The orchestrator starts and stops its tasks. Pure.
//
// For example, a step moves `web.2` from h1 to h2:
//
// 1. The step has no `taskId` yet. It waits for the orchestrator to create the new task.
// 2. It waits while the old task runs. If the new task ends or h2 goes down, it has failed.
// 3. The old task stops. The step is done once the new one has run for the update's monitor period and delay.

import { humanDuration } from "../../base/index.ts";
import {
  NodeState,
  type RequestedStep,
  type Service,
  type Task,
  TaskState,
  WaitStage,
} from "../../gen/skep/v1/objects.ts";
import {
  effectiveUpdateConfig,
  isOnNode,
  isResponsive,
  isRunning,
  isTerminal,
  isWanted,
  readSlot,
  replacementOf,
  replicasOf,
  runsEachReplica,
  stateOf,
} from "../../model/index.ts";
import { slotKey, specOf, startTimeoutMsOf, type View } from "../../store/index.ts";
import { rolloutBlocker, wantedTasks } from "./subjects.ts";

/**
 * A new task has this long to run.
 * @limit Services: timeout for a rebalanced task to start, or its own startup timeout if longer
 */
export const stepDeadlineMs = 10 * 60_000;

export type Outcome =
  | { readonly kind: "wait" }
  | { readonly kind: "done" }
  /** `keepsOld`: the old task still runs. `why` is a clause without a full stop. */
  | { readonly kind: "failed" | "cancelled"; readonly why: string; readonly keepsOld?: boolean };

/** Measured by this leader. */
export interface StepAges {
  readonly stepMs: number;
  /** Since the new task runs; 0 before that. */
  readonly runningMs: number;
}

const wait: Outcome = { kind: "wait" };

export function outcomeOf(view: View, service: Service, step: RequestedStep, ages: StepAges): Outcome {
  const slot = [...view.table("task").by("slot", slotKey(service.id, step.slot, ""))];
  if (service.revision !== step.revision || !slot.some(isWanted))
    return { kind: "cancelled", why: "the service has changed" };
  const task = slot.find(({ id }) => id === step.taskId);
  const old = oldTaskOf(step, slot);
  const keepsOld = old !== undefined && isWanted(old) && isRunning(old);
  const blocker = rolloutBlocker(view, service, []);
  if (blocker !== undefined) return { kind: "cancelled", why: blocker.text, keepsOld };
  const incomplete = { kind: "cancelled", why: "not all of its tasks are running", keepsOld } as const;
  if (step.taskId === "") {
    // There is no new task yet. The step goes on only while the old task runs, and is the only one of its slot.
    const runsAlone = keepsOld && slot.filter(isWanted).length === 1;
    return runsAlone ? wait : incomplete;
  }
  if (task === undefined) return { kind: "failed", why: "the new task was removed" };
  const why = failureOf(view, task, step, ages);
  if (why !== undefined) return { kind: "failed", why, keepsOld };
  const spec = specOf(view, service);
  if (keepsOld) {
    // Under stop-first, the prepared task waits for the old one to stop. That needs all other replicas to be running.
    const awaitsOldStop = task.desiredState === TaskState.READY && stateOf(task) === TaskState.READY;
    if (!awaitsOldStop) return wait;
    const others = wantedTasks(view, service).filter(({ id }) => id !== task.id);
    const canSpareOld = others.length > 1 && runsEachReplica(others, replicasOf(spec) ?? 0);
    return canSpareOld ? wait : incomplete;
  }
  const { monitorMs, delayMs } = effectiveUpdateConfig(spec, false);
  const hasRun = isRunning(task) && ages.runningMs >= monitorMs + delayMs;
  // The step also waits for the old container to exit, but only while its node is Ready, and only until the deadline.
  const isStopping = old && isOnNode(old) && view.table("node").get(old.nodeId)?.status?.state === NodeState.READY;
  const awaitsStop = isStopping && ages.stepMs <= stepDeadlineMs;
  return hasRun && !awaitsStop ? { kind: "done" } : wait;
}

/** The task that the step replaces, also before the orchestrator has made the new task. */
export function oldTaskOf({ taskId, fromNodeId }: RequestedStep, slot: readonly Task[]): Task | undefined {
  const task = slot.find(({ id }) => id === taskId);
  if (task === undefined) return readSlot(slot).replicas.find(({ nodeId }) => nodeId === fromNodeId);
  return slot.find(({ id }) => id === replacementOf(task)?.of);
}

function failureOf(view: View, task: Task, { toNodeId }: RequestedStep, { stepMs }: StepAges): string | undefined {
  const { err = "", message = "" } = task.status ?? {};
  if (isTerminal(stateOf(task))) return `the new task ended (${err || message})`;
  if (!isWanted(task)) return "the new task was stopped";
  const isPlacedElsewhere = task.nodeId !== "" && task.nodeId !== toNodeId;
  if (task.wait?.stage === WaitStage.SCHEDULER || isPlacedElsewhere) return "the node can no longer run the task";
  const node = view.table("node").get(toNodeId);
  // A node whose daemon only restarts may still run the task.
  if (node === undefined || node.status?.state === NodeState.DOWN) return "the node is down";
  const timeoutMs = Math.max(stepDeadlineMs, startTimeoutMsOf(view, task));
  const hasStarted = isRunning(task) && isResponsive(node);
  if (hasStarted || stepMs < timeoutMs) return undefined;
  return `the new task did not start within ${humanDuration(timeoutMs).toLowerCase()} (${task.wait?.reason || message})`;
}
