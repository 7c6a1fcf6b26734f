// When an overlay network has no free address, takes one back from a task that has found no node (R-1113). No node
// knows that address, so it can be reused at once.
//
// For example, `batch` has three pending tasks that fit on no node, and they hold the network's last addresses:
//
// 1. `web.1` crashes, and its replacement needs an address. A replacement outranks a new replica, so `donorFor` returns
//    the task of `batch` with the highest slot.
// 2. The first task of a new service has the same rank as those of `batch`. It may take an address only while `batch`
//    keeps another, so two services never take addresses from each other in a circle.

import { type Task, TaskState, WaitStage } from "../../gen/skep/v1/objects.ts";
import { isOnNode, replacedIdOf, roleOf, stateOf } from "../../model/index.ts";
import { slotKey, type View } from "../../store/index.ts";

/** Tasks that the allocator treats alike: those of one revision and one rank. */
export interface Group {
  readonly key: string;
  /** Whether the tasks fill slots in which a container has existed. They rank above new replicas. */
  readonly isReplacement: boolean;
}

export function allocationGroupOf(view: View, task: Task): Group {
  const replaces = replacedIdOf(task);
  // A short task history may have lost the replaced task already.
  const isPredecessorGone = replaces !== "" && view.table("task").get(replaces) === undefined;
  const hadContainer = (other: Task): boolean => isOnNode(other) || other.status?.container !== undefined;
  const isReplacement = isPredecessorGone || otherTasksInSlot(view, task).some(hadContainer);
  return { key: `${task.serviceId}/${task.revision}/${isReplacement}`, isReplacement };
}

/** The other tasks of the task's slot. */
export function otherTasksInSlot(view: View, { id, serviceId, slot, nodeId }: Task): readonly Task[] {
  return [...view.table("task").by("slot", slotKey(serviceId, slot, nodeId))].filter((other) => other.id !== id);
}

/** Whether the scheduler has looked for a node and found none. */
export function isUnplaced(task: Task | undefined): boolean {
  return task !== undefined && stateOf(task) === TaskState.PENDING && task.wait?.stage === WaitStage.SCHEDULER;
}

interface Holders extends Group {
  /** The lowest slot comes first, and gives its addresses back last. */
  readonly taskIds: string[];
}

/** The PENDING tasks that have an address in one network, within one transaction. */
export class PendingHolders {
  readonly #view: View;
  readonly #groups = new Map<string, Holders>();

  constructor(view: View, holders: readonly Task[]) {
    this.#view = view;
    const pending = holders.filter((task) => stateOf(task) === TaskState.PENDING);
    for (const task of pending.sort((a, b) => a.slot - b.slot || (a.id < b.id ? -1 : 1))) this.add(task);
  }

  add(task: Task): void {
    const group = allocationGroupOf(this.#view, task);
    this.#groups.getOrInsertComputed(group.key, () => ({ ...group, taskIds: [] })).taskIds.push(task.id);
  }

  /**
   * The task that gives way to a task of this group. Without a group: to a node, a service or a standalone container.
   */
  donorFor(taker?: Group, exceptId?: string): Task | undefined {
    // A group with a pending task that has an address gains nothing from a second one.
    const lacksAddress = taker === undefined || !this.#groups.get(taker.key)?.taskIds.some((id) => this.#holds(id));
    for (const isReplacement of [false, true]) {
      const outranks = taker === undefined || (taker.isReplacement && !isReplacement);
      const mayShare = lacksAddress && taker?.isReplacement === isReplacement;
      if (!outranks && !mayShare) continue;
      // A donor of the same rank keeps one address.
      const kept = outranks ? 0 : 1;
      for (const group of this.#groups.values()) {
        if (group.isReplacement !== isReplacement) continue;
        const donor = this.#last(group, kept, exceptId);
        if (donor) return donor;
      }
    }
    return undefined;
  }

  /** The last task of the group that can give way, behind the first `kept` tasks. */
  #last({ taskIds }: Holders, kept: number, exceptId: string | undefined): Task | undefined {
    while (taskIds.length > 0 && !this.#holds(taskIds.at(-1) ?? "")) taskIds.pop();
    for (let at = taskIds.length - 1; at >= kept; at -= 1) {
      const task = this.#view.table("task").get(taskIds[at] ?? "");
      if (task === undefined || task.id === exceptId) continue;
      if (isUnplaced(task) && !this.#endsPredecessor(task)) return task;
    }
    return undefined;
  }

  #holds(taskId: string): boolean {
    return this.#view.table("task").get(taskId)?.status?.state === TaskState.PENDING;
  }

  /** Whether a stop-first update stops the old task because this task has its addresses. */
  #endsPredecessor(task: Task): boolean {
    // Such a task waits at READY, and must keep its addresses, or the slot would be left with no task that can run.
    if (task.desiredState !== TaskState.READY) return false;
    // A stranded task is on a node that is down, so no update is stopping it.
    return otherTasksInSlot(this.#view, task).some((other) => isOnNode(other) && roleOf(other) !== "stranded");
  }
}
