// Measures how long a replacement waits for a task that stops (O2). The wait begins when this leader first sees a task
// wait for it, and is measured by the monotonic clock. No stored time is used, because wall clocks jump and those of
// two leaders differ. So a new leader waits the whole time again. A wait ends sooner only if the task is seen to end,
// or its host is given up.

import type { Clock } from "../../base/index.js";
import type { Task } from "../../gen/skep/v1/objects.js";
import { isTerminal, stateOf } from "../../model/index.js";
import type { RowChange, View } from "../../store/index.js";
import { isLost } from "./service-context.js";

export class StopWaits {
  readonly #clock: Clock;
  /** The monotonic time at which the wait for each task began: by node, then by task. */
  readonly #startedAtMs = new Map<string, Map<string, number>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The rest of a wait of `maxMs` for `task` to stop. The first call begins the wait. */
  leftMs({ id, nodeId }: Task, maxMs: number): number {
    const now = this.#clock.monotonic();
    const begun = this.#startedAtMs.get(nodeId)?.get(id) ?? this.#begin(nodeId, id, now);
    return Math.max(0, begun + maxMs - now);
  }

  /** Forgets tasks that ended. If a host was given up and comes back, the wait for its tasks begins then. */
  note(changes: readonly RowChange[]): void {
    if (this.#startedAtMs.size === 0) return;
    for (const change of changes) {
      if (change.table === "node" && isLost(change.row)) this.#startedAtMs.delete(change.id);
      if (change.table === "task" && hasEnded(change.row)) this.#forget(change.row ?? change.previous);
    }
  }

  /** Events were lost: forgets the tasks that ended meanwhile. */
  *rebuild(view: View): Iterable<void> {
    for (const tasks of this.#startedAtMs.values()) {
      for (const id of tasks.keys()) {
        const task = view.table("task").get(id);
        if (hasEnded(task)) tasks.delete(id);
        yield;
      }
    }
    for (const [nodeId, tasks] of this.#startedAtMs) if (tasks.size === 0) this.#startedAtMs.delete(nodeId);
  }

  #begin(nodeId: string, taskId: string, now: number): number {
    const tasks = this.#startedAtMs.get(nodeId) ?? new Map<string, number>();
    this.#startedAtMs.set(nodeId, tasks.set(taskId, now));
    return now;
  }

  #forget(task: Task | undefined): void {
    if (task === undefined) return;
    const tasks = this.#startedAtMs.get(task.nodeId);
    tasks?.delete(task.id);
    if (tasks?.size === 0) this.#startedAtMs.delete(task.nodeId);
  }
}

function hasEnded(task: Task | undefined): boolean {
  return task === undefined || isTerminal(stateOf(task));
}
