// Caches a value that is computed from many rows, such as the members of a group.
//
// It cannot go stale. The function reads through a view that notes each table, and all its results are dropped as soon
// as one of those tables has changed. For a look-up between writes, add an index to schema.ts instead.

import { type TableName, tableNames } from "./schema.ts";
import type { View } from "./view.ts";

interface Known<T> {
  /** The view that `compute` gets. It adds each table that is read to `read`. */
  readonly noting: View;
  /** For each table that was read, its count of writes at that time. Another count means that it has changed. */
  readonly read: Map<TableName, number>;
  readonly results: Map<string, T>;
}

/** `compute` must depend on nothing but its view and its key. A result may keep that view, and read more through it. */
export function derived<T>(compute: (view: View, key: string) => T): (view: View, key?: string) => T {
  const byView = new WeakMap<View, Known<T>>();
  return (view, key = "") => {
    const { noting, read, results } = byView.getOrInsertComputed(view, newKnown);
    for (const [name, writes] of read) {
      if (view.table(name).writes === writes) continue;
      read.clear();
      results.clear();
    }
    return results.getOrInsertComputed(key, () => compute(noting, key));
  };
}

function newKnown<T>(view: View): Known<T> {
  const read = new Map<TableName, number>();
  const table: View["table"] = (name) => {
    const found = view.table(name);
    read.getOrInsert(name, found.writes);
    return found;
  };
  const noting = {
    table,
    get cluster() {
      // Called only to note the read. The version depends on every table, so it notes them all.
      table("cluster");
      return view.cluster;
    },
    get version() {
      tableNames.forEach(table);
      return view.version;
    },
  };
  return { noting, read, results: new Map() };
}
