// /skep/v1/audit: the audit trail as lines of JSON, oldest first. Docker has no such call.

import { sleep, wallTime } from "../../base/index.ts";
import { type AuditLine, type AuditRecord as RecordJson, timeText } from "../../docker/index.ts";
import type { AuditRecord } from "../../gen/skep/v1/audit.ts";
import { lastRecordNumber, recordsAfter } from "../../manager/control/index.ts";
import type { LeaderCall } from "../call.ts";
import { printable } from "../decode/body.ts";
import type { Query } from "../decode/query.ts";
import { isWithin, readPeriod } from "../events/period.ts";
import { Filters } from "../filters.ts";
import { type ApiResponse, bytesOf } from "../http.ts";
import { atLeader, type Route } from "../route.ts";
import { invalid } from "../texts.ts";

export const auditRoutes: readonly Route[] = [
  atLeader("GET", "/skep/v1/audit", ["read", "audit trail", "admin"], read),
];

const filterKeys = ["user", "object", "action", "result", "name", "node"];
const results = ["ok", "failed", "refused", "unknown"];

/** The pause between two looks for new records. */
const pollMs = 200;
/** A cursor is sent after this time, so that a reader can tell a quiet swarm from a lost leader. */
const heartbeatMs = 1_000;
/** After this many records the stream pauses, so that the leader's other work continues. */
const turnRecords = 1_000;

interface Selection {
  readonly after: number | undefined;
  readonly tail: number;
  readonly follows: boolean;
  /** Wall time at which following ends. */
  readonly untilMs: number;
  readonly matches: (record: AuditRecord) => boolean;
}

function read(call: LeaderCall): ApiResponse {
  const stream = batches(call, readSelection(call.query));
  return { status: 200, headers: { "Content-Type": "application/x-ndjson" }, body: { kind: "stream", stream } };
}

function readSelection(query: Query): Selection {
  const { since = 0n, until } = readPeriod(query);
  const filters = Filters.parse(query.get("filters"), filterKeys);
  const wrong = filters.get("result")?.find((result) => !results.includes(result));
  if (wrong !== undefined) throw invalid(`invalid filter 'result=${printable(wrong)}': use ${results.join(", ")}`);
  return {
    after: readCount(query, "after"),
    tail: (query.get("tail") === "all" ? undefined : readCount(query, "tail")) ?? Number.POSITIVE_INFINITY,
    follows: query.flag("follow"),
    untilMs: until ? Number(until / 1_000_000n) : Number.POSITIVE_INFINITY,
    matches: (record) =>
      isWithin(BigInt(record.timeMs) * 1_000_000n, { since, until }, 0n) &&
      filters.some("name", (value) => value === record.name || value === record.objectId) &&
      (["user", "object", "action", "result", "node"] as const).every((key) =>
        filters.some(key, (value) => value === record[key]),
      ),
  };
}

export function readCount(query: Query, name: string): number | undefined {
  const text = query.get(name);
  if (text === "") return undefined;
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw invalid(`invalid value for ${name}: ${printable(text)}: use a non-negative number`);
}

/** Yields records. Following ends when this manager no longer leads. A manager without a leader sends one batch. */
async function* batches(call: LeaderCall, selection: Selection): AsyncGenerator<Uint8Array, void, void> {
  const { control, request, shared } = call;
  const { clock, node } = shared.modules;
  let { after, tail } = selection;
  let sentAtMs = Number.NEGATIVE_INFINITY;
  for (;;) {
    const isLast = !selection.follows || clock.now() > selection.untilMs;
    // A manager that is behind must not move the reader's cursor back.
    const cursor = Math.max(lastRecordNumber(control.view), after ?? 0);
    if (cursor !== after || clock.monotonic() - sentAtMs >= heartbeatMs) {
      yield* batch(call, { ...selection, after, tail }, cursor);
      [after, tail, sentAtMs] = [cursor, Number.POSITIVE_INFINITY, clock.monotonic()];
    }
    if (isLast) return;
    await sleep(clock, pollMs);
    if (node.control() !== control || request.closed().aborted) return;
  }
}

async function* batch(
  { control, shared }: LeaderCall,
  { after, tail, matches }: Selection,
  cursor: number,
): AsyncGenerator<Uint8Array, void, void> {
  const found: AuditRecord[] = [];
  let seen = 0;
  for (const record of recordsAfter(control.view, after ?? 0)) {
    if (found.length >= tail) break;
    if (matches(record)) found.push(record);
    seen += 1;
    if (seen % turnRecords === 0) await sleep(shared.modules.clock, 1);
  }
  // Records are numbered without gaps, so the trail has already dropped those that the scan did not see.
  const missed = after === undefined || found.length >= tail ? 0 : cursor - after - seen;
  // `found` is newest first.
  while (found.length > turnRecords) {
    yield lines(found.splice(-turnRecords).reverse().map(encodeRecord));
    await sleep(shared.modules.clock, 1);
  }
  yield lines([...found.reverse().map(encodeRecord), { Cursor: cursor, ...(missed > 0 && { Missed: missed }) }]);
}

function lines(all: readonly AuditLine[]): Uint8Array {
  return bytesOf(all.map((line) => `${JSON.stringify(line)}\n`).join(""));
}

function encodeRecord(record: AuditRecord): RecordJson {
  return {
    ID: record.number,
    Time: timeText(wallTime(record.timeMs)),
    User: record.user,
    Auth: record.auth as RecordJson["Auth"],
    Address: record.address,
    Node: record.node,
    Action: record.action,
    Object: record.object,
    ObjectID: record.objectId,
    Name: record.name,
    Changes: record.changes,
    Result: record.result as RecordJson["Result"],
    Reason: record.reason,
    Count: record.count || 1,
  };
}
