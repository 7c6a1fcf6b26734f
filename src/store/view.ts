// The interface through which everybody reads the store, inside a transaction and outside.

import type { Cluster } from "../gen/skep/v1/objects.ts";
import type { TableName } from "./schema.ts";
import type { ReadTable } from "./table.ts";

/** The applied state or, inside a transaction, that state with the transaction's own writes. */
export interface View {
  /** Number of the last transaction. A row's `meta.version` is the number of the transaction that wrote it last. */
  readonly version: number;
  /** The one cluster row, once there is a cluster. */
  readonly cluster: Cluster | undefined;
  table<T extends TableName>(name: T): ReadTable<T>;
  /** Only a view that follows the store has it. Call `pinned`. */
  pin?(): View & Disposable;
}
