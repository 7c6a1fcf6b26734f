// The waiting tasks that have local mounts. Each is decided by itself, and again only when something changes that its
// last decision read.

import { anyNode, type Basis, type Stay } from "./stay.js";

export class Homebound {
  /** The last decision of each task. */
  readonly #stays = new Map<string, Stay | undefined>();
  /** Tasks by the id of a node, a service or a volume. */
  readonly #watchers = new Map<string, Set<string>>();
  readonly #hungry = new Set<string>();

  get hasHungry(): boolean {
    return this.#hungry.size > 0;
  }

  /** The task is new, or its row changed. */
  add(taskId: string): void {
    if (!this.#stays.has(taskId)) this.#stays.set(taskId, undefined);
    this.#hungry.add(taskId);
  }

  delete(taskId: string): void {
    if (!this.#stays.has(taskId)) return;
    this.#unwatch(taskId);
    this.#stays.delete(taskId);
    this.#hungry.delete(taskId);
  }

  clear(): void {
    this.#stays.clear();
    this.#watchers.clear();
    this.#hungry.clear();
  }

  /** A service or a volume changed. */
  wake(id: string): void {
    for (const taskId of this.#watchers.get(id) ?? []) this.#hungry.add(taskId);
  }

  wakeNode(nodeId: string): void {
    this.wake(nodeId);
    this.wake(anyNode);
  }

  wakeAll(): void {
    for (const taskId of this.#stays.keys()) this.#hungry.add(taskId);
  }

  /** The task that has waited longest for a decision; "" if there is none. */
  nextHungry(): string {
    const [taskId = ""] = this.#hungry;
    this.#hungry.delete(taskId);
    return taskId;
  }

  decided(taskId: string, stay: Stay): void {
    this.#unwatch(taskId);
    this.#stays.set(taskId, stay);
    for (const id of stay.watched) this.#watchers.set(id, (this.#watchers.get(id) ?? new Set<string>()).add(taskId));
  }

  /** The task has got a node. Returns the basis of its decision, if it has local mounts. */
  take(taskId: string): Basis | undefined {
    const stay = this.#stays.get(taskId);
    this.delete(taskId);
    return stay?.basis;
  }

  #unwatch(taskId: string): void {
    for (const id of this.#stays.get(taskId)?.watched ?? []) {
      const tasks = this.#watchers.get(id);
      if (tasks?.delete(taskId) && tasks.size === 0) this.#watchers.delete(id);
    }
  }
}
