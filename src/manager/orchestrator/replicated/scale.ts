// Scales a service to its number of replicas, with Docker's rules for which slots come and go.

import { type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import {
  activityOf,
  hasSlotData,
  isReady,
  slotsWithRequiredNodes,
  spreadDescriptors,
  spreadPath,
  stopReason,
  zoneOf,
} from "../../../model/index.ts";
import { removeStep, type Step } from "../action.ts";
import { newSlotTask } from "../new-task.ts";
import type { ServiceContext } from "../service-context.ts";
import { numberedSlot } from "../slot-ref.ts";
import { deferredIn, type Slot, type Slots } from "./slots.ts";
import { surplusBySpread } from "./spread.ts";

/**
 * The steps to `replicas` slots. *Dead* slots, which have only old tasks, are deleted. Tasks are made lazily, as one
 * reconcile takes a few hundred steps. It makes none while `mayGrow` is false.
 */
export function scale(context: ServiceContext, slots: Slots, replicas: number, mayGrow = true): Iterable<Step> {
  const missing = replicas - slots.live.length;
  if (missing > 0) return mayGrow ? scaleUp(context, slots, missing) : [];
  const leaving = missing < 0 ? slotsToRemove(context, slots.live, replicas) : [];
  return [...removeDeadSlots(slots, new Set()), ...leaving.flatMap(removeSlot)];
}

/** The slots to remove. Slots with data of their own go from the top, so that a new deployment finds the same data. */
function slotsToRemove(context: ServiceContext, live: readonly Slot[], replicas: number): readonly Slot[] {
  if (replicas > 0 && hasSlotData(context.spec)) return live.slice(replicas);
  // If all slots name the same volume, the slot on the node with its data is never removed.
  const atHome = replicas > 0 ? context.keptSlot() : undefined;
  const others = live.filter(({ slot }) => slot !== atHome);
  // Slots on silent nodes go first, because nobody knows whether their tasks run. The index is negative, so the slice
  // takes at most the surplus from the end.
  const silent = others.filter(deferredIn).slice(replicas - live.length);
  const known = others.filter((slot) => !deferredIn(slot));
  if (silent.length === live.length - replicas) return silent;
  return [...silent, ...leastNeeded(context, known, replicas - (live.length - others.length))];
}

/**
 * The slots beyond `replicas`. They are the slots of lowest priority, or the slots whose removal keeps the rest evenly spread.
 */
function leastNeeded(context: ServiceContext, live: readonly Slot[], replicas: number): readonly Slot[] {
  const kept = withNearSlotFirst(context, byKeepPriority(live));
  const spread = spreadDescriptors(context.spec);
  if (spread.length === 0) return kept.slice(replicas);
  const placeOf = (nodeId: string): readonly string[] | undefined => {
    const node = context.node(nodeId);
    return node && spreadPath(node, spread);
  };
  return surplusBySpread(kept, kept.length - replicas, placeOf);
}

/** Moves one running slot in the zone of the stack's data to the front, so that it is removed last. */
function withNearSlotFirst(context: ServiceContext, kept: readonly Slot[]): readonly Slot[] {
  const zonesOf = ({ replica }: Slot): readonly string[] =>
    replica
      .filter(isReady)
      .flatMap(({ nodeId }) => context.node(nodeId) ?? [])
      .map(zoneOf);
  if (new Set(kept.flatMap(zonesOf)).size < 2) return kept;
  const withData = context.dataZones();
  const near = kept.find((slot) => zonesOf(slot).some((zone) => withData.has(zone)));
  return near ? [near, ...kept.filter((slot) => slot !== near)] : kept;
}

/**
 * Slots in the order in which they are kept. Slots with one task on a node come first, then the first copy on each
 * node, running ones, and low numbers. The order is deterministic.
 */
export function byKeepPriority(slots: readonly Slot[]): readonly Slot[] {
  const preferred = [...slots].sort((a, b) => Number(isRunning(b)) - Number(isRunning(a)) || a.slot - b.slot);
  // A slot's *copy* is its position among the slots on its node. So the nodes with the most replicas lose one first.
  const copies = new Map<string, number>();
  const copyOf = new Map(preferred.map((slot) => [slot, nextCopy(slot, copies)]));
  // The sort is stable, so equal copies stay in the preferred order.
  return preferred.sort((a, b) => rank(copyOf.get(a)) - rank(copyOf.get(b)));
}

/** Makes tasks in the lowest free numbers. A dead slot that is used again keeps its history. */
function* scaleUp(context: ServiceContext, slots: Slots, missing: number): Iterable<Step> {
  const dead = new Map(slots.dead.map(({ slot, tasks }) => [slot, tasks]));
  const reused = new Set<number>();
  for (const number of nextNumbers(context, slots)) {
    if (reused.size >= missing) break;
    if (reused.has(number)) continue;
    reused.add(number);
    yield [{ kind: "create", task: newSlotTask(context, numberedSlot(number), dead.get(number) ?? []) }];
  }
  yield* removeDeadSlots(slots, reused);
}

/**
 * Yields new slot numbers. A staged service, which a migration from Docker's swarm has prepared but not started, first
 * gets the slots that are tied to a node, because they may have their own data.
 */
function* nextNumbers({ service }: ServiceContext, { live, dead }: Slots): Iterable<number> {
  // After a stop, the same slots return to their nodes.
  const wasStopped = (task: Task): boolean => task.stopReason === stopReason && task.desiredState < TaskState.REMOVE;
  yield* dead.flatMap(({ slot, tasks }) => (tasks.some(wasStopped) ? slot : [])).sort((a, b) => a - b);
  if (!activityOf(service).startsTasks) {
    const taken = new Set(live.map(({ slot }) => slot));
    for (const slot of slotsWithRequiredNodes(service)) if (!taken.has(slot)) yield slot;
  }
  yield* freeNumbers(live);
}

/** All numbers from 1 on that no slot has, without end. `live` is sorted by number. */
function* freeNumbers(live: readonly Slot[]): Iterable<number> {
  let number = 1;
  for (const { slot } of live) {
    for (; number < slot; number++) yield number;
    number = slot + 1;
  }
  for (; ; number++) yield number;
}

function removeDeadSlots(slots: Slots, kept: ReadonlySet<number>): readonly Step[] {
  const cleared = slots.dead.filter(({ slot }) => !kept.has(slot));
  return cleared.flatMap(({ tasks }) => tasks.map(removeStep)).filter((step) => step.length > 0);
}

/** Removes the slot with its history. */
function removeSlot(slot: Slot): readonly Step[] {
  return slot.tasks.map(removeStep).filter((step) => step.length > 0);
}

function isRunning(slot: Slot): boolean {
  return slot.replica.some(isReady);
}

/** Numbers the slots on each node from 0. Undefined for a slot without a node, or with several tasks. */
function nextCopy(slot: Slot, copies: Map<string, number>): number | undefined {
  const [task, ...others] = slot.replica;
  if (task === undefined || others.length > 0 || task.nodeId === "") return undefined;
  const copy = copies.get(task.nodeId) ?? 0;
  copies.set(task.nodeId, copy + 1);
  return copy;
}

function rank(copy: number | undefined): number {
  return copy ?? Number.POSITIVE_INFINITY;
}
