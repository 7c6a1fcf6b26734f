// The life of a task: its states, the parts that may change them, and how a new task looks.

import { millis, type WallTime } from "../../base/index.ts";
import { type RestartRecord, type Task, TaskState, type TaskStatus } from "../../gen/skep/v1/objects.ts";

/** The parts that write a task's status (see docs/internals/architecture.md, "Who writes what"). */
export type StatusWriter = "allocator" | "scheduler" | "agent" | "orphaning" | "enforcer";

/**
 * The states to which each writer may move a task, and from which (both ends included). An observed state never goes
 * back. But an agent may repeat a state with another message, and the scheduler may update why a task waits.
 */
const transitions: Readonly<
  Record<StatusWriter, readonly { readonly from: readonly [TaskState, TaskState]; readonly to: readonly TaskState[] }[]>
> = {
  allocator: [{ from: [TaskState.NEW, TaskState.NEW], to: [TaskState.PENDING] }],
  scheduler: [
    { from: [TaskState.PENDING, TaskState.PENDING], to: [TaskState.PENDING, TaskState.ASSIGNED, TaskState.SHUTDOWN] },
  ],
  agent: [
    {
      from: [TaskState.ASSIGNED, TaskState.REJECTED],
      to: [
        TaskState.ACCEPTED,
        TaskState.PREPARING,
        TaskState.READY,
        TaskState.STARTING,
        TaskState.RUNNING,
        TaskState.COMPLETE,
        TaskState.SHUTDOWN,
        TaskState.FAILED,
        TaskState.REJECTED,
      ],
    },
  ],
  orphaning: [{ from: [TaskState.ASSIGNED, TaskState.RUNNING], to: [TaskState.ORPHANED] }],
  enforcer: [{ from: [TaskState.ASSIGNED, TaskState.RUNNING], to: [TaskState.REJECTED] }],
};

/** Whether `writer` may move a task from one observed state to another. */
export function mayTransition(writer: StatusWriter, from: TaskState, to: TaskState): boolean {
  return (
    to >= from &&
    transitions[writer].some((move) => from >= move.from[0] && from <= move.from[1] && move.to.includes(to))
  );
}

/** The observed state; a task without a status is NEW. */
export function stateOf(task: Task): TaskState {
  return task.status?.state ?? TaskState.NEW;
}

/** Whether the task stays although it is unhealthy. It gets no traffic, and does not count as running. */
export function isUnhealthy(task: Task): boolean {
  return task.status?.container?.health === "unhealthy" && !isTerminal(stateOf(task));
}

/** Whether the task runs, and is not unhealthy. */
export function isReady(task: Task): boolean {
  return stateOf(task) === TaskState.RUNNING && !isUnhealthy(task);
}

/** The state for clients. An unhealthy task is STARTING again, because proxies and scripts take RUNNING for healthy. */
export function shownState({ status }: Pick<Task, "status">): TaskState {
  const state = status?.state ?? TaskState.NEW;
  return state === TaskState.RUNNING && status?.container?.health === "unhealthy" ? TaskState.STARTING : state;
}

/** Whether the task has ended: it will not run again, and its resources are free. */
export function isTerminal(state: TaskState): boolean {
  return state > TaskState.RUNNING;
}

/** Whether the task ended without being told to stop, and without its host being given up. */
export function endedByItself(state: TaskState): boolean {
  return state === TaskState.COMPLETE || state === TaskState.FAILED || state === TaskState.REJECTED;
}

/** Whether the task ended with an error. A task that was told to stop is SHUTDOWN. */
export function hasFailed(task: Task): boolean {
  const state = stateOf(task);
  return state === TaskState.FAILED || state === TaskState.REJECTED;
}

/** Whether the task was not told to stop or to go. */
export function isWanted(task: Task): boolean {
  return task.desiredState <= TaskState.COMPLETE;
}

/** Whether the task is wanted and has not ended. */
export function isLive(task: Task): boolean {
  return isWanted(task) && !isTerminal(stateOf(task));
}

/** Whether the task may have a container on its node: it was placed and has not ended. */
export function isOnNode(task: Task): boolean {
  const state = stateOf(task);
  return state >= TaskState.ASSIGNED && state <= TaskState.RUNNING;
}

/** Whether the task can never run, because it was told to stop before it was placed. */
export function neverRuns(task: Task): boolean {
  return !isWanted(task) && stateOf(task) < TaskState.ASSIGNED;
}

/** The desired state after a request for `wanted`: it only moves forward. */
export function advanceDesiredState(current: TaskState, wanted: TaskState): TaskState {
  return wanted > current ? wanted : current;
}

/** When the status was stored (by the leader's clock), otherwise when the node set it. Milliseconds, 0 for never. */
export function statusAtMs(task: Task): number {
  return millis(task.status?.appliedAt ?? task.status?.timestamp);
}

/** When the row was created, in milliseconds. */
export function createdAtMs(task: Task): number {
  return millis(task.meta?.createdAt);
}

/** The facts in which new tasks differ. */
export interface NewTask {
  readonly id: string;
  readonly serviceId: string;
  readonly revision: number;
  readonly slot: number;
  /** The node, if the task's creator chose it, as for a global service. The scheduler only confirms it. */
  readonly nodeId?: string;
  readonly now: WallTime;
  /** For jobs: the execution of the task. */
  readonly jobIteration?: number;
  /** READY delays the task until the restart supervisor starts it; RUNNING when absent. */
  readonly desired?: TaskState;
  readonly restart?: RestartRecord;
}

/** A new task as its creator writes it: NEW, with the message "created". */
export function newTask(task: NewTask): Task {
  return {
    id: task.id,
    // The store replaces this. Until then, decisions of the same transaction see the task's age here.
    meta: { version: 0, createdAt: task.now, updatedAt: task.now },
    serviceId: task.serviceId,
    revision: task.revision,
    slot: task.slot,
    nodeId: task.nodeId ?? "",
    status: {
      timestamp: task.now,
      state: TaskState.NEW,
      message: "created",
      err: "",
      container: undefined,
      ports: [],
      appliedAt: task.now,
    },
    desiredState: task.desired ?? TaskState.RUNNING,
    restart: task.restart,
    wait: undefined,
    outage: undefined,
    assignedGeneric: [],
    jobIteration: task.jobIteration,
    networkIds: [],
    filledFolders: [],
    drainedFrom: [],
    localFolders: [],
  };
}

/** The status that a manager gives to a task. The facts of the task's container stay. */
export function managerStatus(task: Task, now: WallTime, change: Partial<TaskStatus>): TaskStatus {
  const none = { state: TaskState.PENDING, message: "", container: undefined, ports: [] };
  return { ...none, ...task.status, err: "", timestamp: now, appliedAt: now, ...change };
}

/** The last status of a task whose node will never report again. */
export function orphanedStatus(task: Task | undefined, now: WallTime, message: string): TaskStatus {
  const container = task?.status?.container;
  return { timestamp: now, appliedAt: now, state: TaskState.ORPHANED, message, err: "", container, ports: [] };
}
