// A short form of all tasks for the first message to a page. Tasks are most of that message, and they repeat few values.

import type { TaskOverview } from "../../docker/index.js";
import { groupBy } from "../board/select.js";

export interface PackedTasks {
  readonly nodeIds: readonly string[];
  /** The tasks of a group differ from `first` only in the values of their row. */
  readonly groups: readonly { readonly first: TaskOverview; readonly rows: readonly Row[] }[];
}

type Row = readonly [id: string, nodeIndex: number, slot: number | null, msAfterFirst: number];

export function packTasks(tasks: Iterable<TaskOverview>): PackedTasks {
  const nodeIndexes = new Map<string, number>();
  const indexOf = (id: string): number => nodeIndexes.get(id) ?? nodeIndexes.set(id, nodeIndexes.size).size - 1;
  const groups = [...groupBy(tasks, groupKey).values()].map((group) => {
    const first = group[0] as TaskOverview;
    const rows = group.map((task): Row => [task.ID, indexOf(task.NodeID), task.Slot ?? null, task.Since - first.Since]);
    return { first, rows };
  });
  return { nodeIds: [...nodeIndexes.keys()], groups };
}

export function unpackTasks({ nodeIds, groups }: PackedTasks): ReadonlyMap<string, TaskOverview> {
  const tasks = new Map<string, Required<TaskOverview>>();
  for (const { first, rows } of groups) {
    for (const row of rows) {
      // Indexes and a plain literal are faster than destructuring and spreading in code that runs once.
      tasks.set(row[0], {
        ID: row[0],
        ServiceID: first.ServiceID,
        NodeID: nodeIds[row[1]] ?? "",
        Slot: row[2] ?? undefined,
        Revision: first.Revision,
        State: first.State,
        DesiredState: first.DesiredState,
        Since: first.Since + row[3],
        Error: first.Error,
      });
    }
  }
  return tasks;
}

function groupKey(task: TaskOverview): string {
  return `${task.ServiceID} ${task.Revision} ${task.State} ${task.DesiredState} ${task.Error ?? ""}`;
}
