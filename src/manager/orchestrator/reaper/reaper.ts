// The loop that deletes: removed tasks that have stopped, history beyond the limit, and revisions that are not needed.

import { type Revision, type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import { isOnNode, isTerminal, isWanted, keepsContainers, stateOf, tasksMax } from "../../../model/index.ts";
import {
  deleteTask,
  isReleased,
  LeaderLoop,
  type RowChange,
  revisionId,
  slotKey,
  specOf,
  type Transaction,
} from "../../../store/index.ts";
import { holderIn } from "../restart/identity.ts";
import { take, takeEntries } from "../take.ts";
import { excessHistory, excessRunHistory, historyLimit, isHistory } from "./history.ts";
import { unusedRevisions } from "./revisions.ts";

/** The maximum number of deletions in one transaction. Deleting a task may write a second row. */
const deletionsMax = 750;
/** The maximum number of rows read in one transaction. */
const rowsMax = 1_000;
/**
 * Unneeded revisions wait this long, to be deleted together. One log entry for each would make every update cost two.
 */
const revisionsAfterMs = 1_000;

export class Reaper extends LeaderLoop {
  readonly tables = ["task", "service", "release"] as const;
  /** Tasks to delete. Each is checked again before its deletion. */
  readonly #tasks = new Set<string>();
  /** Slots whose history may be too long: key of the slot index → its service. */
  readonly #slots = new Map<string, string>();
  /** Services that may have a revision which is no longer needed. */
  readonly #services = new Set<string>();

  override *rebuild(): Iterable<void> {
    const { store } = this.modules;
    for (const task of store.table("task").all()) {
      if (isDeletable(task) || isHistory(task)) this.#noteTask(task);
      yield;
    }
    for (const revision of store.table("revision").all()) {
      this.#services.add(revision.serviceId);
      yield;
    }
  }

  override onChanges(changes: readonly RowChange[]): void {
    for (const change of changes) {
      if (change.table === "service") this.#services.add(change.id);
      if (change.table === "release" && change.row?.services !== change.previous?.services)
        for (const { serviceId } of change.previous?.services ?? []) this.#services.add(serviceId);
      if (change.table !== "task") continue;
      if (change.row === undefined) this.#services.add(change.previous?.serviceId ?? "");
      else if (change.previous === undefined || lifecycleChanged(change.row, change.previous))
        this.#noteTask(change.row);
    }
    if (this.#tasks.size + this.#slots.size > 0) this.wakeup.notify();
    if (this.#services.size > 0) this.wakeWithin(revisionsAfterMs);
  }

  async work(signal: AbortSignal): Promise<void> {
    let turn = await this.modules.store.turns.next(signal);
    while (this.#tasks.size + this.#slots.size > 0 || this.#areRevisionsDue) {
      const tasks = take(this.#tasks, deletionsMax);
      const slots = takeEntries(this.#slots, deletionsMax);
      const services = this.#areRevisionsDue ? take(this.#services, deletionsMax) : [];
      const left = await this.modules.writer.update((tx) => {
        const reap = new ReapBatch(tx, this.modules.clock.now());
        for (const id of tasks) reap.task(id);
        for (const [key, serviceId] of slots) reap.history(key, serviceId);
        for (const id of services) reap.revisions(id);
        return reap;
      });
      for (const [key, serviceId] of left.slotsLeft) this.#slots.set(key, serviceId);
      for (const id of left.tasksLeft) this.#tasks.add(id);
      for (const id of left.servicesLeft) this.#services.add(id);
      if (turn.isOver(left.rowsRead)) turn = await this.modules.store.turns.next(signal);
    }
  }

  get #areRevisionsDue(): boolean {
    return this.#services.size > 0 && !this.isTimerSet;
  }

  #noteTask(task: Task): void {
    if (isDeletable(task)) this.#tasks.add(task.id);
    else if (task.serviceId !== "") this.#slots.set(slotKey(task.serviceId, task.slot, task.nodeId), task.serviceId);
  }
}

/** The deletions of one transaction, within its budget. */
class ReapBatch {
  readonly tasksLeft: string[] = [];
  readonly slotsLeft: [string, string][] = [];
  readonly servicesLeft: string[] = [];
  readonly #tx: Transaction;
  readonly #nowMs: number;
  /** Rows read so far. */
  rowsRead = 0;
  #deleted = 0;

  constructor(tx: Transaction, nowMs: number) {
    this.#tx = tx;
    this.#nowMs = nowMs;
  }

  task(id: string): void {
    if (this.#isFull) return void this.tasksLeft.push(id);
    this.rowsRead += 1;
    const task = this.#tx.table("task").get(id);
    if (task !== undefined && isDeletable(task)) this.#delete("task", id);
  }

  history(key: string, serviceId: string): void {
    if (this.#isFull) return void this.slotsLeft.push([key, serviceId]);
    const service = this.#tx.table("service").get(serviceId);
    if (service === undefined) return;
    const isFull = this.#tx.table("task").size >= tasksMax;
    const spec = specOf(this.#tx, service);
    const limit = historyLimit(this.#tx.cluster, spec, isFull);
    const tasks = [...this.#tx.table("task").by("slot", key)];
    this.rowsRead += 1 + tasks.length;
    const { schedule } = service;
    const nowMs = this.#nowMs;
    const excess =
      schedule && !isFull ? excessRunHistory(tasks, schedule, limit, nowMs) : excessHistory(tasks, limit, nowMs);
    // A Compose project reuses a replica's container. A node removes a container with its task, so the task that has
    // that container stays.
    const holder = keepsContainers(spec) ? holderIn(tasks) : undefined;
    for (const task of excess) if (task !== holder) this.#delete("task", task.id);
  }

  revisions(serviceId: string): void {
    if (this.#isFull) return void this.servicesLeft.push(serviceId);
    const revisions = [...this.#tx.table("revision").by("service", serviceId)];
    this.rowsRead += 1 + revisions.length;
    const isUsed = (revision: Revision): boolean => {
      for (const _ of this.#tx.table("task").by("revision", revisionId(serviceId, revision.number))) return true;
      // A release of the stack needs its revisions for a rollback.
      return isReleased(this.#tx, revision);
    };
    const service = this.#tx.table("service").get(serviceId);
    for (const revision of unusedRevisions(revisions, service, isUsed)) this.#delete("revision", revision.id);
  }

  #delete(table: "task" | "revision", id: string): void {
    if (table === "task") deleteTask(this.#tx, id);
    else this.#tx.delete(table, id);
    this.#deleted += 1;
  }

  get #isFull(): boolean {
    return this.#deleted >= deletionsMax || this.rowsRead >= rowsMax;
  }
}

/** Whether the task is to be removed and has no container, or is orphaned without a service. */
function isDeletable(task: Task): boolean {
  if (task.serviceId === "") return stateOf(task) === TaskState.ORPHANED;
  return task.desiredState >= TaskState.REMOVE && !isOnNode(task);
}

function lifecycleChanged(row: Task, previous: Task): boolean {
  return (
    isTerminal(stateOf(row)) !== isTerminal(stateOf(previous)) ||
    isWanted(row) !== isWanted(previous) ||
    // Such a task may take over the container of an earlier one, which can then be deleted.
    (row.identity !== undefined && stateOf(row) !== stateOf(previous)) ||
    row.desiredState !== previous.desiredState
  );
}
