// The actions that the orchestrator's rules can return, such as creating or stopping a task, and the code that writes
// them to the store. A *step* is a list of actions that must be written in the same transaction.

import { invariant, type WallTime } from "../../base/index.ts";
import {
  type RestartRecord,
  type Service,
  type Task,
  type TaskOutage,
  TaskState,
  type UpdateStatus,
} from "../../gen/skep/v1/objects.ts";
import {
  advanceDesiredState,
  asReplacement,
  desiredStateOnNode,
  isOnNode,
  isWanted,
  managerStatus,
  type Note,
  withCanariesPromoted,
  withNote,
  withoutNote,
  withStartHold,
} from "../../model/index.ts";
import {
  autoscaledReplicasAfterRollback,
  deleteTask,
  keptHostnameOf,
  revisionOf,
  type Transaction,
  taskSpecOf,
} from "../../store/index.ts";
import { withIdentity } from "./restart/identity.ts";

export type Action =
  | { readonly kind: "create"; readonly task: Task }
  /** Moves the desired state forward; users see `reason` with the task. */
  | { readonly kind: "desire"; readonly taskId: string; readonly desired: TaskState; readonly reason?: string }
  /**
   * Ends a replacement task that has no node yet, because the node of the task that it replaces cannot get its image.
   */
  | { readonly kind: "reject"; readonly taskId: string; readonly err: string; readonly now: WallTime }
  /** Stores the task's restart history and backoff. */
  | { readonly kind: "record"; readonly taskId: string; readonly restart: RestartRecord }
  /** Stores that the task's node is Down, and how its replacement stands. */
  | { readonly kind: "outage"; readonly taskId: string; readonly outage: TaskOutage }
  | { readonly kind: "delete"; readonly taskId: string }
  /** Counts a task of the update that ended too early. The first `cause` is kept. */
  | { readonly kind: "countFailure"; readonly serviceId: string; readonly cause?: string }
  /** Gives a sidecar the number of replicas that its owner has. */
  | { readonly kind: "replicas"; readonly serviceId: string; readonly replicas: number }
  /** Ends the wait of a service's canaries. */
  | { readonly kind: "promote"; readonly serviceId: string; readonly why: string; readonly nowMs: number }
  /** Makes a canary an ordinary task of its slot. */
  | { readonly kind: "promoteTask"; readonly taskId: string; readonly of: string }
  /** Stores, in the rebalancer's request for a move, which new task was created for it. */
  | { readonly kind: "rebalancing"; readonly serviceId: string; readonly taskId: string }
  /** Sets the note that tells users what the canaries wait for. Undefined removes it. */
  | { readonly kind: "canaryNote"; readonly serviceId: string; readonly note: Note | undefined; readonly nowMs: number }
  | { readonly kind: "updateStatus"; readonly serviceId: string; readonly status: UpdateStatus }
  /** Notes the last revision that has worked. If it is not the current revision, a rollback goes there. */
  | { readonly kind: "lastGood"; readonly serviceId: string; readonly revision: number }
  /** Returns to the previous revision, and sets the status that says so. */
  | { readonly kind: "rollback"; readonly serviceId: string; readonly status: UpdateStatus };

/** Actions that must be written together. */
export type Step = readonly Action[];

export interface Decision {
  readonly step: Step;
  /** When to decide again, in milliseconds from now, if nothing happens before. */
  readonly requeueAfterMs?: number | undefined;
}

/** Writes one step. All rows it names must exist: it was decided on the same state. */
export function applyStep(tx: Transaction, step: Step): void {
  for (const action of step) applyAction(tx, action);
}

/**
 * The step that removes a task. Without a container it is deleted at once. Otherwise it is told to stop, and the reaper
 * deletes it afterwards. Empty if that was done already.
 */
export function removeStep(task: Task): Step {
  if (!isOnNode(task)) return [{ kind: "delete", taskId: task.id }];
  if (task.desiredState >= TaskState.REMOVE) return [];
  return [{ kind: "desire", taskId: task.id, desired: TaskState.REMOVE }];
}

/** Tells a task to stop and keeps it as history; empty if it is stopping already. */
export function stopStep(task: Task): Step {
  if (!isWanted(task)) return [];
  return [{ kind: "desire", taskId: task.id, desired: TaskState.SHUTDOWN }];
}

/** The same, with a reason that users see with the task. */
export function stopStepWithReason(reason: string | undefined, task: Task): Step {
  if (reason === undefined) return stopStep(task);
  return stopStep(task).map((action) => (action.kind === "desire" ? { ...action, reason } : action));
}

/** Notes that the replacement of a stranded task (one on a Down node) is no longer deferred. */
export function undeferStep({ id, outage }: Task): Step {
  if (outage === undefined) return [];
  const { isDeferred: _, ...rest } = outage;
  return [{ kind: "outage", taskId: id, outage: rest }];
}

/** The tasks of a slot as they will be after a step. */
export function tasksAfter(slot: readonly Task[], step: Step): readonly Task[] {
  return step.reduce<readonly Task[]>((tasks, action) => {
    if (action.kind === "create") return [...tasks, action.task];
    if (action.kind === "delete") return tasks.filter(({ id }) => id !== action.taskId);
    if (action.kind === "promoteTask")
      return tasks.map((task) => (task.id === action.taskId ? promoted(task, action.of) : task));
    if (action.kind === "record")
      return tasks.map((task) => (task.id === action.taskId ? { ...task, restart: action.restart } : task));
    if (action.kind === "reject")
      return tasks.map((task) => (task.id === action.taskId ? rejected(task, action) : task));
    if (action.kind === "desire")
      return tasks.map((task) => (task.id === action.taskId ? withDesired(task, action.desired) : task));
    if (action.kind !== "outage") return tasks;
    return tasks.map((task) => (task.id === action.taskId ? { ...task, outage: action.outage } : task));
  }, slot);
}

function applyAction(tx: Transaction, action: Action): void {
  switch (action.kind) {
    case "create": {
      const task = withIdentity(tx, action.task, () => keptHostnameOf(tx, action.task));
      const service = tx.table("service").get(task.serviceId);
      return tx.put(
        "task",
        withStartHold(task, service, () => taskSpecOf(tx, task)),
      );
    }
    case "delete":
      return deleteTask(tx, action.taskId);
    case "desire": {
      const task = withDesired(existing(tx, action.taskId), action.desired);
      return tx.put("task", { ...task, ...(action.reason && { stopReason: action.reason }) });
    }
    case "reject":
      return tx.put("task", rejected(existing(tx, action.taskId), action));
    case "record":
      return tx.put("task", { ...existing(tx, action.taskId), restart: action.restart });
    case "outage":
      return tx.put("task", { ...existing(tx, action.taskId), outage: action.outage });
    case "countFailure": {
      const service = existingService(tx, action.serviceId);
      const status = service.updateStatus;
      if (status === undefined) return;
      const cause = status.cause ?? action.cause;
      const updateStatus = { ...status, failed: status.failed + 1, ...(cause !== undefined && { cause }) };
      return tx.put("service", { ...service, updateStatus });
    }
    case "replicas":
      return tx.put("service", { ...existingService(tx, action.serviceId), autoscaledReplicas: action.replicas });
    case "promote":
      return tx.put("service", withCanariesPromoted(existingService(tx, action.serviceId), action.why, action.nowMs));
    case "promoteTask":
      return tx.put("task", promoted(existing(tx, action.taskId), action.of));
    case "rebalancing": {
      const service = existingService(tx, action.serviceId);
      invariant(service.rebalance?.move !== undefined, "a candidate of a rebalance was asked for", {
        service: service.id,
      });
      const request = { ...service.rebalance.move, taskId: action.taskId };
      return tx.put("service", { ...service, rebalance: { ...service.rebalance, move: request } });
    }
    case "canaryNote": {
      const service = existingService(tx, action.serviceId);
      const { note, nowMs } = action;
      return tx.put("service", note ? withNote(service, note, nowMs) : withoutNote(service, "canary"));
    }
    case "updateStatus":
      return tx.put("service", { ...existingService(tx, action.serviceId), updateStatus: action.status });
    case "lastGood": {
      const service = existingService(tx, action.serviceId);
      const { revision } = action;
      const previous = revision !== service.revision && { previousRevision: revision };
      return tx.put("service", { ...service, ...previous, lastGoodRevision: revision });
    }
    case "rollback":
      return rollBack(tx, action);
    default:
      return action satisfies never;
  }
}

function withDesired(task: Task, desired: TaskState): Task {
  const neverStarted = desiredStateOnNode(task) === TaskState.READY && desired >= TaskState.SHUTDOWN;
  return {
    ...task,
    desiredState: advanceDesiredState(task.desiredState, desired),
    ...(neverStarted && { neverStarted }),
  };
}

function rejected(task: Task, { err, now }: Extract<Action, { kind: "reject" }>): Task {
  const status = managerStatus(task, now, { state: TaskState.REJECTED, message: "preparing", err });
  return { ...task, status, wait: undefined };
}

/** Makes a canary the replacement of a task. It must count as the younger, even if that task was restarted since. */
function promoted(canary: Task, of: string): Task {
  return asReplacement(canary, { of, cause: "update" });
}

function rollBack(tx: Transaction, action: Extract<Action, { kind: "rollback" }>): void {
  const { previousRevision, ...service } = existingService(tx, action.serviceId);
  invariant(previousRevision !== undefined, "a rollback has a revision to go back to", { service: service.id });
  const { spec } = revisionOf(tx, service.id, previousRevision);
  tx.put("service", {
    ...service,
    name: spec.annotations?.name ?? service.name,
    revision: previousRevision,
    specVersion: tx.version + 1,
    updateStatus: action.status,
    rolledBack: { isAutomatic: true, user: "" },
    autoscaledReplicas: autoscaledReplicasAfterRollback(tx, service, spec),
  });
}

function existing(tx: Transaction, taskId: string): Task {
  const task = tx.table("task").get(taskId);
  invariant(task !== undefined, "a task that is changed exists", { taskId });
  return task;
}

function existingService(tx: Transaction, serviceId: string): Service {
  const service = tx.table("service").get(serviceId);
  invariant(service !== undefined, "a service that is changed exists", { serviceId });
  return service;
}
