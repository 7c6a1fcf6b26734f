// Scheduled jobs: what a create or an update does to the schedule, a run at a user's request, pause and resume.

import { rpcError, wallTime } from "../../base/index.ts";
import type { Service } from "../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import {
  endRun,
  isJob,
  isLostRun,
  isScheduled,
  isStaged,
  isStopped,
  pauseSchedule,
  type RunInputs,
  resumeSchedule,
  runIn,
  type ScheduledJob,
  scheduleSettingsOf,
  stackOf,
  startRun,
  stoppedText,
  withSchedule,
} from "../../model/index.ts";
import { previewOf, specOf, type View } from "../../store/index.ts";
import { findService } from "./requests/find.ts";
import type { PartModules } from "./requests/write.ts";

export class Jobs {
  readonly #modules: PartModules;

  constructor(modules: PartModules) {
    this.#modules = modules;
  }

  /** Starts a run, also while the schedule is paused. Returns the run's number. */
  async run(requestId: string, input: string, { replaces = false } = {}): Promise<number> {
    const number = await this.#change(requestId, input, (job, inputs) => {
      if (isStaged(job))
        throw rpcError(
          "FailedPrecondition",
          `${job.name} is on hold until its migration from Docker Swarm has started`,
        );
      if (isStopped(job)) throw rpcError("FailedPrecondition", stoppedText(specOf(this.#modules.store, job)));
      const running = runIn(job, "running");
      if (running !== undefined && !replaces) {
        const state = isLostRun(running) ? "is lost, and may still be running" : "has not finished";
        throw rpcError("AlreadyExists", `run ${running.number} of ${job.name} ${state}: wait, or use --replace`);
      }
      const ended = endRun(job, { state: "replaced", message: "a user started another run" }, inputs);
      return startRun(ended, undefined, inputs);
    });
    return Number(number);
  }

  async setPaused(requestId: string, input: string, isPaused: boolean): Promise<void> {
    await this.#change(requestId, input, isPaused ? pauseSchedule : resumeSchedule);
  }

  #change(
    requestId: string,
    input: string,
    change: (job: ScheduledJob, inputs: RunInputs) => Service,
  ): Promise<string> {
    return this.#modules.writes.once(requestId, (tx) => {
      const { job, settings } = findScheduledJob(tx, input);
      const changed = change(job, { settings, nowMs: this.#modules.clock.now() });
      if (changed !== job) tx.put("service", changed);
      return String(changed.jobStatus?.iteration);
    });
  }
}

export function findScheduledJob(view: View, input: string): { job: ScheduledJob; settings: RunInputs["settings"] } {
  const job = findService(view, input);
  const spec = specOf(view, job);
  const settings = scheduleSettingsOf(spec);
  if (settings !== undefined && isScheduled(job)) return { job, settings };
  const advice = isJob(spec)
    ? `'skep service update --cron PATTERN ${job.name}' gives it a schedule`
    : "only a job with the label skep.cron has runs";
  throw rpcError("InvalidArgument", `service ${job.name} is not a scheduled job: ${advice}`);
}

/**
 * The row of a job that gets this spec. A job without a schedule runs now, even after an update that changes nothing:
 * `--force` works that way.
 */
export function withJobState(view: View, service: Service, spec: ServiceSpec, nowMs: number): Service {
  if (!isJob(spec)) return service;
  const settings = scheduleSettingsOf(spec);
  const { jobStatus } = service;
  const next = { iteration: jobStatus ? jobStatus.iteration + 1 : 0, lastExecution: wallTime(nowMs) };
  if (settings === undefined) return { ...service, jobStatus: next, schedule: undefined };
  const tasks = view.table("task").by("service", service.id);
  const job = withSchedule({ ...service, jobStatus: jobStatus ?? next }, tasks, { settings, nowMs });
  // A preview, the temporary stack of a pull request, uses production's Compose file. Its jobs could send real email,
  // so their schedules start paused.
  const isNewInPreview = !isScheduled(service) && previewOf(view, stackOf(spec)) !== undefined;
  return isNewInPreview ? pauseSchedule(job, { settings, nowMs }) : job;
}
