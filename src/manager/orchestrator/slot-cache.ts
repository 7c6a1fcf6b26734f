// Caches the tasks of one large service by slot, along with each slot's state in an update. A reconcile then rereads
// only the slots that have changed (O4).

import { millis } from "../../base/index.ts";
import type { Task } from "../../gen/skep/v1/objects.ts";
import { isDeferred, isJob } from "../../model/index.ts";
import { slotKeyOf, type View } from "../../store/index.ts";
import { mayUpdate } from "./global/nodes.ts";
import { isHalted } from "./replacement/fallback.ts";
import { bySlot, bySlotId, type DeadSlot, type Slot, type Slots, slotOfTasks } from "./replicated/slots.ts";
import { iterationOf, type ServiceContext } from "./service-context.ts";
import type { SlotRef } from "./slot-ref.ts";
import { type SlotProgress, skippedProgressOf, slotProgressOf } from "./update/progress.ts";

interface Entry {
  readonly ref: SlotRef;
  /** Empty once the slot has no tasks left. */
  tasks: readonly Task[];
  facts: SlotFacts | undefined;
}

/**
 * A scan of all slots that a service had at its beginning. Each slot is handled in the state it has when the scan
 * reaches it.
 */
export interface SlotScan {
  readonly cache: SlotCache;
  readonly slots: readonly { readonly ref: SlotRef; readonly tasks: readonly Task[] }[];
  readonly at: number;
}

interface SlotFacts {
  /** Undefined if the slot has no wanted task and none that finished for good. */
  readonly live: Slot | undefined;
  /** The slot's state in the update. Undefined for a dead slot, and where an update neither changes nor awaits it. */
  readonly progress: SlotProgress | undefined;
}

export class SlotCache {
  readonly #entries = new Map<string, Entry>();
  /** The entries in the order of their slots; undefined since a slot came or went. */
  #sorted: readonly Entry[] | undefined;
  /** The maximum number of slots whose state may still be unknown. */
  #unpreparedMax = 0;
  readonly #stale = new Map<string, SlotRef>();
  /** The keys of the slots with a *deferred* task: one on a Down node, whose replacement waits for its turn. */
  readonly #deferred = new Set<string>();
  #fingerprint = "";
  #context: ServiceContext;
  /** The number of tasks in all slots. */
  size = 0;

  constructor(view: View, context: ServiceContext) {
    this.#context = context;
    this.#fingerprint = serviceFingerprint(context);
    for (const { ref, tasks } of bySlot(view.table("task").by("service", context.service.id))) this.#set(ref, tasks);
  }

  /** A task of the slot, or its node, changed. */
  invalidate(ref: SlotRef): void {
    this.#stale.set(slotKeyOf(ref), ref);
  }

  /** Reads the changed slots again; returns the number of rows read. */
  refresh(view: View, context: ServiceContext): number {
    const fingerprint = serviceFingerprint(context);
    if (fingerprint !== this.#fingerprint || context.spec !== this.#context.spec) {
      for (const entry of this.#entries.values()) entry.facts = undefined;
      this.#unpreparedMax = this.#entries.size;
    }
    this.#context = context;
    this.#fingerprint = fingerprint;
    let read = 0;
    for (const [key, ref] of this.#stale) {
      const tasks = [...view.table("task").by("slot", key)];
      read += tasks.length + 1;
      this.#set(ref, tasks);
    }
    this.#stale.clear();
    return read;
  }

  /** Works out the missing states of up to `max` slots. Returns how many it did, and whether all are known now. */
  prepare(max: number): { readonly prepared: number; readonly isDone: boolean } {
    let prepared = 0;
    if (this.#unpreparedMax === 0) return { prepared, isDone: true };
    for (const entry of this.#entries.values()) {
      if (entry.facts) continue;
      if (prepared >= max) return { prepared, isDone: false };
      prepared += 1;
      this.#factsOf(entry);
    }
    this.#unpreparedMax = 0;
    return { prepared, isDone: true };
  }

  get hasDeferred(): boolean {
    return this.#deferred.size > 0;
  }

  scan(): SlotScan {
    return { cache: this, slots: [...this.#entries.values()], at: 0 };
  }

  tasks(): readonly Task[] {
    return [...this.#entries.values()].flatMap(({ tasks }) => tasks);
  }

  slots(): Slots {
    const live: Slot[] = [];
    const dead: DeadSlot[] = [];
    for (const entry of this.#sortedEntries()) {
      const { live: slot } = this.#factsOf(entry);
      if (slot) live.push(slot);
      else dead.push({ slot: entry.ref.slot, nodeId: entry.ref.nodeId, tasks: entry.tasks });
    }
    return { live, dead };
  }

  /** The slots that an update may change, in order. */
  slotProgress(): readonly SlotProgress[] {
    const slots: SlotProgress[] = [];
    for (const entry of this.#sortedEntries()) {
      const each = this.#factsOf(entry).progress;
      if (each) slots.push(each);
    }
    return slots;
  }

  #sortedEntries(): readonly Entry[] {
    this.#sorted ??= [...this.#entries.values()].sort((a, b) => bySlotId(a.ref, b.ref));
    return this.#sorted;
  }

  #set(ref: SlotRef, tasks: readonly Task[]): void {
    const key = slotKeyOf(ref);
    const known = this.#entries.get(key);
    this.size += tasks.length - (known?.tasks.length ?? 0);
    if (tasks.some(isDeferred)) this.#deferred.add(key);
    else this.#deferred.delete(key);
    if (known === undefined || tasks.length === 0) this.#sorted = undefined;
    if (tasks.length === 0) {
      // A scan that is under way still has this entry, and must find it empty.
      if (known) known.tasks = tasks;
      this.#entries.delete(key);
      return;
    }
    this.#unpreparedMax += 1;
    if (known === undefined) this.#entries.set(key, { ref, tasks, facts: undefined });
    else Object.assign(known, { tasks, facts: undefined });
  }

  #factsOf(entry: Entry): SlotFacts {
    entry.facts ??= factsOf(this.#context, entry);
    return entry.facts;
  }
}

function factsOf(context: ServiceContext, { ref, tasks }: Entry): SlotFacts {
  const live = slotOfTasks(context, ref, tasks);
  if (live === undefined || isJob(context.spec)) return { live, progress: undefined };
  return {
    live,
    progress: mayUpdate(context, live) ? slotProgressOf(context, live) : skippedProgressOf(context, live),
  };
}

/** The facts that the states of all slots depend on, besides their tasks and nodes. */
function serviceFingerprint(context: ServiceContext): string {
  const { revision, updateStatus } = context.service;
  const update = [updateStatus?.state ?? "", millis(updateStatus?.startedAt), context.canary !== undefined];
  return [revision, iterationOf(context), isHalted(context), ...update].join(" ");
}
