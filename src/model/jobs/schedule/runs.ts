// The runs of a scheduled job. Each function returns the service's row after one event, with its note.

import { humanDuration, millis, truncate, wallTime } from "../../../base/index.ts";
import type { Service } from "../../../gen/skep/v1/objects.ts";
import { JobRun, type JobSchedule } from "../../../gen/skep/v1/schedule.ts";
import { type Note, withNote } from "../../services/notes.ts";
import { zonedText } from "./due-times.ts";
import type { ScheduleSettings } from "./settings.ts";

export type RunEnd = "complete" | "failed" | "timed-out" | "replaced" | "lost";
export type RunState = "queued" | "running" | RunEnd | "missed" | "skipped";

export type ScheduledJob = Service & { readonly schedule: JobSchedule };

export interface RunInputs {
  readonly settings: ScheduleSettings;
  readonly nowMs: number;
}

export interface RunResult {
  readonly state: RunEnd;
  readonly exitCode?: number | undefined;
  readonly message?: string;
}

/** Due times in a row that started no run. */
export interface Omission {
  readonly state: "missed" | "skipped";
  readonly firstMs: number;
  readonly lastMs: number;
  readonly message: string;
}

const runMessageMax = 200;

export function isScheduled(service: Service): service is ScheduledJob {
  return service.schedule !== undefined;
}

export function runIn({ schedule }: Service, state: "running" | "queued"): JobRun | undefined {
  return schedule?.runs.find((run) => run.state === state);
}

/** Whether the job has a schedule and no run now. Such a job gets no tasks. */
export function isBetweenRuns(service: Service): boolean {
  return isScheduled(service) && runIn(service, "running") === undefined;
}

/** The first due time from `fromMs` on that has started a run. Infinity: there is none. */
export function firstStartedFrom({ schedule }: ScheduledJob, fromMs: number): number {
  // Only a run that started has a `number`. One that `wasEarly`, because the clock was ahead, leaves its time due.
  const started = schedule.runs.filter(({ number, wasEarly }) => number !== undefined && !wasEarly);
  return Math.min(...started.map(({ dueAt }) => millis(dueAt)).filter((dueMs) => dueMs >= fromMs));
}

/** Starts the job's next iteration. `dueMs` is undefined if a user starts it. */
export function startRun(job: ScheduledJob, dueMs: number | undefined, inputs: RunInputs): ScheduledJob {
  const number = (job.jobStatus?.iteration ?? 0) + 1;
  const startedAt = wallTime(inputs.nowMs);
  const dueAt = dueMs === undefined ? undefined : wallTime(dueMs);
  const others = job.schedule.runs.filter((run) => run.state !== "queued" || millis(run.dueAt) !== dueMs);
  const runs = [...others, JobRun.fromPartial({ state: "running", number, startedAt, ...(dueAt && { dueAt }) })];
  const started = { ...withRuns(job, runs, inputs), jobStatus: { iteration: number, lastExecution: startedAt } };
  const cause = dueMs === undefined ? "at a user's request" : `which was due at ${timeIn(job, dueMs)}`;
  return withAction(started, "started", `Started run ${number}, ${cause}.`, inputs);
}

export function queueRun(job: ScheduledJob, dueMs: number, inputs: RunInputs): ScheduledJob {
  const runs = [...job.schedule.runs, JobRun.fromPartial({ state: "queued", dueAt: wallTime(dueMs) })];
  const message = `The run scheduled for ${timeIn(job, dueMs)} is queued until run ${job.jobStatus?.iteration} ends.`;
  return withAction(withRuns(job, runs, inputs), "queued", message, inputs);
}

/** Ends the present run. The orchestrator then stops the tasks that are left. */
export function endRun(job: ScheduledJob, result: RunResult, inputs: RunInputs): ScheduledJob {
  const run = runIn(job, "running");
  if (run === undefined) return job;
  // Nobody can stop a lost run, so it stays lost.
  const staysLost = isLostRun(run) && (result.state === "replaced" || result.state === "timed-out");
  return withResult(job, run, staysLost ? { state: "lost", message: run.message } : result, inputs);
}

/**
 * Whether the run is *lost*: a task's node no longer reports, so its outcome is unknown. Until the next run starts, it
 * keeps the state "running", and only its message marks it.
 */
export function isLostRun({ state, message }: JobRun): boolean {
  return state === "lost" || (state === "running" && message !== "");
}

/** Marks the present run as lost. An empty `text` says that its node has returned. The same object if nothing changes. */
export function markRunLost(job: ScheduledJob, text: string, inputs: RunInputs): ScheduledJob {
  const run = runIn(job, "running");
  const message = truncate(text, runMessageMax);
  if (run === undefined || run.message === message) return job;
  const runs = job.schedule.runs.map((each) => (each === run ? { ...run, message } : each));
  const note: Omit<Note, "feature"> = message
    ? { kind: "warning", reason: "lost", message: `Run ${run.number} is lost: ${message}.` }
    : { kind: "action", reason: "found", message: `The node of run ${run.number} has returned.` };
  return withCronNote(withRuns(job, runs, inputs), note, inputs.nowMs);
}

/** Records what a node has told about a run that ended as lost. The note of a later run stays. */
export function resolveLostRun(
  job: ScheduledJob,
  run: JobRun,
  result: RunResult & { readonly endedMs: number },
  inputs: RunInputs,
): ScheduledJob {
  const resolved = withResult(job, run, result, inputs, result.endedMs);
  const isLast = job.schedule.runs.findLast(({ endedAt }) => endedAt !== undefined) === run;
  const isLaterLost = job.schedule.runs.some((each) => each.state === "running" && isLostRun(each));
  return isLast && !isLaterLost ? resolved : { ...resolved, notes: job.notes };
}

const endWords = { failed: "failed", lost: "is lost", replaced: "was stopped", "timed-out": "was stopped" } as const;

function withResult(
  job: ScheduledJob,
  run: JobRun,
  result: RunResult,
  inputs: RunInputs,
  endedMs = inputs.nowMs,
): ScheduledJob {
  const { state, exitCode } = result;
  const message = truncate(result.message ?? "", runMessageMax);
  const endedAt = wallTime(endedMs);
  const runs = job.schedule.runs.map((each) => (each === run ? { ...run, state, exitCode, message, endedAt } : each));
  const ended = withRuns(job, runs, inputs);
  if (state === "complete") {
    const took = humanDuration(endedMs - millis(run.startedAt)).toLowerCase();
    const isLatest = runs.findLast((each) => each.state === "complete")?.number === run.number;
    const lastSuccessAt = isLatest ? endedAt : job.schedule.lastSuccessAt;
    const note = {
      kind: "action",
      reason: state,
      message: `Run ${run.number} completed after ${took}${message && `, but ${message}`}.`,
    } as const;
    return withCronNote({ ...ended, schedule: { ...ended.schedule, lastSuccessAt } }, note, inputs.nowMs);
  }
  const text = `Run ${run.number} ${endWords[state]}: ${message}.`;
  return withCronNote(ended, { kind: "warning", reason: state, message: text }, inputs.nowMs);
}

/** Records due times that start no run. They join the last entry if it has the same cause, and no run is between. */
export function omitRuns(job: ScheduledJob, omission: Omission, inputs: RunInputs): ScheduledJob {
  const { state, firstMs, lastMs, message } = omission;
  const others = job.schedule.runs.filter((run) => run.state !== "queued" || millis(run.dueAt) !== firstMs);
  const last = others.at(-1);
  const isSameCause = last?.state === state && last.message === message;
  // The last entry is extended only if no run was started for a due time between the two.
  const isSameRow = isSameCause && millis(last.dueAt) < firstMs && firstStartedFrom(job, millis(last.dueAt)) > firstMs;
  const fromMs = isSameRow ? millis(last.dueAt) : firstMs;
  const lastDue = lastMs > fromMs && { lastDueAt: wallTime(lastMs) };
  const entry = JobRun.fromPartial({ state, message, dueAt: wallTime(fromMs), ...lastDue });
  const which = lastDue
    ? `The runs from ${timeIn(job, fromMs)} to ${timeIn(job, lastMs)} were`
    : `The run scheduled for ${timeIn(job, fromMs)} was`;
  const recorded = withRuns(job, [...(isSameRow ? others.slice(0, -1) : others), entry], inputs);
  const note = { kind: "warning", reason: state, message: `${which} ${state}: ${message}.` } as const;
  return withCronNote(recorded, note, inputs.nowMs);
}

export function withCronNote(job: ScheduledJob, note: Omit<Note, "feature">, nowMs: number): ScheduledJob {
  const { notes } = withNote(job, { feature: "cron", ...note }, nowMs);
  return notes === job.notes ? job : { ...job, notes };
}

export function timeIn({ schedule }: ScheduledJob, atMs: number): string {
  return zonedText(atMs, schedule.timeZone);
}

/** Notes an action. A warning stays until a run completes, so that an alert does not end with each start. */
function withAction(job: ScheduledJob, reason: string, message: string, { nowMs }: RunInputs): ScheduledJob {
  const lasting = job.notes.filter(({ feature, kind }) => feature === "cron" && kind !== "action");
  const noted = withCronNote(job, { kind: "action", reason, message }, nowMs);
  return { ...noted, notes: [...noted.notes, ...lasting] };
}

/**
 * Trims the history. Ended runs and omissions are limited separately, so that skipped due times never displace a real
 * run and its logs.
 */
function withRuns(job: ScheduledJob, all: readonly JobRun[], { settings: { history } }: RunInputs): ScheduledJob {
  const newest = (isOfKind: (run: JobRun) => boolean) => all.filter(isOfKind).slice(-history);
  const kept = new Set([
    ...all.filter(({ state }) => state === "running" || state === "queued"),
    ...newest(({ endedAt }) => endedAt !== undefined),
    ...newest(({ state }) => state === "missed" || state === "skipped"),
  ]);
  return { ...job, schedule: { ...job.schedule, runs: all.filter((run) => kept.has(run)) } };
}
