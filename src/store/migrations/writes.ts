// A change of several rows, as index.ts runs it.

import type { Change } from "../change.ts";
import type { View } from "../view.ts";

/** Returns the writes that remain, in their order (MG4). Pure. */
export type Migration = (view: View) => Iterable<Write>;

/** The types keep a migration from tasks and revisions (MG5). */
export type Write = Exclude<Change, { kind: "status" }> & {
  readonly table: "cluster" | "network" | "service" | "project" | "protection" | "leftGuards";
};
