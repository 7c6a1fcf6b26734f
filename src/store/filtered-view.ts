// A view that has only some of the stored rows. It follows the view below it.

import { pinned } from "./pinned-view.ts";
import type { Rows, TableName } from "./schema.ts";
import type { ReadTable } from "./table.ts";
import type { View } from "./view.ts";

/** A filter returns the row to show, or a falsy value. It must not change a row's id or the keys of its indexes. */
export type RowFilters = { readonly [T in TableName]?: (row: Rows[T]) => Rows[T] | false | undefined };

/** A table's size, and its `writes` at that time. Callers read a size in loops, because it is free in the store. */
type Count = { size?: number; writes?: number };

/**
 * A table without a filter is empty. `filtersOf` gets the view below, or its pinned state. `basis`: the tables that a
 * filter reads besides its own.
 */
export function filteredView(view: View, filtersOf: (view: View) => RowFilters, basis: readonly TableName[]): View {
  const filters = filtersOf(view);
  const basisWrites = (): number => basis.reduce((sum, name) => sum + view.table(name).writes, 0);
  const counts = new Map<TableName, Count>();
  return {
    get version() {
      return view.version;
    },
    get cluster() {
      return (view.cluster && filters.cluster?.(view.cluster)) || undefined;
    },
    table: (name) =>
      filteredTable(view.table(name), filters[name] ?? (() => false), basisWrites, counts.getOrInsert(name, {})),
    pin() {
      const below = pinned(view);
      return Object.assign(filteredView(below, filtersOf, basis), { [Symbol.dispose]: () => below[Symbol.dispose]() });
    },
  };
}

function filteredTable<T extends TableName>(
  table: ReadTable<T>,
  filter: (row: Rows[T]) => Rows[T] | false | undefined,
  basisWrites: () => number,
  count: Count,
): ReadTable<T> {
  const one = (row: Rows[T] | undefined): Rows[T] | undefined => (row && filter(row)) || undefined;
  const many = (rows: Iterable<Rows[T]>) =>
    Iterator.from(rows)
      .map(one)
      .filter((row) => row !== undefined);
  return {
    get size() {
      if (count.size === undefined || count.writes !== this.writes) {
        count.size = many(table.all()).reduce((size) => size + 1, 0);
        count.writes = this.writes;
      }
      return count.size;
    },
    get writes() {
      return table.writes + basisWrites();
    },
    get: (id) => one(table.get(id)),
    oldest: () => many(table.all()).find(() => true),
    all: () => many(table.all()),
    by: (index, key) => many(table.by(index, key)),
    byPrefix: (prefix) => many(table.byPrefix(prefix)),
  };
}
