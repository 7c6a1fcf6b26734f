// The JSON that the dashboard's server sends to its pages.

import type {
  Identity,
  Journal,
  PayloadVersion,
  ServiceRevision,
  ServiceSpec,
  SiteLogEntry,
} from "../../docker/index.ts";
import type { BoardUpdate } from "../board/board.ts";
import type { LogEntry } from "../board/log.ts";
import type { ChangedValues } from "../explain/change-lines.ts";

/** What the user of the pages may do. */
export interface Access {
  readonly allowsChanges: boolean;
  /** Undefined: the daemon's release has no roles. */
  readonly identity: Identity | undefined;
}

/** Only the first message of a stream has `start`. Its update applies to an empty dashboard. */
export interface BoardMessage {
  readonly start?: Access;
  /** Has no usage of single tasks. A table of tasks asks for its part. */
  readonly update: BoardUpdate;
}

/**
 * The log page keeps this many lines.
 * @limit Logs and dashboards: lines of each log in `skep ui`
 */
export const logLinesMax = 1_000;

export interface LogMessage {
  /** A stream has opened. It begins with the last lines of each task, which the page may already have. */
  readonly isFirst?: true;
  readonly entries: readonly LogEntry[];
  /** Why the stream ends. */
  readonly error?: string;
}

export interface ServiceDetails {
  readonly spec: ServiceSpec | undefined;
  /** Newest first. `changes` compares a revision with the kept revision before it. */
  readonly revisions: readonly (Omit<ServiceRevision, "Spec"> & { readonly changes: readonly ChangedValues[] })[];
}

export interface PlanMessage {
  /** Applies the change once. */
  readonly id: string;
  readonly plan: readonly string[];
}

/** A secret or config in a list. */
export interface PayloadRow {
  readonly name: string;
  readonly stack: string;
  readonly updatedAt: string;
  /** The services that use any of its versions. */
  readonly serviceIds: readonly string[];
}

export interface PayloadDetails {
  readonly labels: Readonly<Record<string, string>>;
  readonly versions: readonly PayloadVersion[];
  /** The content of a config. */
  readonly text?: string;
  /** Why the content is missing or incomplete. */
  readonly note?: string;
}

/** @limit Logs and dashboards: records of the audit trail in `skep ui` */
export const auditRecordsMax = 500;

/** In seconds since 1970. */
export interface Period {
  readonly since: number;
  readonly until: number;
}

export interface Timeline<History> {
  readonly period: Period;
  readonly history: History;
  /** The entries to mark. */
  readonly journal: Pick<Journal, "Entries" | "Truncated" | "Incomplete">;
}

export interface FailedRequests {
  /** Failures first, and then the most frequent. */
  readonly groups: readonly RequestGroup[];
  /** One sentence for each reason why requests may be missing. */
  readonly notes: readonly string[];
}

/** The requests for one URL with one status. `Milliseconds` is that of the slowest. */
export interface RequestGroup extends Pick<SiteLogEntry, "Status" | "Method" | "Host" | "Path" | "Milliseconds"> {
  readonly count: number;
  readonly firstMs: number;
  readonly lastMs: number;
}
