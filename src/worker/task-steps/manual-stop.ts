// Keeps a Compose container stopped after a `docker stop` that cannot stop its whole service, until `docker start`. A
// backup tool relies on that. The task stays, and is reported as unhealthy meanwhile.

import { SwarmError } from "../../base/index.ts";
import { TaskState } from "../../gen/skep/v1/objects.ts";
import { defaultsLabel, manualStopError } from "../../model/index.ts";
import type { LocalTask } from "../tasks/local-task.ts";
import { type StopOptions, startOf, stopOnce } from "../tasks/stop-once.ts";
import type { MakeTaskStep } from "./task-step.ts";

export const manualStopStep: MakeTaskStep = (task, { clock }) => {
  if (!canHold(task)) return undefined;
  let lastExitCode: number | undefined;
  // A *held* container must stay stopped. `heldStart` is the start time of the process that the user has stopped.
  const isHeld = (): boolean => task.memo.heldStart !== undefined;
  const report = (err: string, exitCode = 0): void => {
    const { status } = task;
    const container = status.container && { ...status.container, exitCode, health: err ? "unhealthy" : undefined };
    if (status.err !== err)
      task.report({ state: status.state, message: status.message }, { ...status, err, container });
  };
  return {
    follow() {
      // This is a `docker stop` that came through another node, and has yet to be carried out.
      const options = task.requestedStop;
      task.requestedStop = undefined;
      if (options && isHeld())
        return stopOnce(task, clock, task.calls, options).catch(() =>
          task.calls.aborted ? undefined : releaseHold(task),
        );
      const { observed } = task.container;
      // Nothing can start a container that was removed, so its task must fail.
      if (isHeld() && "kind" in observed && observed.kind === "absent") task.note({ heldStart: undefined });
      // A process with another start time shows that somebody has started the container again.
      const startedAt = startOf(task);
      if (startedAt === undefined || startedAt === task.memo.heldStart) return undefined;
      releaseHold(task);
      if (task.status.err === manualStopError) report("");
      return undefined;
    },
    // The exit of a held container does not end its task. The restart that follows waits in `guardStart`.
    async restartsAfter(end) {
      lastExitCode = end.container?.exitCode;
      if (isHeld()) task.markInterrupted();
      return isHeld();
    },
    guardStart(start, signal) {
      if (!isHeld()) return start();
      report(manualStopError, lastExitCode);
      return task.wake.wait(signal);
    },
    whyNotRunning: () => (isHeld() ? "stopped by docker stop" : undefined),
  };
};

/** Call it before the engine stops the process that began at `startedAt`. */
export function hold(task: LocalTask, startedAt: string): void {
  if (canHold(task)) task.note({ heldStart: startedAt });
}

/** Begins to stop the container. The task's status reports the result, because a grace period may be long. */
export function holdAndStop(task: LocalTask, startedAt: string, options: StopOptions): void {
  if (!canHold(task)) throw new SwarmError("FailedPrecondition", `${task.name} is not a replica of a Compose service`);
  hold(task, startedAt);
  // `follow` carries out the stop. A stop waits for the sidecars on `wake`, and only the task's own loop may do that.
  task.requestedStop = options;
  task.wake.notify();
}

export function releaseHold(task: LocalTask): void {
  if (task.memo.heldStart === undefined) return;
  task.note({ heldStart: undefined });
  // The task may not have noticed the stop yet.
  task.markInterrupted();
  task.container.invalidate();
  task.wake.notify();
}

/** Whether the task is a replica of a Compose service that has not been told to stop. */
function canHold({ assignment: { serviceLabels, desiredState } }: LocalTask): boolean {
  return serviceLabels[defaultsLabel] === "compose" && desiredState <= TaskState.RUNNING;
}
