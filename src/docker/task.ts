// A task: one container of a service, with its node and its state.

import { escapeControls } from "../base/index.ts";
import type { Task as TaskRow } from "../gen/skep/v1/objects.ts";
import { roleOf, shownSlot, shownState, stateText } from "../model/index.ts";
import { computed, encodedSeparately, type Labels, unused } from "./fields.ts";
import { timeText } from "./json/write.ts";
import { meta, version } from "./meta.ts";
import { type AttachedNetwork, encodeAttached, networkAttached } from "./network.ts";
import { jobIndex } from "./service.ts";
import { type PortConfig, portConfig } from "./service-spec.ts";
import { encode, encodeAround, type JsonOf, table } from "./table.ts";
import { encodeGeneric, type TaskSpec, taskSpec } from "./task-spec.ts";

export type TaskState =
  | "new"
  | "allocated"
  | "pending"
  | "assigned"
  | "accepted"
  | "preparing"
  | "ready"
  | "starting"
  | "running"
  | "complete"
  | "shutdown"
  | "failed"
  | "rejected"
  | "remove"
  | "orphaned";

export interface ContainerStatus {
  readonly ContainerID: string;
  readonly PID: number;
  readonly ExitCode: number;
}

/** The message for a *stranded* task: one that should run, but whose node is down. Undefined for any other task. */
export function strandedText(row: TaskRow): string | undefined {
  if (roleOf(row) !== "stranded") return undefined;
  if (row.outage?.isDeferred)
    return "node went down together with most other nodes: the task may still be running, so its replacement is delayed";
  return row.outage?.isLost
    ? "node is down: the task's state is unknown until the node reconnects, and it is not restarted"
    : "node is down: the task is kept if the node returns before a replacement runs";
}

/**
 * The desired state that the API shows. A stranded task is shown as Docker shows the tasks of a node that is down.
 * Proxies such as Traefik send requests to every running task whose desired state is "running", and never look at its
 * node.
 */
export function shownDesiredState(row: TaskRow): TaskState {
  return roleOf(row) === "stranded" ? "shutdown" : (stateText(row.desiredState) as TaskState);
}

const taskStatus = table("swarm.TaskStatus", {
  Timestamp: computed("time", ({ status }: TaskRow) => timeText(status?.timestamp)),
  State: computed("string", (row: TaskRow) => stateText(shownState(row)) as TaskState),
  Message: computed("string", ({ status }: TaskRow) => printable(status?.message)),
  /** If there was no other error, this shows why a manager stopped the task, or that it is stranded. */
  Err: computed("string", (row: TaskRow) => printable(row.status?.err || strandedText(row) || row.stopReason)),
  ContainerStatus: computed("*swarm.ContainerStatus", ({ status }: TaskRow): ContainerStatus | undefined => {
    const container = status?.container;
    return container && { ContainerID: container.containerId, PID: container.pid, ExitCode: container.exitCode };
  }),
  PortStatus: computed("swarm.PortStatus", ({ status }: TaskRow): { readonly Ports?: readonly PortConfig[] } =>
    status && status.ports.length > 0 ? { Ports: status.ports.map((port) => encode(portConfig, port)) } : {},
  ),
});
export type TaskStatus = JsonOf<typeof taskStatus>;

/** The stage in which the task waits, the reason, and since when. */
export interface TaskWait {
  /**
   * `allocator`, `scheduler`, `node`, `restart` (the restart delay) or `predecessor` (the task it replaces still
   * stops).
   */
  readonly Stage: string;
  readonly Reason: string;
  readonly Since: string;
  /** When the wait ends by itself, if that is known. */
  readonly Until?: string;
}

/** A task's row, its addresses in networks, and the reason why it waits. */
export interface TaskDetails extends TaskRow {
  readonly attached?: readonly AttachedNetwork[];
  readonly waits?: TaskWait | undefined;
}

export const task = table("swarm.Task", {
  ID: computed("string", ({ id }: TaskRow) => id),
  Meta: meta,
  Name: unused<string>("string"),
  Labels: computed("map", (): Labels => ({})),
  /** All tasks of a revision share it, so it is encoded once. */
  Spec: encodedSeparately<TaskSpec>("swarm.TaskSpec", taskSpec),
  ServiceID: computed("string", ({ serviceId }: TaskRow) => serviceId || undefined),
  /** Absent for global tasks and for slot 0 of jobs. */
  Slot: computed("int", (row: TaskRow) => (shownSlot(row) > 0 ? shownSlot(row) : undefined)),
  NodeID: computed("string", ({ nodeId }: TaskRow) => nodeId || undefined),
  Status: computed("swarm.TaskStatus", (row: TaskRow) => encode(taskStatus, row), { table: taskStatus }),
  DesiredState: computed("string", shownDesiredState),
  NetworksAttachments: computed(
    "[]swarm.NetworkAttachment",
    ({ attached = [] }: TaskDetails) => (attached.length > 0 ? attached.map(encodeAttached) : undefined),
    { table: networkAttached },
  ),
  GenericResources: computed("[]any", ({ assignedGeneric }: TaskRow) =>
    assignedGeneric.length > 0 ? assignedGeneric.map(encodeGeneric) : undefined,
  ),
  JobIteration: computed(
    "*swarm.Version",
    ({ jobIteration }: TaskRow) => (jobIteration === undefined ? undefined : jobIndex(jobIteration)),
    { table: version },
  ),
  /** Always there, null if none. */
  Volumes: computed("[]any", (): readonly unknown[] | null => null),
  /** Only Skep has this field: why the task waits. It is missing if the task does not. Docker's clients ignore it. */
  Wait: computed("any", ({ waits }: TaskDetails) => waits),
  /** Only Skep has this field: the container has a health check that comes from its image. */
  HasImageHealthcheck: computed("bool", ({ status }: TaskRow) => status?.container?.hasImageCheck),
});
export type Task = JsonOf<typeof task>;
/** The JSON before and after the task's spec. */
export const encodeTask: (row: TaskDetails) => readonly [object, object] = encodeAround(task, "Spec");

/** Escapes control characters. Docker's CLI prints these texts raw, and they may quote a path or a registry. */
function printable(text: string | undefined): string | undefined {
  return text ? text.split("\n").map(escapeControls).join("\n") : undefined;
}
