// What a plan says about a scheduled job, and what an explanation says about a lost run.

import { listSome, millis } from "../../base/index.ts";
import type { Service } from "../../gen/skep/v1/objects.ts";
import { isScheduled, type Note, roleOf, scheduleText } from "../../model/index.ts";
import type { View } from "../../store/index.ts";
import { hostname } from "./names.ts";

export function forecastSchedule(_: View, service: Service): Note | undefined {
  if (!isScheduled(service)) return undefined;
  return { feature: "cron", kind: "waiting", reason: "scheduled", message: scheduleText(service) };
}

const namesMax = 3;

/** For a job without a schedule. A scheduled job stores such a note with its run. */
export function lostTaskNotes(view: View, service: Service): readonly { readonly note: Note; readonly atMs: number }[] {
  if (service.jobStatus === undefined || isScheduled(service)) return [];
  const lost = [...view.table("task").by("service", service.id)].filter(
    (task) => roleOf(task) === "stranded" && task.outage?.isLost,
  );
  if (lost.length === 0) return [];
  const nodes = listSome([...new Set(lost.map(({ nodeId }) => hostname(view, nodeId)))].sort(), namesMax);
  const message = `The run is lost: no status from ${nodes}, and restart condition none does not allow a retry. Wait for the node, or once it is powered off, start a new run with 'skep service update --force ${service.name}'.`;
  return [
    { note: { feature: "job", kind: "warning", reason: "lost", message }, atMs: millis(lost[0]?.outage?.startedAt) },
  ];
}
