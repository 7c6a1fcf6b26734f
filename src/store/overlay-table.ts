// A table with other rows layered over it: the writes of a transaction, or the former rows of a pinned view.

import type { Indexes, Rows, TableName } from "./schema.ts";
import { type ReadTable, Table } from "./table.ts";

/** The overlay's own entry for an id: none, a row, or the mark that the row is gone. */
export type OverlayEntry<T extends TableName> = Rows[T] | typeof tombstone | undefined;
export const tombstone = null;

export class OverlayTable<T extends TableName> implements ReadTable<T> {
  readonly #name: T;
  readonly #base: ReadTable<T>;
  readonly #overlay = new Map<string, Rows[T] | typeof tombstone>();
  /** The rows of `#overlay` with their indexes, once somebody asked for one: most transactions never do. */
  #indexed: Table<T> | undefined;
  #sizeDelta = 0;
  #writes = 0;

  constructor(name: T, base: ReadTable<T>) {
    this.#name = name;
    this.#base = base;
  }

  get size(): number {
    return this.#base.size + this.#sizeDelta;
  }

  get writes(): number {
    return this.#base.writes + this.#writes;
  }

  get(id: string): Rows[T] | undefined {
    const entry = this.#overlay.get(id);
    return entry === undefined ? this.#base.get(id) : (entry ?? undefined);
  }

  oldest(): Rows[T] | undefined {
    if (this.#overlay.size === 0) return this.#base.oldest();
    for (const row of this.#base.all()) if (!this.#overlay.has(row.id)) return row;
    for (const row of this.#overlay.values()) if (row !== tombstone) return row;
    return undefined;
  }

  all(): Iterable<Rows[T]> {
    return this.#merge(this.#base.all(), this.#indexedOverlay().all());
  }

  by(index: Indexes[T], key: string): Iterable<Rows[T]> {
    if (this.#overlay.size === 0) return [...this.#base.by(index, key)];
    return this.#merge(this.#base.by(index, key), this.#indexedOverlay().by(index, key));
  }

  byPrefix(prefix: string): Iterable<Rows[T]> {
    return this.#merge(this.#base.byPrefix(prefix), this.#indexedOverlay().byPrefix(prefix));
  }

  /** Writes or deletes a row; `exists` says whether it exists now. Returns the former entry, for `restore`. */
  set(id: string, row: Rows[T] | typeof tombstone, exists: boolean): OverlayEntry<T> {
    const before = this.#overlay.get(id);
    this.#sizeDelta += Number(row !== tombstone) - Number(exists);
    this.#overlay.set(id, row);
    this.#index(id, row);
    return before;
  }

  has(id: string): boolean {
    return this.#overlay.has(id);
  }

  /** `before`: the value that `set` returned. */
  restore(id: string, before: OverlayEntry<TableName>): void {
    const exists = this.get(id) !== undefined;
    if (before === undefined) this.#overlay.delete(id);
    else this.#overlay.set(id, before as Rows[T] | typeof tombstone);
    this.#index(id, before as OverlayEntry<T>);
    this.#sizeDelta += Number(this.get(id) !== undefined) - Number(exists);
  }

  #index(id: string, row: OverlayEntry<T>): void {
    this.#writes += 1;
    if (row === undefined || row === tombstone) this.#indexed?.delete(id);
    else this.#indexed?.set(row);
  }

  #indexedOverlay(): Table<T> {
    if (this.#indexed !== undefined) return this.#indexed;
    const indexed = new Table(this.#name);
    for (const row of this.#overlay.values()) if (row !== tombstone) indexed.set(row);
    this.#indexed = indexed;
    return indexed;
  }

  /** Merges the overlay's rows with the stored rows. A copy, so that a transaction may write while it walks. */
  #merge(base: Iterable<Rows[T]>, written: Iterable<Rows[T]>): readonly Rows[T][] {
    const rows: Rows[T][] = [];
    for (const row of base) if (!this.#overlay.has(row.id)) rows.push(row);
    for (const row of written) rows.push(row);
    return rows;
  }
}
