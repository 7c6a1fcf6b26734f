// One table: rows by id and by each index. Rows are never changed, only replaced.

import { type Indexes, type IndexRule, indexRules, type Rows, type TableName } from "./schema.ts";

/** A table as its readers see it. Iterables are live: consume them before the next await. */
export interface ReadTable<T extends TableName> {
  readonly size: number;
  /** It rises with each change of a row, so equal numbers mean equal rows. */
  readonly writes: number;
  get(id: string): Rows[T] | undefined;
  /** The row that has been there longest. */
  oldest(): Rows[T] | undefined;
  /** All rows, in no promised order. */
  all(): Iterable<Rows[T]>;
  /** The rows that have this key in `index`. */
  by(index: Indexes[T], key: string): Iterable<Rows[T]>;
  /** The rows whose id starts with `prefix`. This scans the table; the API uses it to find objects by a short id. */
  byPrefix(prefix: string): Iterable<Rows[T]>;
}

/** Ids by key. Most keys have one id, which is stored without a set. A new version of a row changes no id. */
interface Index<Row> extends IndexRule<Row> {
  readonly name: string;
  readonly ids: Map<string, string | Set<string>>;
}

export class Table<T extends TableName> implements ReadTable<T> {
  #rows = new Map<string, Rows[T]>();
  #indexes: readonly Index<Rows[T]>[];
  #writes = 0;

  constructor(table: T) {
    const rules = Object.entries(indexRules[table]) as [string, IndexRule<Rows[T]>][];
    this.#indexes = rules.map(([name, { key, same }]) => ({ name, key, same, ids: new Map() }));
  }

  get size(): number {
    return this.#rows.size;
  }

  get writes(): number {
    return this.#writes;
  }

  get(id: string): Rows[T] | undefined {
    return this.#rows.get(id);
  }

  oldest(): Rows[T] | undefined {
    for (const row of this.#rows.values()) return row;
    return undefined;
  }

  all(): Iterable<Rows[T]> {
    return this.#rows.values();
  }

  by(index: Indexes[T], key: string): Iterable<Rows[T]> {
    const ids = this.#indexes.find((each) => each.name === index)?.ids.get(key);
    if (ids === undefined) return [];
    if (typeof ids !== "string") return this.#rowsOf(ids);
    const row = this.#rows.get(ids);
    return row ? [row] : [];
  }

  *byPrefix(prefix: string): Iterable<Rows[T]> {
    for (const [id, row] of this.#rows) if (id.startsWith(prefix)) yield row;
  }

  /** Adds or replaces a row. */
  set(row: Rows[T]): void {
    const previous = this.#rows.get(row.id);
    this.#rows.set(row.id, row);
    this.#writes += 1;
    for (const index of this.#indexes) {
      if (previous !== undefined) {
        if (index.same(previous, row)) continue;
        remove(index.ids, index.key(previous), row.id);
      }
      insert(index.ids, index.key(row), row.id);
    }
  }

  delete(id: string): void {
    const row = this.#rows.get(id);
    if (row === undefined) return;
    this.#rows.delete(id);
    this.#writes += 1;
    for (const index of this.#indexes) remove(index.ids, index.key(row), id);
  }

  /** Takes over the rows of `other` at once, however many there are. `other` must not be used afterwards. */
  replaceWith(other: Table<T>): void {
    this.#rows = other.#rows;
    this.#indexes = other.#indexes;
    this.#writes += 1;
  }

  *#rowsOf(ids: Iterable<string>): Iterable<Rows[T]> {
    for (const id of ids) {
      const row = this.#rows.get(id);
      if (row !== undefined) yield row;
    }
  }
}

function insert(ids: Map<string, string | Set<string>>, key: string | readonly string[], id: string): void {
  if (typeof key !== "string") return key.forEach((each) => insert(ids, each, id));
  if (key === "") return;
  const known = ids.get(key);
  if (known === undefined) ids.set(key, id);
  else if (typeof known !== "string") known.add(id);
  else if (known !== id) ids.set(key, new Set([known, id]));
}

function remove(ids: Map<string, string | Set<string>>, key: string | readonly string[], id: string): void {
  if (typeof key !== "string") return key.forEach((each) => remove(ids, each, id));
  const known = ids.get(key);
  if (known === undefined) return;
  if (typeof known === "string") {
    if (known === id) ids.delete(key);
  } else if (known.delete(id) && known.size === 0) ids.delete(key);
}
