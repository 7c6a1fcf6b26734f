// The facts that the kinds of problems share about one service. The costly facts are computed when a kind asks.

import type { Convergence, ExplainedFailure, ExplainedNote } from "../../../docker/index.ts";
import { type Service, type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { activityOf, isActive, isJob, isWanted, stateOf, wasCutShort } from "../../../model/index.ts";
import { slotKeyOf, specOf } from "../../../store/index.ts";
import { isTaskRunning } from "../../control/index.ts";
import { convergenceOf } from "../convergence.ts";
import { type Failures, failuresOf } from "../explain/failures.ts";
import { explainNotes } from "../notes.ts";
import type { SwarmFacts } from "./kind.ts";

export class ServiceFacts {
  readonly service: Service;
  readonly spec: ServiceSpec;
  /** Of a job, only the tasks of its last run. */
  readonly tasks: readonly Task[];
  /** The tasks that should run, and have not started yet. */
  readonly waiting: readonly Task[];
  readonly running: number;
  readonly #swarm: SwarmFacts;
  #convergence: Convergence | undefined;
  #failures: Failures | undefined;
  #warnings: readonly ExplainedNote[] | undefined;

  constructor(service: Service, swarm: SwarmFacts) {
    const { view } = swarm;
    this.#swarm = swarm;
    this.service = service;
    this.spec = specOf(view, service);
    const all = [...view.table("task").by("service", service.id)];
    const run = service.jobStatus?.iteration ?? 0;
    this.tasks = isJob(this.spec) ? all.filter(({ jobIteration = 0 }) => jobIteration === run) : all;
    this.waiting = this.tasks.filter((task) => isActive(task) && stateOf(task) < TaskState.RUNNING);
    this.running = this.tasks.filter((task) => isWanted(task) && isTaskRunning(view, task)).length;
  }

  get convergence(): Convergence {
    return (this.#convergence ??= convergenceOf(this.#swarm.view, this.service, this.#swarm.nowMs));
  }

  get failures(): readonly ExplainedFailure[] {
    return this.#findFailures().failures;
  }

  get failuresLeftOut(): number {
    return this.#findFailures().leftOut;
  }

  #findFailures(): Failures {
    // A stopped service has no failures to report, and neither has the service of a one-off run.
    if (!activityOf(this.service).hasTasks || this.service.oneOffOf) return { failures: [], leftOut: 0 };
    const { view, nowMs } = this.#swarm;
    // The states after SHUTDOWN include FAILED and REJECTED. This cheap test spares a healthy service the full search.
    const mayHaveFailed = (task: Task): boolean => stateOf(task) > TaskState.SHUTDOWN || wasCutShort(task, this.spec);
    return (this.#failures ??= this.tasks.some(mayHaveFailed)
      ? failuresOf(view, this.service, Map.groupBy(this.tasks, slotKeyOf).values(), nowMs)
      : { failures: [], leftOut: 0 });
  }

  get warnings(): readonly ExplainedNote[] {
    return (this.#warnings ??= explainNotes(this.#swarm.view, this.service).filter(({ Kind }) => Kind === "warning"));
  }
}
