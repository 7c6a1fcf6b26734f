// The live model of the cluster that `skep top` and `skep ui` show. This file also runs in the browser.

import type { JournalEntry, OverviewChange, OverviewRows, SiteRoute, Usage, WithSeverity } from "../../docker/index.ts";
import { withoutEchoes } from "./echoes.ts";

/** A dashboard never changes. The next dashboard shares the maps and rows that stayed the same. */
export interface Board extends Tables {
  /** The leader's time at its last answer. 0: there was no answer yet. */
  readonly atMs: number;
  /** Newest first. */
  readonly events: readonly BoardEvent[];
  readonly usage: Usage;
  /** Null: the leader has not answered. */
  readonly sites: readonly SiteRoute[] | null;
  /** Why the rows may be out of date. Empty while they are current. */
  readonly stale: string;
}

export type Tables = { readonly [T in keyof OverviewRows]: ReadonlyMap<string, OverviewRows[T]> };

/** `busy`: a change is under way, and needs no user. `idle`: nothing runs, as the user has asked. */
export type Health = "ok" | "idle" | "busy" | "warning" | "failed";

/** The colour of a row's worst problem. Undefined: the leader lists none. */
export function severityHealth({ Severity }: WithSeverity): Health | undefined {
  return Severity === "failure" ? "failed" : Severity === "warning" ? "warning" : undefined;
}

export interface BoardEvent {
  readonly atMs: number;
  /** The events of tasks belong to their service. */
  readonly kind: "node" | "service" | "network" | "volume" | "stack" | "swarm";
  readonly id: string;
  readonly name: string;
  readonly health: Health;
  /** Follows the name: `is down: heartbeat failure`. */
  readonly text: string;
  /** Marks the events about whether the other managers reach this node. */
  readonly isReachability?: true;
  /** The journal will have an entry for this change, which then replaces the event. */
  readonly isProvisional?: true;
  /** Present if the event comes from the journal. `text` then has whole sentences. */
  readonly entry?: JournalEntry;
}

/** The difference between two dashboards, as plain JSON. `events` has only the new events. */
export interface BoardUpdate extends Partial<Omit<Board, keyof Tables>> {
  readonly changes?: readonly OverviewChange[];
  /** The newest entries of the journal. They replace the earlier ones, and the provisional events up to `untilMs`. */
  readonly journal?: { readonly events: readonly BoardEvent[]; readonly untilMs: number };
}

/** The most events that a dashboard keeps. */
const eventsMax = 500;
const tableNames = ["nodes", "services", "tasks", "networks", "volumes", "problems"] as const;

export const emptyBoard: Board = {
  nodes: new Map(),
  services: new Map(),
  tasks: new Map(),
  networks: new Map(),
  volumes: new Map(),
  problems: new Map(),
  atMs: 0,
  events: [],
  usage: { Nodes: {}, Services: {}, Tasks: {} },
  sites: null,
  stale: "",
};

export function applyUpdate(board: Board, { changes = [], events = [], journal, ...rest }: BoardUpdate): Board {
  const copies: { -readonly [T in keyof Tables]?: Map<string, unknown> } = {};
  for (const { Table, ID, Row } of changes) {
    const rows = (copies[Table] ??= new Map<string, unknown>(board[Table]));
    if (Row === undefined) rows.delete(ID);
    else rows.set(ID, Row);
  }
  const earlier = journal ? withJournal(board.events, journal) : board.events;
  const kept = events.length === 0 ? earlier : [...events, ...earlier].slice(0, eventsMax);
  return { ...board, ...(copies as Partial<Tables>), ...rest, events: kept };
}

function withJournal(
  events: readonly BoardEvent[],
  journal: NonNullable<BoardUpdate["journal"]>,
): readonly BoardEvent[] {
  const live = events.filter(({ entry, isProvisional, atMs }) => !entry && !(isProvisional && atMs <= journal.untilMs));
  // An echo is an event that only repeats an entry of the journal.
  return withoutEchoes([...live, ...journal.events])
    .sort((a, b) => b.atMs - a.atMs)
    .slice(0, eventsMax);
}

/** The update that turns an empty dashboard into this dashboard. */
export function toSnapshotUpdate(board: Board): Required<Omit<BoardUpdate, "journal">> {
  const { atMs, events, usage, sites, stale } = board;
  const changes = tableNames.flatMap((Table) =>
    [...board[Table].values()].map((Row) => ({ Table, ID: Row.ID, Row }) as OverviewChange),
  );
  return { atMs, events, usage, sites, stale, changes };
}

/** Adds a removal for each row of the dashboard that `all` lacks. */
export function withRemovals(board: Board, all: readonly OverviewChange[]): readonly OverviewChange[] {
  const kept = new Set(all.map(({ ID }) => ID));
  const removals = tableNames.flatMap((Table) =>
    [...board[Table].keys()].filter((ID) => !kept.has(ID)).map((ID) => ({ Table, ID })),
  );
  return [...all, ...removals];
}
