// The leader's loop for the tasks that wait for a restore point. It writes what starts.ts decides.

import { wallTime } from "../../../base/index.ts";
import { type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import { isStartHeld, isTerminal, isWanted, managerStatus, stateOf } from "../../../model/index.ts";
import {
  allPoints,
  LeaderLoop,
  pointOwnerOf,
  putPoints,
  type RowChange,
  type Transaction,
  type View,
} from "../../../store/index.ts";
import { decideStarts, type StartDecision } from "./starts.ts";

/** Far fewer rows than an entry holds. The next pass gets the rest. */
const tasksPerWrite = 200;

export class HeldStarts extends LeaderLoop {
  readonly tables = ["task", "release", "service", "cluster"] as const;
  readonly #taskIds = new Set<string>();

  override *rebuild(): Iterable<unknown> {
    this.#taskIds.clear();
    for (const task of this.modules.store.table("task").all()) yield isWaiting(task) && this.#taskIds.add(task.id);
  }

  override onChanges(changes: readonly RowChange[]): void {
    for (const { table, id, row } of changes) {
      // Most changes are those of other tasks, and a pass reads every service.
      // A change matters if its task was waiting until now, or if it is in another table while any task waits.
      const isRelevant = table === "task" ? this.#taskIds.delete(id) : this.#taskIds.size > 0;
      const isHeld = table === "task" && row !== undefined && isWaiting(row);
      if (isHeld) this.#taskIds.add(id);
      if (isRelevant || isHeld) this.wakeup.notify();
    }
  }

  async work(): Promise<void> {
    const { store, writer, clock } = this.modules;
    for (const [owner, held] of this.#heldByOwner(store)) {
      if (decideStarts(store, owner, held) === undefined) continue;
      await writer.update((tx) => {
        const decision = decideStarts(tx, owner, this.#heldByOwner(tx).get(owner) ?? []);
        if (decision) apply(tx, owner, decision, clock.now());
      });
      this.wakeup.notify();
    }
  }

  /**
   * The waiting tasks by the *owner* of their restore points, which is a stack's release or a service. It also lists
   * the owners whose points are still being taken although no task waits.
   */
  #heldByOwner(view: View): ReadonlyMap<string, readonly Task[]> {
    const found = new Map<string, Task[]>(allPoints(view).flatMap(({ owner, phase }) => (phase ? [[owner, []]] : [])));
    const tasks = [...this.#taskIds].flatMap((id) => view.table("task").get(id) ?? []).filter(isWaiting);
    for (const [serviceId, own] of Map.groupBy(tasks, ({ serviceId }) => serviceId)) {
      const service = view.table("service").get(serviceId);
      if (service) found.getOrInsert(pointOwnerOf(view, service), []).push(...own);
    }
    return found;
  }
}

const isWaiting = (task: Task): boolean => isStartHeld(task) && isWanted(task) && !isTerminal(stateOf(task));

/** Writes a decision: the new state of the restore points, the tasks that fail, and the next hold of the others. */
function apply(tx: Transaction, owner: string, { points, holds, rejected }: StartDecision, nowMs: number): void {
  if (points) putPoints(tx, owner, points);
  for (const task of rejected?.tasks.slice(0, tasksPerWrite) ?? []) {
    const failure = { state: TaskState.REJECTED, message: "preparing", err: rejected?.error ?? "" };
    tx.setStatus(task.id, managerStatus(task, wallTime(nowMs), failure));
  }
  for (const task of holds?.tasks.slice(0, tasksPerWrite) ?? []) {
    tx.put("task", { ...task, startHold: holds?.next });
    const service = tx.table("service").get(task.serviceId);
    if (holds?.next === "released" && service?.awaitedPoint) tx.put("service", { ...service, awaitedPoint: undefined });
  }
}
