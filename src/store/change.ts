// The changes that are replicated, and their wire form: put a row, delete a row, or set a task's status.

import { asBuffer, invariant } from "../base/index.ts";
import type { Task, TaskStatus } from "../gen/skep/v1/objects.ts";
import { type Change as ChangeMessage, type Row, Table as TableCode } from "../gen/skep/v1/store.ts";
import { downgraded, upgraded } from "./migrations/rows.ts";
import type { AnyRow, Rows, TableName } from "./schema.ts";

type Put = { readonly [T in TableName]: { readonly kind: "put"; readonly table: T; readonly row: Rows[T] } }[TableName];

export type Change =
  | Put
  | { readonly kind: "delete"; readonly table: TableName; readonly id: string }
  | { readonly kind: "status"; readonly taskId: string; readonly status: TaskStatus };

const codes: Readonly<Record<TableName, TableCode>> = {
  cluster: TableCode.CLUSTER,
  node: TableCode.NODE,
  service: TableCode.SERVICE,
  revision: TableCode.REVISION,
  task: TableCode.TASK,
  network: TableCode.NETWORK,
  request: TableCode.REQUEST,
  address: TableCode.ADDRESS,
  secret: TableCode.SECRET,
  config: TableCode.CONFIG,
  standby: TableCode.STANDBY,
  revocation: TableCode.REVOCATION,
  attachment: TableCode.ATTACHMENT,
  login: TableCode.LOGIN,
  image: TableCode.IMAGE,
  release: TableCode.RELEASE,
  stackLock: TableCode.STACK_LOCK,
  stack: TableCode.STACK,
  project: TableCode.PROJECT,
  leftFolders: TableCode.LEFT_FOLDERS,
  mountedFolder: TableCode.MOUNTED_FOLDER,
  replicaCopies: TableCode.REPLICA_COPIES,
  leftGuards: TableCode.LEFT_GUARDS,
  protection: TableCode.PROTECTION,
  outbox: TableCode.OUTBOX,
  acmeAccount: TableCode.ACME_ACCOUNT,
  certificate: TableCode.CERTIFICATE,
  volume: TableCode.VOLUME,
  backup: TableCode.BACKUP,
  journal: TableCode.JOURNAL,
  audit: TableCode.AUDIT,
  journalEvent: TableCode.JOURNAL_EVENT,
  journalMark: TableCode.JOURNAL_MARK,
  tombstone: TableCode.TOMBSTONE,
  erasure: TableCode.ERASURE,
  stackUsage: TableCode.STACK_USAGE,
  credential: TableCode.CREDENTIAL,
};
const names = new Map(Object.entries(codes).map(([name, code]) => [code, name as TableName]));

/** The wire form of a change. `level` is the version of the stored format that all managers can read. */
export function encodeChange(change: Change, level: number): ChangeMessage {
  switch (change.kind) {
    case "put":
      return { kind: { $case: "put", value: encodeRow(change.table, change.row, level) } };
    case "delete":
      return { kind: { $case: "delete", value: { table: codes[change.table], id: change.id } } };
    case "status":
      return { kind: { $case: "taskStatus", value: { taskId: change.taskId, status: change.status } } };
    default:
      return change satisfies never;
  }
}

/** Decodes a change. A kind that this version does not know is damage: the format was checked before. */
export function decodeChange(message: ChangeMessage): Change {
  const kind = message.kind;
  invariant(kind !== undefined, "a change has a kind");
  switch (kind.$case) {
    case "put":
      return { kind: "put", ...decodeRow(kind.value) } as Put;
    case "delete": {
      const table = names.get(kind.value.table);
      invariant(table !== undefined, "a deletion names a known table", { table: kind.value.table });
      return { kind: "delete", table, id: kind.value.id };
    }
    case "taskStatus":
      invariant(kind.value.status !== undefined, "a status change has a status", { task: kind.value.taskId });
      return { kind: "status", taskId: kind.value.taskId, status: kind.value.status };
    default:
      return kind satisfies never;
  }
}

export function encodeRow(table: TableName, row: AnyRow, level: number): Row {
  return { row: { $case: table, value: downgraded(table, row, level) } as NonNullable<Row["row"]> };
}

export function decodeRow(message: Row): { table: TableName; row: AnyRow } {
  invariant(message.row !== undefined, "a row has a table");
  const { row } = message;
  // Decoded bytes are a view of their whole log entry or snapshot chunk. Without a copy, each page of the audit trail
  // would keep one of those in memory.
  if (row.$case === "audit")
    return { table: "audit", row: { ...row.value, records: asBuffer(new Uint8Array(row.value.records)) } };
  return { table: row.$case, row: upgraded(row.$case, row.value) };
}

const unversionedTables: readonly TableName[] = ["audit", "journalEvent", "journalMark", "stackLock", "stackUsage"];

/**
 * Whether a transaction gets a version of its own. A transaction that only adds to the audit trail or the history, or
 * locks a stack, does not, so that a read or a refusal never changes the `Version.Index` of the next object.
 */
export function advancesVersion(changes: readonly Change[]): boolean {
  let hasUnversionedChange = false;
  for (const change of changes) {
    if (change.kind === "status" || (!unversionedTables.includes(change.table) && change.table !== "request"))
      return true;
    hasUnversionedChange ||= change.table !== "request";
  }
  // A `request` row only remembers the answer to an API call. It advances the version if nothing else was written.
  return !hasUnversionedChange && changes.length > 0;
}

/** The task with a new status. A status change becomes a row only here. */
export function withStatus(task: Task, status: TaskStatus, version: number): Task {
  const updatedAt = status.appliedAt ?? status.timestamp;
  return { ...task, status, meta: { version, createdAt: task.meta?.createdAt, updatedAt } };
}
