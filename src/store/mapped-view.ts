// A view that shows other rows in place of the stored rows. It follows the view below it.

import { pinned } from "./pinned-view.ts";
import type { Rows, TableName } from "./schema.ts";
import type { ReadTable } from "./table.ts";
import type { View } from "./view.ts";

/** A function must not change a row's id or the keys of its indexes. */
type RowMaps = { readonly [T in TableName]?: (row: Rows[T]) => Rows[T] };

export function mappedView(view: View, maps: RowMaps): View {
  return {
    get version() {
      return view.version;
    },
    get cluster() {
      return view.cluster;
    },
    table(name) {
      const map = maps[name];
      return map ? mappedTable(view.table(name), map) : view.table(name);
    },
    pin() {
      const below = pinned(view);
      return Object.assign(mappedView(below, maps), { [Symbol.dispose]: () => below[Symbol.dispose]() });
    },
  };
}

function mappedTable<T extends TableName>(table: ReadTable<T>, map: (row: Rows[T]) => Rows[T]): ReadTable<T> {
  const one = (row: Rows[T] | undefined): Rows[T] | undefined => row && map(row);
  function* many(rows: Iterable<Rows[T]>): Iterable<Rows[T]> {
    for (const row of rows) yield map(row);
  }
  return {
    get size() {
      return table.size;
    },
    get writes() {
      return table.writes;
    },
    get: (id) => one(table.get(id)),
    oldest: () => one(table.oldest()),
    all: () => many(table.all()),
    by: (index, key) => many(table.by(index, key)),
    byPrefix: (prefix) => many(table.byPrefix(prefix)),
  };
}
