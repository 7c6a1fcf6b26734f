// The loop that starts and ends the runs of scheduled jobs. It writes only the service's row, and the orchestrator
// makes and stops the tasks. At rest it has one timer and reads no rows.

import { Deadlines, millis } from "../../../../base/index.ts";
import type { Service } from "../../../../gen/skep/v1/objects.ts";
import {
  activityOf,
  isScheduled,
  resolveLostRun,
  runIn,
  scheduleSettingsOf,
  withSchedule,
} from "../../../../model/index.ts";
import { LeaderLoop, type LoopModules, type RowChange, specOf, type View } from "../../../../store/index.ts";
import { serviceContextOf } from "../../service-context.ts";
import { take } from "../../take.ts";
import { exposeSchedules } from "./metrics.ts";
import { lateResult, lossText, runProgress } from "./progress.ts";
import { nextStep, nextStepInMs } from "./step.ts";

/** A step of the wall clock is noticed after this time at the latest. */
const sleepMaxMs = 5_000;
/** The wall clock was set if it moved this far against the monotonic clock. */
const clockStepMinMs = 500;
/** The jobs of one transaction. A row with the longest history has up to 80 KB, and an entry of the log holds 1 MiB. */
const jobsMax = 10;

interface Decision {
  /** Undefined: the row stays as it is. */
  readonly row?: Service;
  readonly againInMs?: number | undefined;
}

export class Cron extends LeaderLoop<LoopModules> {
  readonly tables = ["service", "task", "node", "cluster"] as const;
  readonly #queued = new Set<string>();
  /** On the monotonic clock. */
  readonly #deadlines = new Deadlines<string>();
  /** The present run of each job, with its start on the monotonic clock. */
  readonly #runs = new Map<string, { readonly number: number | undefined; readonly startedMs: number }>();
  /** The wall clock minus the monotonic clock, when the deadlines were computed. */
  #clockOffsetMs = 0;

  override async run(signal: AbortSignal): Promise<void> {
    exposeSchedules(this.modules, signal);
    return super.run(signal);
  }

  override *rebuild(): Iterable<void> {
    for (const service of this.modules.store.table("service").all()) yield this.#queueIfJob(service);
  }

  override onChanges(changes: readonly RowChange[]): void {
    for (const { table, row, previous } of changes) {
      if (table === "service") this.#queueIfJob(row ?? previous);
      else if (table === "task") {
        const { serviceId = "" } = row ?? previous ?? {};
        // A run is lost if its only attempt was on a node that went Down. That task may yet report the real result.
        if (this.#runs.has(serviceId) || (row?.outage && row.jobIteration !== undefined)) this.#queued.add(serviceId);
      } else if (table === "node") for (const id of this.#runs.keys()) this.#queued.add(id);
    }
    if (this.#queued.size > 0) this.wakeup.notify();
  }

  async work(signal: AbortSignal): Promise<number | void> {
    const { store, writer, clock } = this.modules;
    this.#queueDue();
    while (this.#queued.size > 0) {
      const changing = take(this.#queued, jobsMax).filter((id) => {
        const { row, againInMs } = this.#decide(store, id);
        this.#deadlines.set(id, againInMs === undefined ? undefined : clock.monotonic() + Math.ceil(againInMs));
        return row !== undefined;
      });
      if (changing.length > 0) {
        await writer.update((tx) => {
          for (const { row } of changing.map((id) => this.#decide(tx, id))) if (row) tx.put("service", row);
        });
      }
      for (const id of changing) this.#queued.add(id);
      if (this.#queued.size > 0) await store.turns.next(signal);
      this.#queueDue();
    }
    const { firstMs } = this.#deadlines;
    if (firstMs !== undefined) return Math.min(firstMs - clock.monotonic(), sleepMaxMs);
  }

  #queueIfJob(service: Service | undefined): void {
    if (service?.jobStatus !== undefined) this.#queued.add(service.id);
  }

  #queueDue(): void {
    const { clock } = this.modules;
    const offsetMs = clock.now() - clock.monotonic();
    if (Math.abs(offsetMs - this.#clockOffsetMs) >= clockStepMinMs) {
      this.#clockOffsetMs = offsetMs;
      for (const id of this.#deadlines.keys()) this.#queued.add(id);
    }
    for (const id of this.#deadlines.takeDue(clock.monotonic())) this.#queued.add(id);
  }

  #decide(view: View, id: string): Decision {
    const service = view.table("service").get(id);
    // This also forgets the run of a service that is gone, so it comes before the checks.
    const ageMs = this.#runAgeMs(id, service);
    const settings = service && scheduleSettingsOf(specOf(view, service));
    if (service === undefined || settings === undefined) return {};
    // A job that is stopped, or not started yet after a migration, has no runs.
    if (!activityOf(service).startsTasks) return {};
    const nowMs = this.modules.clock.now();
    const tasks = () => view.table("task").by("service", id);
    // The job has the cron label but no stored schedule, as an earlier version of Skep has left it.
    if (!isScheduled(service)) return { row: withSchedule(service, tasks(), { settings, nowMs }) };
    const context = serviceContextOf(view, service, {
      nowMs,
      newId: () => "",
      waitLeftMs: () => 0,
      isLate: () => false,
    });
    for (const lost of service.schedule.runs.filter(({ state }) => state === "lost")) {
      const result = lateResult(context, lost, tasks());
      if (result) return { row: resolveLostRun(service, lost, result, { settings, nowMs }) };
    }
    const run =
      ageMs === undefined
        ? undefined
        : { ageMs, progress: runProgress(context, tasks()), loss: lossText(context, tasks()) };
    const row = nextStep(service, { settings, nowMs, run, isDrill: view.cluster?.isDrill });
    return row === service ? { againInMs: nextStepInMs(service, { settings, nowMs, run }) } : { row };
  }

  /** The run's age. The wall clock is read only at first sight, so a later step of that clock ends no run. */
  #runAgeMs(id: string, service: Service | undefined): number | undefined {
    const { clock } = this.modules;
    const run = service && runIn(service, "running");
    if (run === undefined) return void this.#runs.delete(id);
    const known = this.#runs.get(id);
    if (known !== undefined && known.number === run.number) return clock.monotonic() - known.startedMs;
    const ageMs = Math.max(0, clock.now() - millis(run.startedAt));
    this.#runs.set(id, { number: run.number, startedMs: clock.monotonic() - ageMs });
    return ageMs;
  }
}
