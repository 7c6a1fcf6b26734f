// Coordinates a task with its sidecars. The task, their *owner*, is reported as running only once they run, and it
// stops after them.

import type { Timer } from "../../base/index.ts";
import { TaskState } from "../../gen/skep/v1/objects.ts";
import { isTerminal, startingText } from "../../model/index.ts";
import type { LocalTask } from "../tasks/local-task.ts";
import type { Neighbour } from "../tasks/neighbours.ts";
import { isRunning, mayRun, toFailure } from "../tasks/step.ts";
import { endTask, startOf } from "../tasks/stop-once.ts";
import { type MakeTaskStep, type StepModules, type TaskStep } from "./task-step.ts";

/**
 * Time that a starting task waits for its node to be assigned a sidecar.
 * The sidecar may have been removed, or may not fit the node. The next task gets a current list of sidecars.
 */
const absentMaxMs = 60_000;

/**
 * A sidecar may fail until its owner is ready, so its first failures do not count against the owner.
 * @limit Services: failures of a sidecar after which its starting owner fails too
 */
const failuresMax = 3;

export const ownerStep: MakeTaskStep = (task, modules) => new Owner(task, modules);

class Owner implements TaskStep, Neighbour {
  readonly task: LocalTask;
  readonly #modules: StepModules;
  isHealthy = false;
  isStopping = false;
  /** The facts that the neighbours have last been woken for. */
  #shared = "";
  #announced: string | undefined;
  #absence: Timer | undefined;
  #error: string | undefined;
  /** The ids of the sidecar tasks that have failed while the task waited for them. */
  #failed: readonly string[] = [];

  constructor(task: LocalTask, modules: StepModules) {
    this.task = task;
    this.#modules = modules;
    modules.neighbours.add(this);
    task.stopSidecars = (signal) => this.#stopSidecars(signal);
    task.container.addHealthEvaluator(({ health }) => {
      this.isHealthy = health === "healthy" || health === "none";
      return health;
    });
  }

  follow(signal: AbortSignal): Promise<void> | undefined {
    const { task } = this;
    const { observed } = task.container;
    this.isStopping = false;
    // The sidecars are woken whenever one of these facts changes.
    const container = "kind" in observed ? observed.kind : `${observed.state.kind} ${startOf(task)}`;
    const facts = `${task.status.state} ${task.isWanted} ${container} ${this.isHealthy}`;
    if (facts !== this.#shared) this.#modules.neighbours.changed(task);
    this.#shared = facts;
    if (this.#error === undefined || !task.isWanted || task.status.state !== TaskState.STARTING) return undefined;
    return endTask(task, toFailure(task.status, this.#error), this.#modules.clock, signal);
  }

  /** Withholds RUNNING until each awaited sidecar runs. The task fails if one stays absent, or keeps failing. */
  holdsReport(state: TaskState): boolean {
    const { task } = this;
    const awaited = task.assignment.ties?.awaitedSidecars ?? [];
    if (state !== TaskState.RUNNING || awaited.length === 0 || !isRunning(task.container.observed)) return false;
    const statesOf = (name: string): readonly TaskState[] =>
      this.#modules.neighbours
        .sidecarsOf(task)
        .flatMap(({ assignment, status, isWanted }) =>
          assignment.serviceName === name && isWanted ? status.state : [],
        );
    const late = awaited.filter((name) => !statesOf(name).includes(TaskState.RUNNING));
    this.#watchAbsence(late.find((name) => statesOf(name).every(isTerminal)));
    this.#countFailures(late);
    const [first] = late;
    if (first && first !== this.#announced)
      task.announce({ message: startingText(`waiting for its sidecar ${first}`) });
    this.#announced = first;
    return first !== undefined;
  }

  release(): undefined {
    this.#absence?.cancel();
    this.#modules.neighbours.delete(this.task);
  }

  #countFailures(late: readonly string[]): void {
    for (const { id, assignment, status } of this.#modules.neighbours.sidecarsOf(this.task)) {
      const hasFailed = status.state === TaskState.FAILED || status.state === TaskState.REJECTED;
      if (!hasFailed || !late.includes(assignment.serviceName) || this.#failed.includes(id)) continue;
      this.#failed = [...this.#failed, id];
      if (this.#failed.length >= failuresMax) this.#fail(`its sidecar ${assignment.serviceName} keeps failing`);
    }
  }

  #fail(error: string): void {
    this.#error = error;
    this.task.wake.notify();
  }

  #watchAbsence(name: string | undefined): void {
    if (name === undefined) {
      this.#absence?.cancel();
      this.#absence = undefined;
      return;
    }
    this.#absence ??= this.#modules.clock.after(absentMaxMs, () =>
      this.#fail(`its sidecar ${name} did not start on this node`),
    );
  }

  /**
   * Has the sidecars stop, and waits for them. They go first because a gateway, such as a VPN, may restore the default
   * route when it stops, and their traffic would then bypass it. Their grace periods bound the wait.
   */
  #stopSidecars(signal: AbortSignal): Promise<void> | undefined {
    const { neighbours } = this.#modules;
    const hasSidecars = (): boolean =>
      neighbours
        .sidecarsOf(this.task)
        .some((each) => each.isJoining || mayRun(each.status, each.container.observed, true));
    const wait = async (): Promise<void> => {
      while (hasSidecars()) await this.task.wake.wait(signal);
    };
    this.isStopping = true;
    // The next decision wakes the sidecars again, also if the stop fails.
    this.#shared = "";
    neighbours.changed(this.task);
    return hasSidecars() ? wait() : undefined;
  }
}
