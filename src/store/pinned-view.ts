// The state of one moment, for work that takes many turns. It copies nothing at first. Before the store replaces a row,
// it hands the former row to each pinned view, so a pin costs as much as the changes during its life.

import type { Cluster } from "../gen/skep/v1/objects.ts";
import type { Tables } from "./draft.ts";
import { OverlayTable, tombstone } from "./overlay-table.ts";
import { type Rows, type TableName, tableNames } from "./schema.ts";
import type { ReadTable, Table } from "./table.ts";
import type { View } from "./view.ts";

/** The view's present state, until the result is disposed of. After that the result follows the view. */
export function pinned(view: View): View & Disposable {
  if (view.pin) return view.pin();
  const { version, cluster } = view;
  return { version, cluster, table: (name) => view.table(name), [Symbol.dispose]: () => undefined };
}

export class PinnedView implements View, Disposable {
  readonly #store: View;
  readonly #version: number;
  readonly #cluster: Cluster | undefined;
  readonly #tables = new Map<TableName, PinnedTable<TableName>>();
  readonly #onDispose: () => void;

  constructor(store: View, tables: Tables, onDispose: () => void) {
    this.#store = store;
    this.#version = store.version;
    this.#cluster = store.cluster;
    this.#onDispose = onDispose;
    for (const name of tableNames) this.#tables.set(name, new PinnedTable(name, tables[name] as Table<TableName>));
  }

  get version(): number {
    return this.#tables.size > 0 ? this.#version : this.#store.version;
  }

  get cluster(): Cluster | undefined {
    return this.#tables.size > 0 ? this.#cluster : this.#store.cluster;
  }

  table<T extends TableName>(name: T): ReadTable<T> {
    return (this.#tables.get(name) as ReadTable<T> | undefined) ?? this.#store.table(name);
  }

  /** The store is about to change this row. `former` is undefined for a new row. */
  keep(name: TableName, id: string, former: Rows[TableName] | undefined): void {
    const table = this.#tables.get(name);
    if (table && !table.has(id)) table.set(id, former ?? tombstone, true);
  }

  [Symbol.dispose](): void {
    this.#tables.clear();
    this.#onDispose();
  }
}

class PinnedTable<T extends TableName> extends OverlayTable<T> {
  readonly #size: number;
  readonly #writes: number;

  constructor(name: T, base: Table<T>) {
    super(name, base);
    this.#size = base.size;
    this.#writes = base.writes;
  }

  override get size(): number {
    return this.#size;
  }

  override get writes(): number {
    return this.#writes;
  }
}
