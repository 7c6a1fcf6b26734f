// The interface of a subject, which turns the changes of one table's rows into events for `skep system history`.
//
// A subject reduces a row to a short state, and the journal stores the last state that it has seen in a mark. When the
// two differ, the subject describes what has happened. A row without a mark is new, or older than the journal, so an
// event always takes its time from the row.

import { millis } from "../../base/index.ts";
import type { Happening, Rows, TableName, View } from "../../store/index.ts";

export type State = readonly (string | number)[];

export interface Subject<T extends TableName = TableName> {
  readonly table: T;
  /** Runs for every change of a row, so it must be cheap. Undefined: there is nothing to record, and no mark. */
  stateOf(row: Rows[T]): State | undefined;
  /** `before` is empty without a mark. `view` can be newer than the row. */
  describe(row: Rows[T], before: State, view: View): Iterable<Happening>;
}

export const subject = <T extends TableName>(definition: Subject<T>): Subject => definition;
export const writtenMs = ({ meta }: Rows[TableName]): number => millis(meta?.updatedAt);
