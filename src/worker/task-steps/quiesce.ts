// Stops a task's container while a backup copies its volume, and starts it again afterwards as the same task.

import { TaskState } from "../../gen/skep/v1/objects.ts";
import { backupMessage, isWithin } from "../../model/index.ts";
import { stopGraceSeconds } from "../container/config.ts";
import type { LocalTask } from "../tasks/local-task.ts";
import type { TaskModules } from "../tasks/modules.ts";
import { isIdle } from "../tasks/step.ts";
import { graceDefaultSeconds } from "../tasks/stop-once.ts";
import type { QuiescibleTask } from "../volumes/quiesced.ts";
import { writerOfTask, writesData } from "../volumes/write-conflicts.ts";
import type { MakeTaskStep, TaskStep } from "./task-step.ts";

/** A container that ends sooner after its start did not come back. */
const settleMs = 1_000;
const stopMarginMs = 5_000;

/** Every task gets this step, even one without mounts, because its image may declare a volume that Skep backs up. */
export const quiesceStep: MakeTaskStep = (task, modules) => new QuiescedStart(task, modules);

class QuiescedStart implements TaskStep, QuiescibleTask {
  readonly #task: LocalTask;
  readonly #modules: TaskModules;
  /** Until then, a stop that an earlier daemon ordered may still end the container. */
  readonly #earlierStopEndMs: number;
  #blocker: string | undefined;
  isStarting = false;

  constructor(task: LocalTask, modules: TaskModules) {
    this.#task = task;
    this.#modules = modules;
    const stopMs = (stopGraceSeconds(task.assignment) ?? graceDefaultSeconds) * 1000 + stopMarginMs;
    const hasData = writesData(task.assignment) || this.#unnamed.length > 0;
    this.#earlierStopEndMs =
      task.isInterrupted && hasData && !this.isJob ? modules.clock.monotonic() + stopMs : Number.NEGATIVE_INFINITY;
    modules.quiesced.tasks.add(this);
  }

  get id(): string {
    return this.#task.id;
  }

  get isJob(): boolean {
    return this.#task.assignment.desiredState === TaskState.COMPLETE;
  }

  /** Tells the backup whether the task is serving again. A task that was told to stop need not, and counts as back. */
  get comeback(): QuiescibleTask["comeback"] {
    const { status, container, isWanted, isInterrupted, sinceStartMs } = this.#task;
    if (status.state > TaskState.RUNNING && status.state !== TaskState.SHUTDOWN)
      return { failure: status.err || "it has ended" };
    if (!isWanted) return "back";
    const isServing = status.state === TaskState.RUNNING && isIdle(status, container.observed, isInterrupted) === false;
    return isServing && sinceStartMs >= settleMs ? "back" : "pending";
  }

  /** The anonymous volumes that Skep retains for the next task. The first task's spec has no mount that names them. */
  get #unnamed(): readonly string[] {
    return this.#task.status.container?.unnamed?.volumes.map(({ name }) => name) ?? [];
  }

  writes(volume: string): boolean {
    if (this.#unnamed.includes(volume)) return true;
    return writerOfTask(this.#task.assignment, this.#modules.node()).data.some((source) => isWithin(source, volume));
  }

  wake(): void {
    this.#task.wake.notify();
  }

  mustStop(): "backup" | false {
    return this.#modules.quiesced.mustStop(this) && "backup";
  }

  async guardStart(start: () => Promise<void>, signal: AbortSignal): Promise<void> {
    const volume = this.#modules.quiesced.blockerOf(this);
    const blocker = volume && backupMessage(volume, this.#task.status.state === TaskState.RUNNING);
    if (blocker !== this.#blocker) this.#task.announce(blocker ? { message: blocker } : {});
    this.#blocker = blocker;
    if (blocker) return this.#task.wake.wait(signal);
    this.isStarting = true;
    await start().finally(() => {
      this.isStarting = false;
    });
  }

  /** Restarts a container that was still stopping for a backup when the daemon restarted. That exit is no failure. */
  async restartsAfter(): Promise<boolean> {
    const task = this.#task;
    // `sinceStartMs` is finite if this daemon started the container, so that no earlier daemon's stop can have ended
    // it.
    if (Number.isFinite(task.sinceStartMs) || this.#modules.clock.monotonic() > this.#earlierStopEndMs) return false;
    task.markInterrupted();
    return true;
  }

  whyNotRunning(): string | undefined {
    return this.#blocker && `is ${this.#blocker}`;
  }

  release(): undefined {
    this.#modules.quiesced.tasks.delete(this);
  }
}
