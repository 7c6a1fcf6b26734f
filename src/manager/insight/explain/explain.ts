// Explains why a service has not converged. One pass over its rows yields texts and bounded lists.

import { millis } from "../../../base/index.ts";
import { type Explanation, encodeScheduledJob, type JobExplanation } from "../../../docker/index.ts";
import type { Service } from "../../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { explainMigration } from "../../../migration/insight/index.ts";
import {
  isJob,
  isScheduled,
  isStopped,
  isWanted,
  placementConstraints,
  replicasMax,
  replicasOf,
  stoppedText,
  unreadTraefikLabels,
} from "../../../model/index.ts";
import { allSpecsOf, slotKeyOf, specOf, type View } from "../../../store/index.ts";
import { countTasks, findService, isJobInEffect, isTaskRunning, lostProtectionWarning } from "../../control/index.ts";
import { convergenceOf } from "../convergence.ts";
import { loginHints } from "../images/login-hints.ts";
import { silenceBlocking } from "../mass-failure.ts";
import { modeName, timeText } from "../names.ts";
import { explainClientAddress } from "../networks/client-address.ts";
import { closedPortHints } from "../networks/closed-ports.ts";
import { explainNetworkWarnings } from "../networks/warnings.ts";
import { explainNotes } from "../notes.ts";
import { closedRouteOf } from "../sites/notes.ts";
import { dataStartOf, startProgressOf } from "../slow-starts.ts";
import { explainData } from "../volumes/data.ts";
import { failedTaskOfUpdate } from "./failed-update.ts";
import { failuresOf, recreateCommand } from "./failures.ts";
import { firstHints, typoHints } from "./help.ts";
import { lackingNodes } from "./lacking.ts";
import { explainUpdate } from "./update.ts";
import { waitsOf } from "./waits.ts";

/** `input`: id, name or id prefix. Pure. */
export function explain(view: View, input: string, nowMs: number): Explanation {
  const service = findService(view, input);
  const spec = specOf(view, service);
  // The tasks of earlier runs say nothing about the present run of a job. A stopped service has no tasks to explain.
  const tasks = [...view.table("task").by("service", service.id)].filter(
    (task) => !isStopped(service) && (!isJob(spec) || (task.jobIteration ?? 0) === (service.jobStatus?.iteration ?? 0)),
  );
  const counts = countTasks(view, service);
  const { waits, leftOut, hints, blocked } = waitsOf(view, service, tasks, nowMs);
  const data = explainData(view, service, tasks, nowMs);
  const dataHints = data?.Volumes.flatMap(({ Problems }) => Problems.flatMap(({ WouldHelp }) => WouldHelp)) ?? [];
  const clientAddress = explainClientAddress(view, spec, tasks);
  const update = explainUpdate(view, service, spec, blocked ?? silenceBlocking(view, tasks, nowMs));
  const { failures, leftOut: failuresLeftOut } = failuresOf(
    view,
    service,
    Map.groupBy(tasks, slotKeyOf).values(),
    nowMs,
  );
  const { State, Reason } = convergenceOf(view, service, nowMs);
  const Move = explainMigration(view, service);
  const { NetworkWarnings, nodesLeftOut } = explainNetworkWarnings(view, spec);
  const Notes = explainNotes(view, service);
  const FailedTask = update && failedTaskOfUpdate(view, service, tasks);
  const pullHints = loginHints(view, [
    ...failures.filter(({ Recovered }) => !Recovered),
    ...(FailedTask ? [FailedTask] : []),
  ]);
  // A task that is still starting, and may be migrating its data.
  const start = dataStartOf(view, service, nowMs);
  const isOutdated = isJob(spec) && failures.length > 0 && !isJobInEffect(view, service);
  const recreate = recreateCommand(spec, failures);
  const Hints = [
    isStopped(service) ? `The ${stoppedText(spec)}.` : [],
    ...closedPortHints(view, service),
    closedRouteOf(view, service, nowMs)?.text ?? [],
    start?.isOverdue ? start.text : (startProgressOf(view, service, nowMs)?.Notice ?? []),
    (spec.sites && lostProtectionWarning([view], spec, spec)) ?? [],
    unreadTraefikLabels(spec, () => allSpecsOf(view)) ?? [],
    recreate
      ? `Each restart keeps the container's files, such as a stale PID file. ${recreate} creates a new container.`
      : [],
  ].flat();
  return {
    At: timeText(nowMs),
    ID: service.id,
    Name: service.name,
    Mode: modeName(spec),
    Verdict: { State, ...(Reason && { Reason }) },
    Running: tasks.filter((task) => isWanted(task) && isTaskRunning(view, task)).length,
    Desired: counts.desired,
    ...(isJob(spec)
      ? { Job: { ...jobOf(service, spec, counts.completed), ...(isOutdated && { Outdated: true }) } }
      : {}),
    ...(update === undefined ? {} : { Update: { ...update, ...(FailedTask && { FailedTask }) } }),
    Waits: waits,
    Failures: failures,
    Lacking: spec.mode?.$case === "global" && !isStopped(service) ? lackingNodes(view, service, spec, tasks) : [],
    ...(data && { Data: data }),
    ...(clientAddress && { ClientAddress: clientAddress }),
    ...(Move && { Move }),
    ...(NetworkWarnings.length > 0 && { NetworkWarnings }),
    ...(Notes.length > 0 && { Notes }),
    ...(Hints.length > 0 && { Hints }),
    LeftOut: { Waits: leftOut, Failures: failuresLeftOut, ...(nodesLeftOut > 0 && { NetworkWarnings: nodesLeftOut }) },
    WouldHelp: firstHints([
      ...new Set([
        ...excessHints(service, spec),
        ...globalHints(view, service, spec),
        ...pullHints,
        ...hints,
        ...dataHints,
      ]),
    ]),
  };
}

/**
 * An earlier release accepted any number of replicas. The orchestrator makes no tasks for a service that asks for too
 * many.
 */
function excessHints({ name }: Service, spec: ServiceSpec): readonly string[] {
  const replicas = replicasOf(spec) ?? 0;
  return replicas <= replicasMax
    ? []
    : [`'skep service scale ${name}=${replicasMax}' or less: ${replicas} replicas are too many, so none are added`];
}

/** The hints for a global service. A global service with a mistyped constraint has no task that could wait. */
function globalHints(view: View, { name }: Service, spec: ServiceSpec): readonly string[] {
  if (spec.mode?.$case !== "global" && spec.mode?.$case !== "globalJob") return [];
  const subject = { serviceName: name, constraints: spec.task?.placement?.constraints ?? [] };
  return typoHints(view, placementConstraints(spec), subject).texts;
}

function jobOf(service: Service, spec: ServiceSpec, completed: number): JobExplanation {
  const total = spec.mode?.$case === "replicatedJob" ? spec.mode.value.totalCompletions : undefined;
  return {
    Iteration: service.jobStatus?.iteration ?? 0,
    Completed: completed,
    ...(isScheduled(service) && { Schedule: encodeScheduledJob(service) }),
    ...(total === undefined ? {} : { Total: total }),
    ...(service.jobStatus?.lastExecution === undefined
      ? {}
      : { LastStarted: timeText(millis(service.jobStatus.lastExecution)) }),
  };
}
