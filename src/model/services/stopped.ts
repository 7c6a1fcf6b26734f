// Stops and starts a service, which keeps its spec but runs no task. The state is stored outside the spec, so a stop
// creates no revision.

import { wallTime } from "../../base/index.ts";
import { type Service, UpdateState } from "../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { stackOf } from "../access/confinement/stacks.ts";
import { handledUntil, pauseSchedule } from "../jobs/schedule/changes.ts";
import { endRun, isScheduled } from "../jobs/schedule/runs.ts";
import { scheduleSettingsOf } from "../jobs/schedule/settings.ts";
import { withoutNote } from "./notes.ts";

/** Why the tasks and the run of a stopped service have ended. */
export const stopReason = "its stack was stopped";

/** Whether `stack stop` has stopped the service. Its last tasks may still be shutting down. */
export function isStopped(service: Service | undefined): boolean {
  return service?.stoppedAt !== undefined;
}

export function stoppedText(spec: ServiceSpec): string {
  return `service ${spec.annotations?.name} is stopped: 'skep stack start ${stackOf(spec)}' starts it`;
}

/** Stops a service, and ends its run and its rebalance. Its canaries begin their trial again after the start. */
export function withStop(service: Service, spec: ServiceSpec, nowMs: number): Service {
  const { updateStatus: status } = service;
  const updateStatus = status?.canary
    ? { ...status, canary: { ...status.canary, running: 0, promoteAt: undefined } }
    : status;
  const stopped = {
    ...withoutNote(service, "autoscale"),
    updateStatus,
    rebalance: undefined,
    stoppedAt: wallTime(nowMs),
  };
  const settings = scheduleSettingsOf(spec);
  if (settings === undefined || !isScheduled(stopped)) return stopped;
  const inputs = { settings, nowMs };
  // Pausing clears a job's queued run and next due time. The user's own pause flag is then put back as it was.
  const paused = pauseSchedule(endRun(stopped, { state: "replaced", message: stopReason }, inputs), inputs);
  return { ...paused, schedule: { ...paused.schedule, isPaused: stopped.schedule.isPaused } };
}

/** Starts a service. The due times of the stop are not made up for. */
export function withoutStop(service: Service, spec: ServiceSpec, nowMs: number): Service {
  if (!isStopped(service)) return service;
  // A completed update would tell clients that the new tasks run already.
  const updateStatus = service.updateStatus?.state === UpdateState.COMPLETED ? undefined : service.updateStatus;
  const started: Service = { ...service, updateStatus, stoppedAt: undefined };
  const settings = scheduleSettingsOf(spec);
  return settings && isScheduled(started) ? handledUntil(started, { settings, nowMs }) : started;
}
