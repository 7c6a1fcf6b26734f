// Decides the next step of a cron job: to start a run, to end one, or to record a run as skipped or missed. Pure.
//
// A step is one write of the service's row. A due time is therefore marked as handled in the same write that starts its
// run, and an election never repeats a run.

import { humanDuration, millis } from "../../../../base/index.ts";
import {
  dueAfter,
  endRun,
  firstStartedFrom,
  handledUntil,
  lastDueUntil,
  markRunLost,
  omitRuns,
  queueRun,
  type RunInputs,
  restartSchedule,
  runIn,
  type ScheduledJob,
  startRun,
  timeIn,
  withCronNote,
} from "../../../../model/index.ts";
import type { RunProgress } from "./progress.ts";

/** If the clock is further behind the handled times, the schedule continues from it. Two leaders differ by less. */
const clockSkewMaxMs = 60_000;
const drillText = "the swarm is a recovery drill";

export interface StepInputs extends RunInputs {
  /** Every due time is skipped, so the end of the drill makes up for none. */
  readonly isDrill?: boolean | undefined;
  /** The present run. Its age is measured with the monotonic clock. `loss` is empty unless the run is lost. */
  readonly run: { readonly progress: RunProgress; readonly ageMs: number; readonly loss: string } | undefined;
}

/** The row after the step; the same object if there is nothing to do. */
export function nextStep(job: ScheduledJob, inputs: StepInputs): ScheduledJob {
  const { run, settings, nowMs } = inputs;
  if (run?.progress.kind === "ended") return endRun(job, run.progress.result, inputs);
  const marked = run ? markRunLost(job, run.loss, inputs) : job;
  if (marked !== job) return marked;
  if (run !== undefined && settings.timeoutMs !== undefined && run.ageMs >= settings.timeoutMs) {
    const message = `it timed out after ${humanDuration(settings.timeoutMs).toLowerCase()}`;
    return endRun(job, { state: "timed-out", message }, inputs);
  }
  // A queued run was due while another was running, and starts once that has ended.
  const queued = runIn(job, "queued");
  if (queued !== undefined && inputs.isDrill) {
    const firstMs = millis(queued.dueAt);
    return omitRuns(job, { state: "skipped", firstMs, lastMs: firstMs, message: drillText }, inputs);
  }
  if (queued !== undefined && run === undefined) return startRun(job, millis(queued.dueAt), inputs);
  if (queued !== undefined && run?.progress.kind === "stalled") return endRun(job, run.progress.result, inputs);
  if (job.schedule.isPaused) return withPauseNote(job, nowMs);
  const dueMs = millis(job.schedule.nextRunAt);
  return dueMs <= nowMs ? handleDue(job, dueMs, inputs) : handleClockStep(job, inputs);
}

/** The time until the next step if no row changes; undefined: there is none. */
export function nextStepInMs({ schedule }: ScheduledJob, { run, settings, nowMs }: StepInputs): number | undefined {
  const waits = [
    ...(schedule.nextRunAt ? [millis(schedule.nextRunAt) - nowMs] : []),
    ...(run !== undefined && settings.timeoutMs !== undefined ? [settings.timeoutMs - run.ageMs] : []),
  ];
  return waits.length === 0 ? undefined : Math.min(...waits);
}

/** Of several due times only the last may start a run. */
function handleDue(job: ScheduledJob, dueMs: number, inputs: StepInputs): ScheduledJob {
  const { run, settings, nowMs } = inputs;
  const handled = handledUntil(job, inputs, dueMs);
  // `startedMs` is the first due time, from this one on, that has already had its run. Only a correction of the clock
  // brings back such a time. It neither runs again nor counts as omitted.
  const startedMs = firstStartedFrom(job, dueMs);
  if (startedMs === dueMs) return handled;
  const omit = (state: "missed" | "skipped", untilMs: number, message: string): ScheduledJob => {
    const lastMs = untilMs < startedMs ? untilMs : lastDueUntil(settings, dueMs, startedMs - 1);
    return omitRuns(handledUntil(job, inputs, lastMs), { state, firstMs: dueMs, lastMs, message }, inputs);
  };
  const latestMs = lastDueUntil(settings, dueMs, nowMs);
  if (inputs.isDrill) return omit("skipped", latestMs, drillText);
  const cause = "the swarm had no leader, or the clock was set forward";
  if (nowMs - latestMs > settings.deadlineMs) return omit("missed", latestMs, cause);
  if (latestMs > dueMs) return omit("missed", lastDueUntil(settings, dueMs, latestMs - 1), cause);
  if (run === undefined) return startRun(handled, dueMs, inputs);
  // A stalled run only waits for a restart or a node, so it gives way. The next step then starts the due run.
  if (run.progress.kind === "stalled") return endRun(job, run.progress.result, inputs);
  if (settings.overlap === "replace")
    return endRun(job, { state: "replaced", message: "the next run was due" }, inputs);
  if (settings.overlap === "queue" && runIn(job, "queued") === undefined) return queueRun(handled, dueMs, inputs);
  return omit("skipped", dueMs, `run ${job.jobStatus?.iteration} had not finished`);
}

/** If the clock was set back far behind the handled times, the schedule continues from the present time. */
function handleClockStep(job: ScheduledJob, inputs: StepInputs): ScheduledJob {
  const { settings, nowMs } = inputs;
  const behindMs = millis(job.schedule.handledUntil) - nowMs;
  if (behindMs <= clockSkewMaxMs || dueAfter(settings, nowMs) >= millis(job.schedule.nextRunAt)) return job;
  const after = restartSchedule(job, inputs);
  const message = `The leader's clock was set back. The next run is at ${timeIn(job, millis(after.schedule.nextRunAt))}.`;
  return withCronNote(after, { kind: "warning", reason: "clock-set-back", message }, nowMs);
}

/** Notes the pause. A warning is worth more than this note, because `job ls` shows the pause anyway. */
function withPauseNote(job: ScheduledJob, nowMs: number): ScheduledJob {
  if (job.notes.some(({ feature, kind }) => feature === "cron" && kind !== "action")) return job;
  const message = `The schedule is paused until 'skep job resume ${job.name}'.`;
  return withCronNote(job, { kind: "waiting", reason: "paused", message }, nowMs);
}
