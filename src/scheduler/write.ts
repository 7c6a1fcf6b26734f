// The scheduler's writes. Each is checked once more inside the transaction, against the rows at that moment.

import type { WallTime } from "../base/index.ts";
import { type Task, TaskState, WaitStage } from "../gen/skep/v1/objects.ts";
import { isResponsive, isWanted, managerStatus, predecessorWait, replacingReason, stateOf } from "../model/index.ts";
import { notePreviewNode, predecessorOf, type Transaction } from "../store/index.ts";
import { Recheck } from "./affinity/recheck.ts";
import type { Needs } from "./decide/needs.ts";
import { acceptsTasks, isOnlyPaused } from "./decide/node-info.ts";
import type { Placement } from "./decide/place.ts";
import { groupFieldsOf } from "./groups/recheck.ts";
import { type DecisionInputs } from "./homes/decision.ts";
import { type DataWarning, filledDirectoriesOn, identityOn, recordHomes } from "./homes/record.ts";
import { isDecisionCurrent } from "./homes/signature.ts";
import { localDirectoriesOn } from "./homes/split.ts";
import type { WaitDetails } from "./homes/waits.ts";

/** A placement, with the task's needs. */
export interface Assignment extends Placement {
  readonly needs: Needs;
  /** Present: the task has local mounts. */
  readonly inputs?: DecisionInputs | undefined;
}

/**
 * PENDING → ASSIGNED, together with the *homes* of the task's data, the nodes that store it. If the task, its node, a
 * home or a task that a placement rule names has changed meanwhile, nothing is written and the result is false.
 * `warnings` gets the data that the task starts without.
 */
export function assign(
  tx: Transaction,
  assignment: Assignment,
  now: WallTime,
  { warnings, recheck } = { warnings: [] as DataWarning[], recheck: new Recheck(tx) },
): boolean {
  const task = tx.table("task").get(assignment.taskId);
  if (task === undefined || !isSchedulable(task) || !stillAccepts(tx, assignment)) return false;
  const { inputs, info, needs } = assignment;
  if (!recheck.allows(task, needs, info.id)) return false;
  // For a sidecar or a member of a group. Undefined: its owner or its group is elsewhere by now.
  const ties = groupFieldsOf(tx, task, info.id, inputs?.group);
  if (ties === undefined) return false;
  if (inputs !== undefined) {
    if (!isDecisionCurrent(tx, task, inputs)) return false;
    warnings.push(...recordHomes(tx, task, info.node, inputs, now));
  }
  const message = task.nodeId === "" ? assigned : confirmed;
  tx.put("task", {
    ...task,
    ...ties,
    nodeId: assignment.info.id,
    assignedGeneric: assignment.generic,
    wait: undefined,
    ...(task.identity && { identity: identityOn(tx, task, info.id) }),
    filledFolders: inputs ? filledDirectoriesOn(tx, task, info.id, inputs) : [],
    localFolders: inputs ? localDirectoriesOn(tx, task, info.id, inputs) : [],
    status: {
      timestamp: now,
      state: TaskState.ASSIGNED,
      message,
      err: "",
      container: undefined,
      ports: [],
      appliedAt: now,
    },
  });
  notePreviewNode(tx, task, info.id);
  recheck.placed(task, info.id);
  return true;
}

const assigned = "scheduler assigned task to node";
/** For a task whose node was chosen when it was made. */
const confirmed = "scheduler confirmed task can run on preassigned node";

/**
 * Writes why a task waits, unless the task says so already. While the task it replaces still stops, that alone
 * is the reason: no node has to take the new one yet. Returns whether the task now shows `found`, the scheduler's own
 * reason.
 */
export function explainWait(
  tx: Transaction,
  taskId: string,
  found: string,
  now: WallTime,
  { fitsElsewhere, ...causes }: WaitDetails = {},
): boolean {
  const task = tx.table("task").get(taskId);
  if (task === undefined || !isSchedulable(task)) return true;
  // The task that this one replaces has not stopped yet.
  const isEarly = predecessorWait(task, predecessorOf(tx, task)) !== undefined;
  const reason = isEarly ? replacingReason : found;
  const waits = task.wait?.stage === WaitStage.SCHEDULER;
  if (waits && task.wait?.reason === reason && task.wait.fitsElsewhere === fitsElsewhere && task.status?.err === reason)
    return !isEarly;
  // The wait for a node begins when the replaced task has stopped.
  const since = waits && task.wait?.reason !== replacingReason ? task.wait?.since : now;
  tx.put("task", {
    ...task,
    wait: {
      stage: WaitStage.SCHEDULER,
      reason,
      since,
      ...(fitsElsewhere && { fitsElsewhere }),
      ...(!isEarly && causes),
    },
    status: managerStatus(task, now, { err: reason }),
  });
  return !isEarly;
}

/** Ends a task that was told to stop before it had a node. */
export function shutDown(tx: Transaction, taskId: string, now: WallTime): void {
  const task = tx.table("task").get(taskId);
  if (task === undefined || !isStale(task)) return;
  const status = managerStatus(task, now, { state: TaskState.SHUTDOWN, message: "shutdown" });
  if (task.wait === undefined) tx.setStatus(taskId, status);
  else tx.put("task", { ...task, wait: undefined, status });
}

/** Whether the task is wanted and waits for a node, or for the confirmation of its own. */
export function isSchedulable(task: Task): boolean {
  return stateOf(task) === TaskState.PENDING && isWanted(task);
}

/** Whether the task waits for a node and is to stop. Tasks that are to be removed are deleted by the reaper. */
export function isStale(task: Task): boolean {
  return stateOf(task) === TaskState.PENDING && task.desiredState === TaskState.SHUTDOWN;
}

function stillAccepts(tx: Transaction, { info, needs, inputs }: Assignment): boolean {
  const node = tx.table("node").get(info.id);
  // The volume's node takes the task despite a drain or a constraint, because the data has yet to move away.
  if (inputs?.keptHome === info.id) return isResponsive(node) && !node?.status?.suspended;
  // The node's labels may have changed since the decision.
  if (node === undefined || !needs.matches(node)) return false;
  // A paused node still takes a task whose data is there.
  return acceptsTasks(node) || (inputs?.pausedHome === node.id && isOnlyPaused(node));
}
