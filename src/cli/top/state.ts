// The user's position: a stack of pages, and perhaps a question in the last line.

import type { BackupList, SiteHistory, UsageHistory } from "../../docker/index.ts";
import type { Change, PreparedChange } from "../board/changes.ts";
import type { LogEntry } from "../board/log.ts";
import type { Span } from "./text.ts";

export interface State {
  readonly page: Page;
  /** The pages to go back to, the nearest first. */
  readonly parents: readonly Page[];
  readonly prompt?: Prompt | undefined;
  /** Appears in the last line until the next key. */
  readonly notice?: Span | undefined;
}

export interface Page {
  /** Stays the same object while the page is open. */
  readonly subject: Subject;
  readonly filter: string;
  /** The number of the table that has the keyboard focus. */
  readonly focus: number;
  readonly cursors: Readonly<Record<number, Cursor>>;
  readonly showsEnded: boolean;
  /** The first visible line of a text. */
  readonly top: number;
  /** The first visible character of each log line. */
  readonly left: number;
  /** The log as it was when the user scrolled up. */
  readonly paused?: readonly LogEntry[] | undefined;
  readonly loaded: Loaded;
}

export type Subject =
  | { readonly kind: "cluster" | "problems" | "events" | "volumes" | "sites" | "backups" | "help" }
  | { readonly kind: "service" | "node"; readonly id: string; readonly name: string }
  | { readonly kind: "log"; readonly id: string; readonly name: string; readonly taskId?: string | undefined }
  | { readonly kind: "releases"; readonly name: string }
  | { readonly kind: "runs"; readonly id: string; readonly name: string }
  | { readonly kind: "inspect"; readonly path: string; readonly name: string }
  | { readonly kind: "plan"; readonly change: Change; readonly name: string }
  | { readonly kind: "message"; readonly name: string; readonly lines: readonly string[] };

/** The data that a page reads from the daemon, besides the dashboard. */
export interface Loaded {
  readonly history?: UsageHistory | undefined;
  readonly requests?: SiteHistory | undefined;
  readonly backups?: BackupList;
  readonly log?: readonly LogEntry[];
  readonly lines?: readonly string[];
  readonly prepared?: PreparedChange;
  readonly error?: string | undefined;
}

export const sortKeys = ["name", "state", "cpu", "memory"] as const;

export interface Cursor {
  /** The selected row. When it is gone, the row at `index` is selected. */
  readonly id?: string | undefined;
  readonly index: number;
  readonly sortKey: (typeof sortKeys)[number];
  /** The place of each row when the user sorted. Rows keep their places while their values change. */
  readonly ranks?: ReadonlyMap<string, number> | undefined;
}

export type Prompt =
  | { readonly kind: "filter"; readonly text: string }
  | { readonly kind: "scale" | "image"; readonly text: string; readonly id: string; readonly name: string };

export const firstState: State = { page: newPage({ kind: "cluster" }), parents: [] };

export function open({ page, parents }: State, subject: Subject): State {
  return { page: newPage(subject), parents: page.subject.kind === subject.kind ? parents : [page, ...parents] };
}

export function back(state: State): State {
  const [page, ...parents] = state.parents;
  return page ? { page, parents } : state;
}

export function withPage(state: State, change: Partial<Page>): State {
  return { ...state, page: { ...state.page, ...change } };
}

export function currentCursor(page: Page, table = page.focus): Cursor {
  return page.cursors[table] ?? { index: 0, sortKey: "name" };
}

/** Whether the text contains the page's filter, ignoring case. */
export function matches({ filter }: Page, text: () => string): boolean {
  return filter === "" || text().toLowerCase().includes(filter.toLowerCase());
}

function newPage(subject: Subject): Page {
  return { subject, filter: "", focus: 0, cursors: {}, showsEnded: false, top: 0, left: 0, loaded: {} };
}
