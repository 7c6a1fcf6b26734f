// A service's schedule, and what canaries, the autoscaler and other features did last or wait for.

import type { ExplainedNote, ScheduledJob, ServiceOverview } from "../../../../docker/index.ts";
import type { Health } from "../../../board/board.ts";
import { capitalize, humanDuration, parseTimeMs } from "../../../words.ts";
import { dateTimeText } from "../format.ts";
import { Age, Mark, Sentence } from "./basics.tsx";

const titles: Readonly<Record<string, string>> = {
  cron: "Schedule",
  autoscale: "Autoscaling",
  rebalance: "Rebalancing",
};
const healths: Readonly<Record<ExplainedNote["Kind"], Health>> = { action: "ok", waiting: "idle", warning: "warning" };

/** `told`: the texts of the page's cards. A warning that one of them has is left out. */
export function Notes({ service, told, nowMs }: { service: ServiceOverview; told: string; nowMs: number }) {
  const { Notes: all = [], Job } = service.Explanation;
  const notes = all.filter(({ Kind, Message }) => Kind !== "warning" || !told.includes(Message));
  if (notes.length === 0 && Job?.Schedule === undefined) return null;
  return (
    <ul class="card list notes" aria-label="Notes">
      {Job?.Schedule && <Schedule job={Job.Schedule} nowMs={nowMs} />}
      {notes.map(({ Feature, Kind, Message, At }) => (
        <li>
          <Mark health={healths[Kind]} />
          <b>{titles[Feature] ?? capitalize(Feature)}</b>
          <p class="long grow">
            <Sentence text={Message} />
          </p>
          <time class="muted">
            <Age of={At} nowMs={nowMs} />
          </time>
        </li>
      ))}
    </ul>
  );
}

function Schedule({ job: { Schedule: pattern, TimeZone, NextRunAt }, nowMs }: { job: ScheduledJob; nowMs: number }) {
  const left = NextRunAt && humanDuration(Math.max(0, parseTimeMs(NextRunAt) - nowMs)).toLowerCase();
  return (
    <li>
      <Mark health="idle" />
      <b>Schedule</b>
      <p class="long grow" title={NextRunAt && dateTimeText(parseTimeMs(NextRunAt))}>
        <code>{pattern}</code> in {TimeZone}. {left ? `The next run is in ${left}.` : "No run is scheduled."}
      </p>
    </li>
  );
}
