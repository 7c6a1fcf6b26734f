// The runs of a scheduled job, newest first.

import type { JobHistory, JobRun, ServiceOverview } from "../../../../docker/index.ts";
import type { Health } from "../../../board/board.ts";
import { repeatsText } from "../../../commands/jobs/attempts-text.ts";
import { capitalize, humanDuration, parseTimeMs } from "../../../words.ts";
import { useFetch } from "../server.ts";
import { Age, Empty, Section, Status } from "./basics.tsx";
import { useLimit } from "./lists.tsx";

const healths: Partial<Record<JobRun["State"], Health>> = {
  queued: "idle",
  running: "busy",
  complete: "ok",
  failed: "failed",
  lost: "failed",
};

export function Runs({ service, nowMs }: { service: ServiceOverview; nowMs: number }) {
  // The service's row changes with each run and each of its tasks.
  const { value: history } = useFetch<JobHistory>(`services/${service.ID}/runs`, service);
  const [runs, more] = useLimit(history?.Runs ?? [], 10);
  if (history === undefined) return null;
  return (
    <Section title="Runs">
      {runs.length === 0 ? (
        <Empty>The job has not run yet.</Empty>
      ) : (
        <table class="card tasks">
          <thead>
            <tr>
              <th>Run</th>
              <th class="broad">State</th>
              <th>Started</th>
              <th class="wide">Duration</th>
              <th class="wide number">Attempts</th>
            </tr>
          </thead>
          <tbody>
            {runs.map((run) => (
              <RunRow run={run} nowMs={nowMs} />
            ))}
          </tbody>
        </table>
      )}
      {more}
    </Section>
  );
}

function RunRow({ run, nowMs }: { run: JobRun; nowMs: number }) {
  const { State, StartedAt, EndedAt } = run;
  const details = [run.Message, repeatsText(run)].filter(Boolean).join("; ");
  const endMs = EndedAt ? parseTimeMs(EndedAt) : nowMs;
  return (
    <tr>
      <td class="name">{run.Number === undefined ? "–" : `Run ${run.Number}`}</td>
      <td>
        <Status health={healths[State] ?? "warning"}>{capitalize(State)}</Status>
        {details && <p class="muted long">{details}</p>}
      </td>
      <td class="muted clip">
        {!StartedAt && "was due "}
        <Age of={parseTimeMs(StartedAt ?? run.DueAt)} nowMs={nowMs} />
      </td>
      <td class="wide muted clip">{StartedAt ? humanDuration(Math.max(0, endMs - parseTimeMs(StartedAt))) : "–"}</td>
      <td class="wide number">{run.AttemptCount ?? "–"}</td>
    </tr>
  );
}
