// The writes of one entry's transactions, laid over the applied state. Later transactions of the entry see them, nobody
// else does. Each transaction can be taken back.

import type { WallTime } from "../base/index.js";
import { invariant } from "../base/index.js";
import type { Cluster, Task, TaskStatus } from "../gen/skep/v1/objects.js";
import { type Change, withStatus } from "./change.js";
import { levelOf, newestLevel, withoutNewer } from "./format.js";
import { type Indexes, type Rows, type TableName, tableNames } from "./schema.js";
import { type ReadTable, Table } from "./table.js";
import type { View } from "./view.js";

/** A transaction: its reads see its own writes. The store stamps a row's `meta` and ignores the caller's. */
export interface Transaction extends View {
  put<T extends TableName>(table: T, row: Rows[T]): void;
  delete(table: TableName, id: string): void;
  /**
   * Replaces a task's status. This is the cheap way, and nine writes in ten are status changes. The task must exist.
   */
  setStatus(taskId: string, status: TaskStatus): void;
  /**
   * The tasks that the transactions of this entry have written so far, this one included. Nobody was told of them yet.
   * Each task is here as it was written, a deleted one as it was before, and tasks of a transaction that was taken back
   * stay. Absent where a test puts a transaction of its own in between.
   */
  readonly tasksWritten?: readonly Task[] | undefined;
}

export type Tables = { readonly [T in TableName]: Table<T> };

export function newTables(): Tables {
  return Object.fromEntries(tableNames.map((name) => [name, new Table(name)])) as unknown as Tables;
}

export class Draft implements Transaction {
  readonly #base: Tables;
  /** The tables that were read or written: most transactions touch two or three. */
  readonly #tables: Partial<Record<TableName, DraftTable<TableName>>> = {};
  readonly #baseVersion: number;
  readonly #now: WallTime;
  readonly #baseLevel: number;
  readonly tasksWritten: Task[] = [];
  #committed = 0;
  #changes: Change[] = [];
  #undo: Undo[] = [];

  constructor(tables: Tables, version: number, now: WallTime) {
    this.#base = tables;
    this.#baseVersion = version;
    this.#now = now;
    this.#baseLevel = levelOf(tables.cluster.oldest());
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
    const stamped = withoutNewer(table, { ...row, meta } as Rows[T], this.#level);
    this.#write(target, row.id, stamped, previous !== undefined);
    this.#changes.push({ kind: "put", table, row: stamped } as Change);
    if (table === "task") this.tasksWritten.push(stamped as Task);
  }

  delete(table: TableName, id: string): void {
    const target = this.#table(table);
    const previous = target.get(id);
    if (previous === undefined) return;
    this.#write(target, id, gone, true);
    if (table === "task") this.tasksWritten.push(previous as Task);
    this.#changes.push({ kind: "delete", table, id });
  }

  setStatus(taskId: string, said: TaskStatus): void {
    const target = this.#table("task");
    const task = target.get(taskId);
    invariant(task !== undefined, "a status is written to a task that exists", { taskId });
    const written = withoutNewer("task", withStatus(task, said, this.version + 1), this.#level);
    this.#write(target, taskId, written, true);
    this.#changes.push({ kind: "status", taskId, status: written.status ?? said });
    this.tasksWritten.push(task);
  }

  /** What the transaction being written has changed so far. */
  get pending(): readonly Change[] {
    return this.#changes;
  }

  /** Ends the transaction and returns what it changed; later ones see it. */
  commit(): readonly Change[] {
    const changes = this.#changes;
    this.#changes = [];
    this.#undo = [];
    if (changes.length > 0) this.#committed += 1;
    return changes;
  }

  /** Takes the transaction back: as if it had never run. */
  rollback(): void {
    for (const { target, id, before } of this.#undo.reverse()) target.restore(id, before);
    this.#changes = [];
    this.#undo = [];
  }

  /** The format level that the entry will have. Newer fields are left out: not every manager could read or keep them. */
  get #level(): number {
    return this.#baseLevel >= newestLevel ? this.#baseLevel : levelOf(this.cluster);
  }

  #table<T extends TableName>(name: T): DraftTable<T> {
    const known = this.#tables[name];
    if (known !== undefined) return known as unknown as DraftTable<T>;
    const made = new DraftTable<T>(name, this.#base[name] as Table<T>);
    this.#tables[name] = made as unknown as DraftTable<TableName>;
    return made;
  }

  #write<T extends TableName>(target: DraftTable<T>, id: string, row: Rows[T] | typeof gone, isThere: boolean): void {
    this.#undo.push({ target, id, before: target.set(id, row, isThere) });
  }
}

/** The draft's own entry for an id: none, a row, or the mark that the row is gone. */
type Over<T extends TableName> = Rows[T] | typeof gone | undefined;
const gone = null;

interface Undo {
  readonly target: { restore(id: string, before: Over<TableName>): void };
  readonly id: string;
  readonly before: Over<TableName>;
}

/** A table with the draft's writes laid over it. */
class DraftTable<T extends TableName> implements ReadTable<T> {
  readonly #name: T;
  readonly #base: Table<T>;
  readonly #over = new Map<string, Rows[T] | typeof gone>();
  /** The rows of `#over` with their indexes, once somebody asked for one: most transactions never do. */
  #indexed: Table<T> | undefined;
  #sizeDelta = 0;

  constructor(name: T, base: Table<T>) {
    this.#name = name;
    this.#base = base;
  }

  get size(): number {
    return this.#base.size + this.#sizeDelta;
  }

  get(id: string): Rows[T] | undefined {
    const over = this.#over.get(id);
    return over === undefined ? this.#base.get(id) : (over ?? undefined);
  }

  oldest(): Rows[T] | undefined {
    for (const row of this.#base.all()) if (!this.#over.has(row.id)) return row;
    for (const row of this.#over.values()) if (row !== gone) return row;
    return undefined;
  }

  all(): Iterable<Rows[T]> {
    return this.#merge(this.#base.all(), this.#written().all());
  }

  by(index: Indexes[T], key: string): Iterable<Rows[T]> {
    if (this.#over.size === 0) return [...this.#base.by(index, key)];
    return this.#merge(this.#base.by(index, key), this.#written().by(index, key));
  }

  byPrefix(prefix: string): Iterable<Rows[T]> {
    return this.#merge(this.#base.byPrefix(prefix), this.#written().byPrefix(prefix));
  }

  /** Writes or deletes a row; `isThere` says whether it exists now. Returns the former entry, for `restore`. */
  set(id: string, row: Rows[T] | typeof gone, isThere: boolean): Over<T> {
    const before = this.#over.get(id);
    this.#sizeDelta += Number(row !== gone) - Number(isThere);
    this.#over.set(id, row);
    this.#index(id, row);
    return before;
  }

  /** `before`: the value that `set` returned. */
  restore(id: string, before: Over<TableName>): void {
    const isThere = this.get(id) !== undefined;
    if (before === undefined) this.#over.delete(id);
    else this.#over.set(id, before as Rows[T] | typeof gone);
    this.#index(id, before as Over<T>);
    this.#sizeDelta += Number(this.get(id) !== undefined) - Number(isThere);
  }

  #index(id: string, row: Over<T>): void {
    if (row === undefined || row === gone) this.#indexed?.delete(id);
    else this.#indexed?.set(row);
  }

  #written(): Table<T> {
    if (this.#indexed !== undefined) return this.#indexed;
    const indexed = new Table(this.#name);
    for (const row of this.#over.values()) if (row !== gone) indexed.set(row);
    this.#indexed = indexed;
    return indexed;
  }

  /** A copy, so that a transaction may write while it walks. */
  #merge(base: Iterable<Rows[T]>, written: Iterable<Rows[T]>): readonly Rows[T][] {
    const rows: Rows[T][] = [];
    for (const row of base) if (!this.#over.has(row.id)) rows.push(row);
    for (const row of written) rows.push(row);
    return rows;
  }
}
