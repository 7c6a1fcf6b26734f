// Stores each status of a task, then reports it. If the disk takes no writes, it reports the status anyway.
//
// A leader acts on the end of a task: it may move the task's volume. So the next daemon must never start that task
// again, although the local state says that it runs. Before such an end is reported, the state is marked as outdated. If
// even that fails, as on a read-only disk, the container is removed. If that fails too, the report waits.

import type { TaskAssignment } from "../../gen/skep/v1/dispatcher.ts";
import { TaskState, type TaskStatus } from "../../gen/skep/v1/objects.ts";
import { MountType } from "../../gen/skep/v1/specs.ts";
import type { Journal } from "../journal.ts";
import type { LocalContent, LocalState } from "../state.ts";
import { writesData } from "../volumes/write-conflicts.ts";
import type { AbortFanOut } from "./abort-fan-out.ts";
import type { LocalTask } from "./local-task.ts";

export interface StatusWriterModules {
  readonly journal: Journal;
  readonly state: LocalState;
  readonly abortFanOut: AbortFanOut;
  readonly report: (task: LocalTask, status: TaskStatus) => void;
}

export class StatusWriter {
  readonly #modules: StatusWriterModules;
  /** The changes that keep the mark set until they are stored. */
  readonly #unstored = new Set<object>();
  /** The last change of the mark. Each change waits for the one before it. */
  #marking: Promise<unknown> = Promise.resolve();

  constructor(modules: StatusWriterModules) {
    this.#modules = modules;
  }

  /**
   * The stored tasks that a new daemon may act on. It forgets the others, and leaves their containers as they are. A
   * leader assigns them again, with the status that it knows.
   */
  trusted({ tasks, isOutdated }: LocalContent): LocalContent["tasks"] {
    if (!isOutdated) return tasks;
    const doubtful = tasks.filter(({ assignment }) => mustNotRepeat(assignment));
    for (const task of doubtful) {
      this.#unstored.add(task);
      const change = { kind: "forget", taskId: task.assignment.id, mustSync: true } as const;
      this.#modules.journal.write(change, () => this.#stored(task));
    }
    if (doubtful.length === 0) void this.#setMark(false);
    return tasks.filter(({ assignment }) => !mustNotRepeat(assignment));
  }

  write(task: LocalTask, status: TaskStatus): void {
    const mustSync = status.state > TaskState.RUNNING && mustNotRepeat(task.assignment);
    const change = { kind: "status", taskId: task.id, status, ...(mustSync && { mustSync }) } as const;
    let isReported = false;
    let isGuarding = false;
    const report = (): void => {
      if (!isReported && !task.isRemoved) this.#modules.report(task, status);
      isReported = true;
    };
    const stored = (): void => {
      this.#stored(change);
      report();
    };
    // The disk has refused the write. The end of a task that must not run again is reported only once a restart is
    // prevented, and any other status at once. Returns whether the status has been reported.
    const refused = (): boolean => {
      if (!mustSync) report();
      if (isReported || isGuarding) return isReported;
      isGuarding = true;
      this.#unstored.add(change);
      void this.#preventRestart(task).then((isPrevented) => {
        isGuarding = false;
        if (isPrevented) report();
      });
      return false;
    };
    this.#modules.journal.write(change, stored, refused);
  }

  /** Never rejects. */
  async #preventRestart(task: LocalTask): Promise<boolean> {
    if (await this.#setMark(true)) return true;
    try {
      await this.#modules.abortFanOut.withSignal((signal) => task.container.remove(signal));
      return true;
    } catch {
      return false;
    }
  }

  #stored(change: object): void {
    if (this.#unstored.delete(change) && this.#unstored.size === 0) void this.#setMark(false);
  }

  /** Resolves with whether it worked. A mark that stays set only makes the next daemon wait for a leader. */
  #setMark(isOutdated: boolean): Promise<boolean> {
    const { state } = this.#modules;
    const done = this.#marking.then(() => state.setOutdated?.(isOutdated).then(() => true) ?? false).catch(() => false);
    this.#marking = done;
    return done;
  }
}

/** Whether a start after the task's end does harm: the task uses data that may have moved, or it is a job's task. */
function mustNotRepeat(task: TaskAssignment): boolean {
  const hasVolume = task.spec?.container?.mounts.some(({ type }) => type === MountType.VOLUME) ?? false;
  return hasVolume || writesData(task) || task.desiredState === TaskState.COMPLETE;
}
