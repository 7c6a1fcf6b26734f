// Chooses the parts of a dashboard that a page gets. Each byte costs time in the thread that draws the page.

import { isDeepStrictEqual } from "node:util";
import type { Usage } from "../../docker/index.ts";
import { type Board, type BoardUpdate, toSnapshotUpdate } from "../board/board.ts";
import type { Access, BoardMessage } from "./messages.ts";

export function firstMessage(board: Board, start: Access): BoardMessage {
  return { start, update: withoutTaskUsage(toSnapshotUpdate(board)) };
}

/** Leaves out the rows that the page already has. The leader repeats a node whenever one of its tasks changes. */
export function nextMessage(sent: Board, { changes = [], ...rest }: BoardUpdate): BoardMessage {
  const changed = changes.filter(({ Table, ID, Row }) => !isDeepStrictEqual(Row, sent[Table].get(ID)));
  return { update: withoutTaskUsage({ ...rest, changes: changed }) };
}

function withoutTaskUsage(update: BoardUpdate): BoardUpdate {
  return update.usage ? { ...update, usage: { ...update.usage, Tasks: {} } } : update;
}

/** `owner`: the id of a service or a node. */
export function taskUsageOf({ tasks, usage }: Board, owner: string): Usage["Tasks"] {
  const isOwned = (id: string): boolean => tasks.get(id)?.ServiceID === owner || tasks.get(id)?.NodeID === owner;
  return Object.fromEntries(Object.entries(usage.Tasks).filter(([id]) => isOwned(id)));
}
