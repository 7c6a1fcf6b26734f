// The newest records of the audit trail: who changed what, and who was refused.

import type { AuditRecord } from "../../../../docker/index.ts";
import type { Board, Health } from "../../../board/board.ts";
import { capitalize } from "../../../words.ts";
import { auditRecordsMax } from "../../messages.ts";
import { Age, Empty, Failure, PageHead, Status } from "../parts/basics.tsx";
import { useCheck, useFilter, useLimit } from "../parts/lists.tsx";
import { usePolled } from "../server.ts";

const healths: Readonly<Record<AuditRecord["Result"], Health>> = {
  ok: "ok",
  failed: "warning",
  refused: "failed",
  unknown: "idle",
};

export function AuditPage({ board }: { board: Board }) {
  const { matches, input } = useFilter("Filter records");
  const [onlyRefusals, check] = useCheck("denied", "Only denied requests");
  const { value, error } = usePolled<readonly AuditRecord[]>("audit", board);
  const found = (value ?? []).filter(
    (record) =>
      matches(record.User, origin(record), `${record.Action} ${record.Object} ${record.Name}`, detail(record)) &&
      (!onlyRefusals || record.Result === "refused"),
  );
  const [records, more] = useLimit(found, 50);
  const isCut = value?.length === auditRecordsMax;
  return (
    <>
      <PageHead
        title="Audit"
        about={isCut ? `The latest ${auditRecordsMax} records. Run 'skep audit' to see all of them.` : "Who did what"}
      >
        {check}
        {input}
      </PageHead>
      <Failure text={error} />
      {value && records.length === 0 && (
        <Empty>{value.length === 0 ? "The audit log has no records yet." : "Nothing matches the filter."}</Empty>
      )}
      {records.length > 0 && (
        <table class="card audit">
          <thead>
            <tr>
              <th>User</th>
              <th>Request</th>
              <th>Result</th>
            </tr>
          </thead>
          <tbody>
            {records.map((record) => (
              <Row key={record.ID} record={record} nowMs={board.atMs} />
            ))}
          </tbody>
        </table>
      )}
      {more}
    </>
  );
}

function Row({ record, nowMs }: { record: AuditRecord; nowMs: number }) {
  const { User, Action, Name, ObjectID, Result, Count, Time } = record;
  return (
    <tr>
      <td>
        <b class="long">{User || "unknown"}</b>
        <p class="muted long">{origin(record)}</p>
      </td>
      <td>
        <p class="long">
          {Action} {record.Object} <b>{Name || ObjectID}</b>
        </p>
        <p class="muted long">{detail(record)}</p>
      </td>
      <td>
        <Status health={healths[Result]}>
          {Result === "ok" ? "Done" : capitalize(Result)}
          {Count > 1 && ` ${Count}×`}
        </Status>
        <p class="muted">
          <Age of={Time} nowMs={nowMs} />
        </p>
      </td>
    </tr>
  );
}

function origin({ Address, Node }: AuditRecord): string {
  return [Address && `from ${Address}`, Node && `at ${Node}`].filter(Boolean).join(" ");
}

function detail({ Changes, Reason }: AuditRecord): string {
  return Reason || Changes.join(", ");
}
