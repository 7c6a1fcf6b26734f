// What a feature adds to the life of a task's container. Each hook runs for all steps, in the order of list.ts.

import type { Container, CreateContainer } from "../../engine/index.ts";
import type { TaskState, TaskStatus } from "../../gen/skep/v1/objects.ts";
import type { LocalTask } from "../tasks/local-task.ts";
import type { TaskModules } from "../tasks/modules.ts";
import { type Neighbours } from "../tasks/neighbours.ts";

/** Makes the step of one task, which keeps its own state. Undefined: the task does not need the step. */
export type MakeTaskStep = (task: LocalTask, modules: StepModules) => TaskStep | undefined;

export interface StepModules extends TaskModules {
  readonly neighbours: Neighbours;
}

/**
 * An error in `prepare`, `beforeStart` or `afterStart` ends the task with the error's text. An error of the kind
 * Unavailable only leads to another try. `signal` is aborted when the daemon stops; see also `LocalTask.waits`.
 */
export interface TaskStep {
  /** Runs before each decision about the task, and delays that decision. Rejects only with the signal's reason. */
  follow?(signal: AbortSignal): Promise<void> | undefined;
  /** Runs before each create, when the image is there. Returns the container to create. */
  prepare?(config: CreateContainer): Promise<CreateContainer> | CreateContainer;
  /** False: `prepare` cannot run again now, so a container that is lost before its start fails the task. */
  canPrepare?(): boolean;
  /** Surrounds a start with all its hooks. If it does not call `start`, the run decides again. */
  guardStart?(start: () => Promise<void>, signal: AbortSignal): Promise<void>;
  /** Runs before each start, also after a reboot. */
  beforeStart?(): Promise<void>;
  afterStart?(signal: AbortSignal): Promise<void> | void;
  /** True delays the report of this state, such as RUNNING. The step wakes the task when its answer may change. */
  holdsReport?(state: TaskState): boolean;
  /** Asked about a container that an earlier daemon started. True: it is restarted, and no end is reported. */
  needsRestart?(container: Container): boolean;
  /** With a cause, the running container is stopped, no end is reported, and it starts again when `guardStart` lets it. */
  mustStop?(): "backup" | "owner" | "shutdown" | false;
  /** Runs before the container is stopped for good. */
  beforeStop?(cause: "unhealthy" | "unwanted", signal: AbortSignal): Promise<void>;
  /** The container of a wanted task has exited with an error. Returns a cause that the exit code does not show. */
  causeOfExit?(signal: AbortSignal): Promise<string | undefined>;
  /** The container of a wanted task has ended with this status. True: it starts again, and no end is reported. */
  restartsAfter?(end: TaskStatus): Promise<boolean>;
  /** Completes "the task …" in `system status` while this step keeps the container from running. */
  whyNotRunning?(): string | undefined;
  /** Runs before each try to remove the container, and delays it. Never rejects. */
  beforeRemove?(signal: AbortSignal): Promise<void>;
  /** Runs once, when the assignment and the container are gone. Never rejects. */
  release?(): Promise<void> | undefined;
}
