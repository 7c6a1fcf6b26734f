// Tracks which task assignments one agent has received, and sends it the difference from the desired ones, in messages
// of bounded size. Synchronous; it does not touch the stream.

import { type Assignments, type KnownAssignment, TaskAssignment } from "../../gen/skep/v1/dispatcher.ts";
import type { Task } from "../../gen/skep/v1/objects.ts";
import { isWanted, withoutPayloads } from "../../model/index.ts";
import type { View } from "../../store/index.ts";
import { PayloadDeliveries } from "./deliveries.ts";
import { assignmentVersion, isAssigned, taskAssignment } from "./task-assignment.ts";

/**
 * A message has at most 64 kB of tasks, and the rest is room for its frame. A single larger task is sent alone. Secrets
 * and configs come on top, until they have reached the same size.
 */
const partBytesMax = 60_000;
/** Tasks in one part, even if they are small: more would block the event loop. */
const partIdsMax = 1_000;
/**
 * The maximum number of changed tasks that may wait for an agent. Beyond that its session ends, and the next one tells
 * it the same.
 */
export const touchedMax = 20_000;

export class TaskSet {
  readonly #nodeId: string;
  /** Whether the agent knows the task's networks and addresses. */
  readonly #isReady: (task: Task) => boolean;
  /** Whether the stop request must wait. The task is touched again when the wait is over. */
  readonly #isStopDelayed: (task: Task) => boolean;
  readonly #withLogin: (assignment: TaskAssignment) => TaskAssignment;
  /**
   * Tasks that wait until the agent knows their networks. None of them has ever run, so no other task waits for them.
   */
  readonly #awaitingNetworks = new Set<string>();
  /** Version per task that the agent has, or will have once it has read all messages sent. */
  readonly #agentVersions: Map<string, number>;
  /** Tasks to compare, oldest first. */
  readonly #touched = new Set<string>();
  /** How many of these belong to the first whole set; undefined once that is complete. */
  #initialSetLeft: number | undefined;
  readonly #deliveries = new PayloadDeliveries();
  #number = 0;

  constructor(
    nodeId: string,
    known: readonly KnownAssignment[],
    view: View,
    isReady: (task: Task) => boolean = () => true,
    isStopDelayed: (task: Task) => boolean = () => false,
    withLogin: (assignment: TaskAssignment) => TaskAssignment = (assignment) => assignment,
  ) {
    this.#nodeId = nodeId;
    this.#isReady = isReady;
    this.#isStopDelayed = isStopDelayed;
    this.#withLogin = withLogin;
    this.#agentVersions = new Map(known.map(({ id, version }) => [id, version]));
    this.touchAll(view);
    this.#initialSetLeft = this.#touched.size;
  }

  /**
   * Notes that something in the task may have changed for the agent. The task is compared when there is room to send.
   * False: too many tasks wait for this agent.
   */
  touch(taskId: string): boolean {
    this.#touched.add(taskId);
    return this.#initialSetLeft !== undefined || this.#touched.size <= touchedMax;
  }

  /** Has the tasks that waited for networks compared again, after the agent learned of some. */
  touchAwaitingNetworks(): void {
    for (const taskId of this.#awaitingNetworks) this.#touched.add(taskId);
    this.#awaitingNetworks.clear();
  }

  /** Has every task compared again, after events were lost. */
  touchAll(view: View): void {
    for (const taskId of this.#agentVersions.keys()) this.#touched.add(taskId);
    for (const task of view.table("task").by("node", this.#nodeId)) this.#touched.add(task.id);
  }

  get hasMore(): boolean {
    return this.#touched.size > 0 || this.#initialSetLeft !== undefined;
  }

  /** The next part of the difference; undefined when the agent has everything. */
  next(view: View): Assignments | undefined {
    const update: TaskAssignment[] = [];
    const remove: string[] = [];
    let bytes = 0;
    for (const taskId of this.#touched) {
      if (this.#initialSetLeft === 0 || bytes >= partBytesMax || update.length + remove.length >= partIdsMax) break;
      const diff = this.#diffTask(view, taskId);
      if (diff.kind === "update") {
        const size = TaskAssignment.encode(diff.assignment).finish().length;
        if (bytes > 0 && bytes + size > partBytesMax) break;
        if (!this.#deliver(view, taskId)) break;
        bytes += size;
        update.push(diff.assignment);
        this.#agentVersions.set(taskId, diff.assignment.version);
      } else if (diff.kind === "remove") {
        bytes += taskId.length;
        remove.push(taskId);
        this.#agentVersions.delete(taskId);
      } else if (diff.kind === "keep") this.#awaitingNetworks.add(taskId);
      this.#touched.delete(taskId);
      if (this.#initialSetLeft !== undefined) this.#initialSetLeft -= 1;
    }
    const firstSetComplete = this.#initialSetLeft === 0;
    if (firstSetComplete) this.#initialSetLeft = undefined;
    const delivery = this.#deliveries.take(this.#touched.size === 0);
    if (update.length === 0 && remove.length === 0 && !firstSetComplete && !delivery) return undefined;
    this.#number += 1;
    return { number: this.#number, update, remove, firstSetComplete, ...(delivery && { delivery }) };
  }

  /** False: the task's secrets and configs need another part. */
  #deliver(view: View, taskId: string): boolean {
    const task = view.table("task").get(taskId);
    // Payloads are secrets and configs. An agent that knows the task has them, unless it reported `withoutPayloads`.
    const hasPayloads = (this.#agentVersions.get(taskId) ?? withoutPayloads) !== withoutPayloads;
    return hasPayloads || task === undefined || this.#deliveries.add(view, task, partBytesMax);
  }

  #diffTask(view: View, taskId: string): TaskDiff {
    const task = view.table("task").get(taskId);
    const knownVersion = this.#agentVersions.get(taskId);
    if (task === undefined || !isAssigned(task, this.#nodeId)) {
      return knownVersion === undefined ? { kind: "same" } : { kind: "remove" };
    }
    if (knownVersion === assignmentVersion(view, task)) return { kind: "same" };
    // The request to stop is held back until the nodes' load balancers have dropped the task.
    if (knownVersion !== undefined && this.#isStopDelayed(task)) return { kind: "same" };
    if (knownVersion === undefined && isWanted(task) && !this.#isReady(task)) return { kind: "keep" };
    return { kind: "update", assignment: this.#withLogin(taskAssignment(view, task)) };
  }
}

/** `same`: there is nothing to send. `keep`: a new task is held back until the agent knows its networks. */
type TaskDiff =
  { readonly kind: "same" | "keep" | "remove" } | { readonly kind: "update"; readonly assignment: TaskAssignment };
