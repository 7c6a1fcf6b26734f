// The answers of /skep/v1/jobs. Docker has no such calls.

import type { JobRun as JobRunRow } from "../gen/skep/v1/schedule.js";
import { type RunState, type ScheduledJob as ScheduledJobRow } from "../model/index.js";
import { timeText } from "./json/write.js";

/** An element of GET /skep/v1/jobs. */
export interface ScheduledJob {
  readonly ID: string;
  readonly Name: string;
  readonly Schedule: string;
  readonly TimeZone: string;
  readonly Paused: boolean;
  /** Absent: the schedule is paused. */
  readonly NextRunAt?: string;
  /** The run that started last. */
  readonly LastRun?: JobRun;
  readonly LastSuccessAt?: string;
}

/** GET /skep/v1/jobs/{id} */
export interface JobHistory extends ScheduledJob {
  /** Newest first. */
  readonly Runs: readonly JobRun[];
}

/** One run, or a row of due times that started no run. */
export interface JobRun {
  readonly State: RunState;
  /** The `JobIteration` of its tasks. Absent: it has not started. */
  readonly Number?: number;
  /** Absent: a user started it. */
  readonly DueAt?: string;
  /** The last due time of a row. */
  readonly LastDueAt?: string;
  readonly StartedAt?: string;
  readonly EndedAt?: string;
  readonly ExitCode?: number;
  readonly Message?: string;
}

export function encodeScheduledJob(job: ScheduledJobRow): ScheduledJob {
  const { pattern, timeZone, isPaused, nextRunAt, runs, lastSuccessAt } = job.schedule;
  const last = runs.findLast(({ number }) => number !== undefined);
  return {
    ID: job.id,
    Name: job.name,
    Schedule: pattern,
    TimeZone: timeZone,
    Paused: isPaused,
    ...(nextRunAt && { NextRunAt: timeText(nextRunAt) }),
    ...(last && { LastRun: encodeRun(last) }),
    ...(lastSuccessAt && { LastSuccessAt: timeText(lastSuccessAt) }),
  };
}

export function encodeJobHistory(job: ScheduledJobRow): JobHistory {
  return { ...encodeScheduledJob(job), Runs: job.schedule.runs.map(encodeRun).reverse() };
}

function encodeRun({ state, number, dueAt, lastDueAt, startedAt, endedAt, exitCode, message }: JobRunRow): JobRun {
  return {
    State: state as RunState,
    ...(number !== undefined && { Number: number }),
    ...(dueAt && { DueAt: timeText(dueAt) }),
    ...(lastDueAt && { LastDueAt: timeText(lastDueAt) }),
    ...(startedAt && { StartedAt: timeText(startedAt) }),
    ...(endedAt && { EndedAt: timeText(endedAt) }),
    ...(exitCode !== undefined && { ExitCode: exitCode }),
    ...(message !== "" && { Message: message }),
  };
}
