// What a user's change does to a schedule: new labels, a pause and its end.

import { millis, wallTime } from "../../../base/index.ts";
import { type Service, type Task } from "../../../gen/skep/v1/objects.ts";
import { JobRun, JobSchedule } from "../../../gen/skep/v1/schedule.ts";
import { withoutNote } from "../../services/notes.ts";
import { isTerminal, isWanted, stateOf } from "../../tasks/task.ts";
import { dueAfter, lastDueUntil, type Timetable } from "./due-times.ts";
import { parsePattern } from "./pattern.ts";
import { isScheduled, omitRuns, type RunInputs, runIn, type ScheduledJob, timeIn } from "./runs.ts";

/**
 * The job with the schedule of its labels; the same object if it has that schedule. If a job without a schedule has
 * tasks at work, they become its first run.
 */
export function withSchedule(service: Service, tasks: Iterable<Task>, inputs: RunInputs): ScheduledJob {
  const { pattern, timeZone } = inputs.settings;
  const job = isScheduled(service) ? service : withEmptySchedule(service, tasks);
  if (job.schedule.pattern === pattern.text && job.schedule.timeZone === timeZone) return job;
  const closed = missOpenRuns(job, "the schedule was changed", inputs);
  return handledUntil({ ...closed, schedule: { ...closed.schedule, pattern: pattern.text, timeZone } }, inputs);
}

/** Pauses a schedule. The present run continues. Due times during a pause neither count as missed nor run later. */
export function pauseSchedule(job: ScheduledJob, inputs: RunInputs): ScheduledJob {
  if (job.schedule.isPaused) return job;
  const message = "the schedule was paused";
  const queuedMs = millis(runIn(job, "queued")?.dueAt);
  const unqueued = queuedMs
    ? omitRuns(job, { state: "skipped", firstMs: queuedMs, lastMs: queuedMs, message }, inputs)
    : job;
  const closed = missOpenRuns(unqueued, message, inputs);
  return handledUntil({ ...closed, schedule: { ...closed.schedule, isPaused: true } }, inputs);
}

export function resumeSchedule(job: ScheduledJob, inputs: RunInputs): ScheduledJob {
  if (!job.schedule.isPaused) return job;
  const isWaiting = job.notes.some(({ feature, kind }) => feature === "cron" && kind === "waiting");
  const { notes } = isWaiting ? withoutNote(job, "cron") : job;
  return handledUntil({ ...job, notes, schedule: { ...job.schedule, isPaused: false } }, inputs);
}

/** Moves on to the first due time after `untilMs`. It never moves back, so no time is due twice. */
export function handledUntil(job: ScheduledJob, { settings, nowMs }: RunInputs, untilMs = nowMs): ScheduledJob {
  const atMs = Math.max(Math.floor(untilMs), millis(job.schedule.handledUntil));
  const nextRunAt = job.schedule.isPaused || job.stoppedAt ? undefined : wallTime(dueAfter(settings, atMs));
  return { ...job, schedule: { ...job.schedule, handledUntil: wallTime(atMs), nextRunAt } };
}

/**
 * A due time normally runs only once, even if the clock is set back. But if it is more than this far in the future
 * afterwards, its run happened too early on a wrong clock, and it is due again.
 */
const earlyMinMs = 3 * 3_600_000;

/** Continues from the present time after the clock was set back. Times that are still to come were not missed. */
export function restartSchedule(job: ScheduledJob, inputs: RunInputs): ScheduledJob {
  const { settings, nowMs } = inputs;
  const runs = job.schedule.runs.flatMap((run) => {
    // An entry with a `number` is a run that started. The others stand for due times that were queued, missed or
    // skipped, from `dueAt` to `lastDueAt`, and lose the part that lies in the future again.
    if (run.number !== undefined && millis(run.dueAt) > nowMs + earlyMinMs) return { ...run, wasEarly: true };
    if (run.number !== undefined || millis(run.lastDueAt ?? run.dueAt) <= nowMs) return run;
    const firstMs = millis(run.dueAt);
    return firstMs > nowMs ? [] : { ...run, lastDueAt: wallTime(lastDueUntil(settings, firstMs, nowMs)) };
  });
  return handledUntil({ ...job, schedule: { ...job.schedule, runs, handledUntil: undefined } }, inputs);
}

/** For the answer to a create or an update, and for their plans. */
export function scheduleText(job: ScheduledJob): string {
  const { pattern, nextRunAt } = job.schedule;
  const next = nextRunAt
    ? `Its next run is at ${timeIn(job, millis(nextRunAt))}.`
    : `The schedule is paused until 'skep job resume ${job.name}'.`;
  return `${job.name} runs on the schedule "${pattern}", and is not started now. ${next}`;
}

function withEmptySchedule(service: Service, tasks: Iterable<Task>): ScheduledJob {
  const { iteration: number = 0, lastExecution: startedAt } = service.jobStatus ?? {};
  const isAtWork = (task: Task): boolean =>
    task.jobIteration === number && isWanted(task) && !isTerminal(stateOf(task));
  const run = JobRun.fromPartial({ state: "running", number, ...(startedAt && { startedAt }) });
  return { ...service, schedule: { ...JobSchedule.fromPartial({}), runs: [...tasks].some(isAtWork) ? [run] : [] } };
}

/**
 * Records as missed the due times that have passed without being handled. A user's change can arrive in that gap, for
 * example right after an election.
 */
function missOpenRuns(job: ScheduledJob, message: string, inputs: RunInputs): ScheduledJob {
  const { nextRunAt, pattern: text, timeZone } = job.schedule;
  const pattern = parsePattern(text);
  if (nextRunAt === undefined || millis(nextRunAt) > inputs.nowMs || typeof pattern === "string") return job;
  const firstMs = millis(nextRunAt);
  const timetable = { pattern, timeZone } satisfies Timetable;
  const lastMs = lastDueUntil(timetable, firstMs, inputs.nowMs);
  return omitRuns(job, { state: "missed", firstMs, lastMs, message }, inputs);
}
