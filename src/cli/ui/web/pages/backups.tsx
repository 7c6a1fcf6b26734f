// The last backup of each volume, and the data that no backup holds.

import { plural } from "../../../../base/index.ts";
import type { BackupList, BackupStatus, UnsavedData } from "../../../../docker/index.ts";
import { backupHealth, backupRemarks, backupState, backupsEveryMs, backupsWarning } from "../../../board/backups.ts";
import type { Board } from "../../../board/board.ts";
import { capitalize, humanDuration, parseTimeMs } from "../../../words.ts";
import { bytes, dateTimeText } from "../format.ts";
import { Age, Empty, Failure, Mark, PageHead, Section, Sentence, Status } from "../parts/basics.tsx";
import { useFilter, useLimit } from "../parts/lists.tsx";
import { Remarks } from "../parts/remarks.tsx";
import { useFetch } from "../server.ts";

export function BackupsPage({ board }: { board: Board }) {
  const { query, matches, input } = useFilter("Filter backups");
  const { value, error } = useFetch<BackupList>("backups", Math.floor(board.atMs / backupsEveryMs));
  const [rows, more] = useLimit(
    value?.Backups.filter(({ Name, State, Node = "" }) => matches(Name, State, Node)) ?? [],
    100,
  );
  const unsaved = value?.Unsaved?.filter(({ Name, Services }) => matches(Name, ...Services)) ?? [];
  const warning = value && backupsWarning(value);
  return (
    <>
      <PageHead title="Backups" about={value?.Target ? `Target: ${value.Target}` : ""}>
        {input}
      </PageHead>
      <Failure text={error} />
      {warning && (
        <p class="note warning">
          <Sentence text={warning} />
        </p>
      )}
      {!value && !error && <Empty>Waiting for the nodes …</Empty>}
      {query && rows.length + unsaved.length === 0 && <Empty>Nothing matches the filter.</Empty>}
      {rows.length > 0 && (
        <table class="card remarked">
          <thead>
            <tr>
              <th>Data</th>
              <th>State</th>
              <th class="wide">Last backup</th>
              <th class="wide">Next backup</th>
              <th class="wide">Last restore test</th>
              <th class="wide number">Size</th>
            </tr>
          </thead>
          <tbody>
            {rows.map((status) => (
              <Row key={status.Name} status={status} nowMs={board.atMs} />
            ))}
          </tbody>
        </table>
      )}
      {more}
      {unsaved.length > 0 && <Unsaved all={unsaved} />}
    </>
  );
}

function Row({ status, nowMs }: { status: BackupStatus; nowMs: number }) {
  const { Name, Node, Service, Last, NextRunAt, KeepDays, RestoreTestedAt } = status;
  const since = (time: string | undefined) => (time ? <Age of={time} nowMs={nowMs} /> : "never");
  const leftMs = parseTimeMs(NextRunAt) - nowMs;
  const next = leftMs > 0 ? `in ${humanDuration(leftMs).toLowerCase()}` : "due";
  const state = backupState(status);
  return (
    <>
      <tr>
        <td>
          <b>{Name}</b>
          <p class="muted">{[Service, Node, `kept ${plural(KeepDays, "day")}`].filter(Boolean).join(" · ")}</p>
        </td>
        <td>
          <Status health={backupHealth(status)}>{state === "ok" ? "OK" : capitalize(state)}</Status>
          {Last && <p class="muted narrow">{since(Last.At)}</p>}
        </td>
        <td class="wide">{since(Last?.At)}</td>
        <td class="wide" title={NextRunAt && dateTimeText(parseTimeMs(NextRunAt))}>
          {NextRunAt ? next : "–"}
        </td>
        <td class="wide">{since(RestoreTestedAt)}</td>
        <td class="wide number">{Last ? bytes(Last.Size) : "–"}</td>
      </tr>
      <Remarks texts={backupRemarks(status)} health={backupHealth(status)} columns={6} />
    </>
  );
}

function Unsaved({ all }: { all: readonly UnsavedData[] }) {
  const [rows, more] = useLimit(all, 20);
  return (
    <Section title="Not backed up">
      <ul class="card list">
        {rows.map(({ Name, Services, Reason, Problem }) => (
          <li>
            <Mark health={Problem ? "warning" : "idle"} />
            <div class="grow">
              <b class="long">{Name}</b>
              <p class="muted long">
                <Sentence text={[Services.join(", "), Reason].filter(Boolean).join(" · ")} />
              </p>
            </div>
          </li>
        ))}
      </ul>
      {more}
    </Section>
  );
}
