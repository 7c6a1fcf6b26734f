// Holds the slot caches (slot-cache.ts) of all large services, and invalidates them on commits and on the uncommitted
// writes of the current Raft entry.

import { append } from "../../base/index.ts";
import type { Node, Task } from "../../gen/skep/v1/objects.ts";
import { deepEqual, hasDiskFault, tasksMax } from "../../model/index.ts";
import type { Reader, RowChange, Store, View } from "../../store/index.ts";
import type { ServiceContext } from "./service-context.ts";
import { SlotCache } from "./slot-cache.ts";
import { type SlotRef, slotOf } from "./slot-ref.ts";

/** A service with fewer tasks than this has no cache: reading its tasks again is as fast. */
const cacheMinTasks = 200;
/**
 * The maximum number of tasks in all caches. The cache unused for longest goes first. Services take turns, so a lower
 * bound would drop each cache of a large swarm just before its next use.
 */
const cachedTasksMax = tasksMax;

export interface SlotCachesOptions {
  /** For tests: with 0 every service has a cache. */
  readonly cacheMinTasks?: number;
}

/** The source of a cache: a transaction, with the earlier writes of the same entry. */
export interface Source extends View {
  readonly tasksWritten?: readonly Task[] | undefined;
}

export class SlotCaches {
  readonly #cacheMinTasks: number;
  /** The cache unused for longest comes first. */
  readonly #caches = new Map<string, SlotCache>();
  #committed: { readonly view: View; readonly reader: Reader } | undefined;
  /**
   * How many writes of the entry under way were read, and which slots they touched. The entry may yet fail. So these
   * slots are read each time, and once more when the entry is over.
   */
  #entry: { readonly written: readonly Task[]; at: number; readonly touched: Map<string, SlotRef[]> } | undefined;

  constructor(options: SlotCachesOptions = {}) {
    this.#cacheMinTasks = options.cacheMinTasks ?? cacheMinTasks;
  }

  /** Follows what is committed from now on. */
  follow(store: Store, signal: AbortSignal): void {
    this.#caches.clear();
    this.#committed = { view: store, reader: store.watch({ tables: ["task", "node"] }, signal) };
  }

  /** Forgets everything: the caches may contain writes that were never committed. */
  clear(): void {
    this.#caches.clear();
  }

  /** Takes in committed changes: often, so that they do not pile up, and before each use. */
  catchUp(): void {
    const batch = this.#committed?.reader.take();
    if (batch === undefined) return;
    if (batch.resync) this.#caches.clear();
    if (this.#caches.size > 0) for (const change of batch.changes) this.#note(change);
  }

  /** The cache of a service according to `source`, and the number of rows read for it. */
  of(source: Source, context: ServiceContext): { readonly cache: SlotCache; readonly read: number } {
    this.catchUp();
    const { id } = context.service;
    if (source.tasksWritten) this.#readEntry(source.tasksWritten);
    const known = this.#caches.get(id);
    if (known === undefined) {
      const cache = new SlotCache(source, context);
      // A cache is kept only if the source reports its uncommitted writes. Otherwise nothing could invalidate it.
      if (cache.size >= this.#cacheMinTasks && source.tasksWritten) this.#keep(id, cache);
      return { cache, read: cache.size };
    }
    this.#caches.delete(id);
    // Inserting it again moves the cache to the end, as the most recently used.
    this.#caches.set(id, known);
    for (const ref of this.#entry?.touched.get(id) ?? []) known.invalidate(ref);
    return { cache: known, read: known.refresh(source, context) };
  }

  #keep(id: string, cache: SlotCache): void {
    this.#caches.set(id, cache);
    let total = 0;
    for (const each of this.#caches.values()) total += each.size;
    for (const [oldest, { size }] of this.#caches) {
      if (total <= cachedTasksMax || oldest === id) break;
      total -= size;
      this.#caches.delete(oldest);
    }
  }

  #note(change: RowChange): void {
    if (change.table === "task") {
      if (change.row) this.#touch(slotOf(change.row));
      if (change.previous) this.#touch(slotOf(change.previous));
    } else if (change.table === "node" && !isSameHost(change.row, change.previous)) {
      for (const task of this.#committed?.view.table("task").by("node", change.id) ?? []) this.#touch(slotOf(task));
    }
  }

  #touch(ref: SlotRef): void {
    this.#caches.get(ref.serviceId)?.invalidate(ref);
  }

  #readEntry(written: readonly Task[]): void {
    if (this.#entry?.written !== written) {
      // Another entry has begun, so the slots of the last one are read once more.
      for (const refs of this.#entry?.touched.values() ?? []) for (const ref of refs) this.#touch(ref);
      this.#entry = { written, at: 0, touched: new Map() };
    }
    const { touched } = this.#entry;
    for (; this.#entry.at < written.length; this.#entry.at++) {
      const task = written[this.#entry.at];
      if (task === undefined) continue;
      append(touched, task.serviceId, slotOf(task));
    }
  }
}

/** Whether the node is unchanged in everything that a slot's state depends on. */
function isSameHost(a: Node | undefined, b: Node | undefined): boolean {
  if (a === undefined || b === undefined) return false;
  return (
    a.status?.state === b.status?.state &&
    a.status?.addr === b.status?.addr &&
    hasDiskFault(a) === hasDiskFault(b) &&
    a.role === b.role &&
    deepEqual(a.spec, b.spec) &&
    deepEqual(a.description, b.description)
  );
}
