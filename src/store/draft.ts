// The writes of one entry's transactions, layered over the applied state. Later transactions of the entry see them,
// nobody else does. Each transaction can be taken back.

import type { WallTime } from "../base/index.ts";
import { invariant } from "../base/index.ts";
import type { Cluster, Task, TaskStatus } from "../gen/skep/v1/objects.ts";
import { advancesVersion, type Change, withStatus } from "./change.ts";
import { atLevel, clusterLevel, newestLevel } from "./format.ts";
import { type OverlayEntry, OverlayTable, tombstone } from "./overlay-table.ts";
import { type Rows, type TableName, tableNames } from "./schema.ts";
import { type ReadTable, Table } from "./table.ts";
import type { View } from "./view.ts";

/** A transaction: its reads see its own writes. The store stamps a row's `meta` and ignores the caller's. */
export interface Transaction extends View {
  put<T extends TableName>(table: T, row: Rows[T]): void;
  delete(table: TableName, id: string): void;
  /**
   * Replaces a task's status. This is the cheap way, and nine writes in ten are status changes. The task must exist.
   */
  setStatus(taskId: string, status: TaskStatus): void;
  /**
   * The tasks that the transactions of this entry have written so far, this one included. No watcher has seen them yet.
   * Each task is here as it was written, a deleted one as it was before, and tasks of a transaction that was taken back
   * stay. Absent where a test puts a transaction of its own in between.
   */
  readonly tasksWritten?: readonly Task[] | undefined;
  /** What this transaction has changed so far. It is absent in the same tests. */
  readonly pending?: readonly Change[] | undefined;
  /** The user whose request this transaction carries out. The control API sets it. */
  author?: string | undefined;
}

export type Tables = { readonly [T in TableName]: Table<T> };

export type ReadTables = { readonly [T in TableName]: ReadTable<T> };

export function newTables(): Tables {
  return Object.fromEntries(tableNames.map((name) => [name, new Table(name)])) as unknown as Tables;
}

export class Draft implements Transaction {
  readonly #base: ReadTables;
  /** The tables that were read or written: most transactions touch two or three. */
  readonly #tables: Partial<Record<TableName, OverlayTable<TableName>>> = {};
  readonly #baseVersion: number;
  readonly #now: WallTime;
  readonly #baseLevel: number;
  readonly tasksWritten: Task[] = [];
  author: string | undefined;
  #committed = 0;
  #changes: Change[] = [];
  #undo: Undo[] = [];

  constructor(tables: ReadTables, version: number, now: WallTime) {
    this.#base = tables;
    this.#baseVersion = version;
    this.#now = now;
    this.#baseLevel = clusterLevel(tables.cluster.oldest());
  }

  /** The version of the transaction being written. */
  get version(): number {
    return this.#baseVersion + this.#committed;
  }

  get cluster(): Cluster | undefined {
    return this.#table("cluster").oldest();
  }

  table<T extends TableName>(name: T): ReadTable<T> {
    return this.#table(name);
  }

  put<T extends TableName>(table: T, row: Rows[T]): void {
    const target = this.#table(table);
    const previous = target.get(row.id);
    const meta = {
      version: this.version + 1,
      createdAt: previous?.meta?.createdAt ?? this.#now,
      updatedAt: this.#now,
    };
    const stamped = atLevel(table, { ...row, meta } as Rows[T], this.#level);
    this.#write(target, row.id, stamped, previous !== undefined);
    this.#changes.push({ kind: "put", table, row: stamped } as Change);
    if (table === "task") this.tasksWritten.push(stamped as Task);
  }

  delete(table: TableName, id: string): void {
    const target = this.#table(table);
    const previous = target.get(id);
    if (previous === undefined) return;
    this.#write(target, id, tombstone, true);
    if (table === "task") this.tasksWritten.push(previous as Task);
    this.#changes.push({ kind: "delete", table, id });
  }

  setStatus(taskId: string, status: TaskStatus): void {
    const target = this.#table("task");
    const task = target.get(taskId);
    invariant(task !== undefined, "a status is written to a task that exists", { taskId });
    const written = atLevel("task", withStatus(task, status, this.version + 1), this.#level);
    this.#write(target, taskId, written, true);
    this.#changes.push({ kind: "status", taskId, status: written.status ?? status });
    this.tasksWritten.push(task);
  }

  /** What the transaction being written has changed so far. */
  get pending(): readonly Change[] {
    return this.#changes;
  }

  /** Ends the transaction and returns what it changed; later ones see it. */
  commit(): readonly Change[] {
    const changes = this.#changes;
    this.author = undefined;
    this.#changes = [];
    this.#undo = [];
    if (advancesVersion(changes)) this.#committed += 1;
    return changes;
  }

  /** Takes the transaction back: as if it had never run. */
  rollback(): void {
    for (const { target, id, before } of this.#undo.reverse()) target.restore(id, before);
    this.author = undefined;
    this.#changes = [];
    this.#undo = [];
  }

  /** The format level that the entry will have. Newer fields are left out: not every manager could read or keep them. */
  get #level(): number {
    return this.#baseLevel >= newestLevel ? this.#baseLevel : clusterLevel(this.cluster);
  }

  #table<T extends TableName>(name: T): OverlayTable<T> {
    const known = this.#tables[name];
    if (known !== undefined) return known as unknown as OverlayTable<T>;
    const created = new OverlayTable<T>(name, this.#base[name] as ReadTable<T>);
    this.#tables[name] = created as unknown as OverlayTable<TableName>;
    return created;
  }

  #write<T extends TableName>(
    target: OverlayTable<T>,
    id: string,
    row: Rows[T] | typeof tombstone,
    exists: boolean,
  ): void {
    this.#undo.push({ target, id, before: target.set(id, row, exists) });
  }
}

interface Undo {
  readonly target: { restore(id: string, before: OverlayEntry<TableName>): void };
  readonly id: string;
  readonly before: OverlayEntry<TableName>;
}
