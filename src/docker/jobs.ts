// The responses of /skep/v1/jobs. Docker has no such calls.

import type { JobRun as JobRunRow } from "../gen/skep/v1/schedule.ts";
import { isLostRun, type RunState, type ScheduledJob as ScheduledJobRow } from "../model/index.ts";
import { timeText } from "./json/write.ts";

/** An element of GET /skep/v1/jobs. */
export interface ScheduledJob {
  readonly ID: string;
  readonly Name: string;
  readonly Schedule: string;
  readonly TimeZone: string;
  readonly Paused: boolean;
  /** Absent: the schedule is paused, or its stack is stopped. */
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
  /** Only in a history: the number of tasks that may have started the program. */
  readonly AttemptCount?: number;
  /** The attempts that the task history still has. Those of slots with several attempts come first. */
  readonly Attempts?: readonly JobAttempt[];
}

export interface JobAttempt {
  readonly TaskID: string;
  /** Absent in a global job. */
  readonly Slot?: number;
  /** Counts the attempts of the slot, from 1. */
  readonly Number: number;
  readonly Node: string;
  /** `lost`: the node has not reported the task's end. `stopped`: Skep stopped the task. */
  readonly State: "running" | "complete" | "failed" | "stopped" | "lost";
  readonly CreatedAt: string;
  readonly ExitCode?: number;
  readonly Message?: string;
}

export type RunAttempts = Pick<JobRun, "AttemptCount" | "Attempts">;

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

/** `attempts`: by the number of the run. */
export function encodeJobHistory(
  job: ScheduledJobRow,
  attempts: ReadonlyMap<number | undefined, RunAttempts>,
): JobHistory {
  const Runs = job.schedule.runs.map((run) => ({ ...encodeRun(run), ...attempts.get(run.number) })).reverse();
  return { ...encodeScheduledJob(job), Runs };
}

function encodeRun(run: JobRunRow): JobRun {
  const { state, number, dueAt, lastDueAt, startedAt, endedAt, exitCode, message } = run;
  return {
    State: isLostRun(run) ? "lost" : (state as RunState),
    ...(number !== undefined && { Number: number }),
    ...(dueAt && { DueAt: timeText(dueAt) }),
    ...(lastDueAt && { LastDueAt: timeText(lastDueAt) }),
    ...(startedAt && { StartedAt: timeText(startedAt) }),
    ...(endedAt && { EndedAt: timeText(endedAt) }),
    ...(exitCode !== undefined && { ExitCode: exitCode }),
    ...(message !== "" && { Message: message }),
  };
}
