// Delays a task's start while another container on this node still writes its data (W7), and registers the task as a
// writer of that data.

import { TaskState } from "../../gen/skep/v1/objects.ts";
import { deepEqual } from "../../model/index.ts";
import type { LocalTask } from "../tasks/local-task.ts";
import type { TaskModules } from "../tasks/modules.ts";
import { mayRun } from "../tasks/step.ts";
import { type WriterState, writesData } from "../volumes/write-conflicts.ts";
import type { GatedTask, StartBlocker } from "../volumes/write-gate.ts";
import type { MakeTaskStep, TaskStep } from "./task-step.ts";

/** Time between two checks whether another container still writes the task's data. */
const conflictPollMs = 200;

export const writeGateStep: MakeTaskStep = (task, modules) =>
  writesData(task.assignment) ? new GatedStart(task, modules) : undefined;

class GatedStart implements TaskStep, GatedTask {
  readonly #task: LocalTask;
  readonly #modules: TaskModules;
  #isStarting = false;
  /** The reason why the task may not start beside another container, as it was last reported. */
  #blocker: StartBlocker | undefined;

  constructor(task: LocalTask, modules: TaskModules) {
    this.#task = task;
    this.#modules = modules;
    modules.gate.add(this);
  }

  get assignment(): GatedTask["assignment"] {
    return this.#task.assignment;
  }

  get writerState(): WriterState | undefined {
    const { status, container, isWanted, isRemoved, assignment } = this.#task;
    if (!this.#isStarting && !mayRun(status, container.observed, isWanted)) return undefined;
    if (isRemoved || assignment.desiredState === TaskState.REMOVE) return "removed";
    return isWanted ? "wanted" : "stopping";
  }

  async guardStart(start: () => Promise<void>, signal: AbortSignal): Promise<void> {
    const { gate, clock, log } = this.#modules;
    const task = this.#task;
    await gate.listFor(this, task.waits);
    const blocker = gate.blockerFor(this);
    if (!deepEqual(blocker, this.#blocker)) {
      const fields = { task: task.name, reason: blocker?.err || blocker?.message };
      if (blocker) log.info("task is waiting for another writer of its volume to stop", fields);
      task.announce({ ...blocker });
    }
    this.#blocker = blocker;
    if (blocker) return task.wake.waitAtMost(clock, conflictPollMs, signal);
    this.#isStarting = true;
    await start().finally(() => {
      this.#isStarting = false;
    });
  }

  whyNotRunning(): string | undefined {
    return this.#blocker && `is ${this.#blocker.message}`;
  }

  release(): undefined {
    this.#modules.gate.delete(this);
  }
}
