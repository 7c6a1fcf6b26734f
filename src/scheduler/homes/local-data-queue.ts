// The scheduler's queue of pending tasks that have local mounts or belong to a group. Each is placed separately, and is
// tried again only when a node, service or volume changes that its last attempt depended on.

import { anyNode, type DataPlacement, type DecisionInputs } from "./decision.ts";

export class LocalDataQueue {
  /** The last decision of each task. */
  readonly #decisions = new Map<string, DataPlacement | undefined>();
  /** Tasks by the id of a node, a service or a volume. */
  readonly #watchers = new Map<string, Set<string>>();
  readonly #queued = new Set<string>();
  /** Since when each task has waited for an answer of the nodes. */
  readonly #askingSinceMs = new Map<string, number>();

  get hasQueued(): boolean {
    return this.#queued.size > 0;
  }

  /** Queues a task. The task is new, or its row changed. */
  add(taskId: string): void {
    if (!this.#decisions.has(taskId)) this.#decisions.set(taskId, undefined);
    this.#queued.add(taskId);
  }

  delete(taskId: string): void {
    if (!this.#decisions.has(taskId)) return;
    this.#unwatch(taskId);
    this.#decisions.delete(taskId);
    this.#askingSinceMs.delete(taskId);
    this.#queued.delete(taskId);
  }

  clear(): void {
    this.#decisions.clear();
    this.#askingSinceMs.clear();
    this.#watchers.clear();
    this.#queued.clear();
  }

  /** A service or a volume changed. */
  wake(id: string): void {
    for (const taskId of this.#watchers.get(id) ?? []) this.#queued.add(taskId);
  }

  wakeNode(nodeId: string): void {
    this.wake(nodeId);
    this.wake(anyNode);
  }

  wakeAll(): void {
    for (const taskId of this.#decisions.keys()) this.#queued.add(taskId);
  }

  /** The task that has waited longest for a decision; "" if there is none. */
  nextQueued(): string {
    const [taskId = ""] = this.#queued;
    this.#queued.delete(taskId);
    return taskId;
  }

  decided(taskId: string, decision: DataPlacement, nowMs: number): void {
    if (decision.kind !== "wait" || decision.wait.cause !== "asking") this.#askingSinceMs.delete(taskId);
    else if (!this.#askingSinceMs.has(taskId)) this.#askingSinceMs.set(taskId, nowMs);
    this.#unwatch(taskId);
    this.#decisions.set(taskId, decision);
    for (const id of decision.watched)
      this.#watchers.set(id, (this.#watchers.get(id) ?? new Set<string>()).add(taskId));
  }

  /** For how long the task has waited for an answer of the nodes. */
  askingMs(taskId: string, nowMs: number): number {
    return nowMs - (this.#askingSinceMs.get(taskId) ?? nowMs);
  }

  /** Removes a task that has got a node. Returns the basis of its decision, if it has local mounts. */
  take(taskId: string): DecisionInputs | undefined {
    const decision = this.#decisions.get(taskId);
    this.delete(taskId);
    return decision?.inputs;
  }

  #unwatch(taskId: string): void {
    for (const id of this.#decisions.get(taskId)?.watched ?? []) {
      const tasks = this.#watchers.get(id);
      if (tasks?.delete(taskId) && tasks.size === 0) this.#watchers.delete(id);
    }
  }
}
