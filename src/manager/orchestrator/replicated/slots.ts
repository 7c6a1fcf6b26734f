// The slots of a replicated service, and which of them count as replicas.

import { type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import {
  endedByItself,
  endedInOutage,
  isDeferred,
  isWanted,
  mayRestart,
  roleOf,
  serviceRestartPolicy,
  stateOf,
} from "../../../model/index.ts";
import { isGivenUp } from "../replacement/fallback.ts";
import {
  isFromEarlierIteration,
  isLastAttempt,
  isRollingBack,
  isYounger,
  type ServiceContext,
} from "../service-context.ts";
import { type SlotId, type SlotRef, slotOf } from "../slot-ref.ts";

/** A slot that counts as a replica. In a global service it is the slot of a node. */
export interface Slot extends SlotId {
  /**
   * The tasks that make it count: those that should run (wanted), else one on a Down node whose replacement is
   * deferred, else the one that finished for good.
   */
  readonly replica: readonly Task[];
  /** All its tasks, with its history and its canary. */
  readonly tasks: readonly Task[];
}

export interface Slots {
  /** Sorted by number, or by node where slots have no number. */
  readonly live: readonly Slot[];
  /** Slots with no wanted task and none that finished for good. */
  readonly dead: readonly DeadSlot[];
}

export interface DeadSlot extends SlotId {
  readonly tasks: readonly Task[];
}

export function slotsOf(context: ServiceContext, tasks: Iterable<Task>): Slots {
  const live: Slot[] = [];
  const dead: DeadSlot[] = [];
  for (const { ref, tasks: members } of bySlot(tasks)) {
    const slot = slotOfTasks(context, ref, members);
    if (slot) live.push(slot);
    else dead.push({ slot: ref.slot, nodeId: ref.nodeId, tasks: members });
  }
  return { live: live.sort(bySlotId), dead };
}

/** The slot with these tasks; undefined if it is dead. */
export function slotOfTasks(
  context: ServiceContext,
  { slot, nodeId }: SlotId,
  tasks: readonly Task[],
): Slot | undefined {
  const replica = replicaOf(context, tasks);
  return replica.length > 0 ? { slot, nodeId, replica, tasks } : undefined;
}

/** The stranded task of a slot that has no replacement yet, because of a mass failure. */
export function deferredIn({ replica: [task] }: Slot): Task | undefined {
  return task && isDeferred(task) ? task : undefined;
}

/** The tasks of one service, grouped by slot. */
export function bySlot(tasks: Iterable<Task>): Iterable<{ readonly ref: SlotRef; readonly tasks: readonly Task[] }> {
  const slots = new Map<number | string, { readonly ref: SlotRef; readonly tasks: Task[] }>();
  for (const task of tasks) {
    const key = task.slot > 0 ? task.slot : task.nodeId;
    const slot = slots.get(key);
    if (slot) slot.tasks.push(task);
    else slots.set(key, { ref: slotOf(task), tasks: [task] });
  }
  return slots.values();
}

export function bySlotId(a: SlotId, b: SlotId): number {
  return a.slot - b.slot || (a.nodeId < b.nodeId ? -1 : 1);
}

function replicaOf(context: ServiceContext, members: readonly Task[]): readonly Task[] {
  // A *stranded* task is one that should run, but is on a Down node. Scaling and updates see only its replacement,
  // except in a global service (slot 0), which has none. Canaries and the earlier runs of a job never count.
  const tasks = members.filter((task) => {
    const role = roleOf(task);
    return role !== "canary" && !(role === "stranded" && task.slot > 0) && !isFromEarlierIteration(context, task);
  });
  const wanted = tasks.filter(isWanted);
  // Returns the same array to save memory: caches keep the result, and a filtered array reserves room for 17 tasks.
  if (wanted.length === members.length) return members;
  if (wanted.length > 0) return wanted;
  // Scaling must not fill a slot whose replacement is deferred.
  const deferred = members.find((task) => isDeferred(task) && !isFromEarlierIteration(context, task));
  if (deferred) return [deferred];
  // During a rollback, a slot whose task has finished for good counts as empty, so that it gets a new task.
  if (isRollingBack(context.service)) return [];
  // Tasks that are to be removed do not count. Otherwise scaling up again would find the slot finished.
  const youngest = tasks
    .filter((task) => task.desiredState < TaskState.REMOVE)
    .reduce<Task | undefined>(younger, undefined);
  // The same goes for a task whose revision a failed update has given up.
  if (youngest === undefined || isGivenUp(context, youngest, members)) return [];
  return isPermanentlyFinished(context, youngest) ? [youngest] : [];
}

/** Whether no task follows this one: its job runs at most once, or it ended by itself and may not restart. */
function isPermanentlyFinished(context: ServiceContext, task: Task): boolean {
  if (isLastAttempt(context, task)) return true;
  return (
    endedByItself(stateOf(task)) &&
    !endedInOutage(task) &&
    !mayRestart(serviceRestartPolicy(context.specOfTask(task)), task)
  );
}

/**
 * Compares when tasks were made, not when they ended: the replaced task may stop, or be orphaned, later than the new
 * one.
 */
function younger(a: Task | undefined, b: Task): Task {
  return a === undefined || isYounger(b, a) ? b : a;
}
