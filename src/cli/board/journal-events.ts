// Shows the entries of the journal as the events of a dashboard. This file also runs in the browser.

import type { JournalEntry } from "../../docker/index.ts";
import type { Board, BoardEvent } from "./board.ts";

const healths = { failure: "failed", warning: "warning", ok: "ok", info: "idle" } as const;

/** The event has the time of the last repeat, so that a crash loop stays among the newest events. */
export function eventOf(entry: JournalEntry): BoardEvent {
  const { LastTime, Count, Action, Severity, Object: object, Message } = entry;
  return {
    atMs: Date.parse(LastTime),
    kind: object.Type === "registry" ? "swarm" : object.Type,
    id: object.ID,
    name: object.Name,
    health: Action === "deploying" ? "busy" : (healths[Severity] ?? "idle"),
    text: Count > 1 ? `${Message} (${Count} times)` : Message,
    entry,
  };
}

/** Whether the event belongs on the page of an object. A release belongs to each service that it has changed. */
export function concerns(board: Board, event: BoardEvent, id: string): boolean {
  return event.id === id || (event.entry?.Services?.includes(board.services.get(id)?.Name ?? "") ?? false);
}
