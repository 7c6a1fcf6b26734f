// Measures how long a replacement waits for a task that stops (O2). The wait begins when this leader first sees a task
// wait for it, and is measured by the monotonic clock. No stored time is used, because wall clocks jump and those of
// two leaders differ. So a new leader waits the whole time again. A wait ends sooner only if the task is seen to end,
// or its host is given up. The time for which a rebalance watches its candidate is measured in the same way.

import { Ages, type Clock } from "../../base/index.ts";
import type { Task } from "../../gen/skep/v1/objects.ts";
import { isTerminal, isWanted, stateOf } from "../../model/index.ts";
import type { RowChange, View } from "../../store/index.ts";
import { isLost } from "./service-context.ts";

interface Wait {
  readonly startedAtMs: number;
  readonly isWanted: boolean;
}

export class StopWaits {
  /** The age of a stored time of each task that has not ended. */
  readonly ages: Ages;
  readonly #clock: Clock;
  /** The wait for each task: by node, then by task. */
  readonly #waits = new Map<string, Map<string, Wait>>();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.ages = new Ages(clock);
  }

  /** The rest of a wait of `maxMs`. The first call begins the wait, and so does the first after the stop request. */
  leftMs(task: Task, maxMs: number): number {
    const now = this.#clock.monotonic();
    const known = this.#waits.get(task.nodeId)?.get(task.id);
    const begun = known?.isWanted === isWanted(task) ? known.startedAtMs : this.#begin(task, now);
    return Math.max(0, begun + maxMs - now);
  }

  /** Forgets tasks that ended. If a host was given up and comes back, the wait for its tasks begins then. */
  note(changes: readonly RowChange[]): void {
    for (const change of changes) {
      if (change.table === "node" && isLost(change.row)) this.#waits.delete(change.id);
      if (change.table === "task" && hasEnded(change.row)) this.#forget(change.row ?? change.previous);
    }
  }

  /** Forgets the tasks that ended while events were lost. */
  *rebuild(view: View): Iterable<void> {
    for (const tasks of this.#waits.values()) {
      for (const id of tasks.keys()) {
        const task = view.table("task").get(id);
        if (hasEnded(task)) tasks.delete(id);
        yield;
      }
    }
    for (const id of this.ages.keys()) if (hasEnded(view.table("task").get(id))) this.ages.forget(id);
    for (const [nodeId, tasks] of this.#waits) if (tasks.size === 0) this.#waits.delete(nodeId);
  }

  #begin(task: Task, now: number): number {
    const tasks = this.#waits.get(task.nodeId) ?? new Map<string, Wait>();
    this.#waits.set(task.nodeId, tasks.set(task.id, { startedAtMs: now, isWanted: isWanted(task) }));
    return now;
  }

  #forget(task: Task | undefined): void {
    if (task === undefined) return;
    this.ages.forget(task.id);
    const tasks = this.#waits.get(task.nodeId);
    tasks?.delete(task.id);
    if (tasks?.size === 0) this.#waits.delete(task.nodeId);
  }
}

function hasEnded(task: Task | undefined): boolean {
  return task === undefined || isTerminal(stateOf(task));
}
