// Says that a task waits for a restore point, and later that its container has started. The writers of the data stay
// paused until the leader hears that, so it cannot wait for RUNNING: a health check may need those writers.

import { TaskState } from "../../gen/skep/v1/objects.ts";
import { isStartHeld } from "../../model/index.ts";
import { isRunning } from "../tasks/step.ts";
import type { MakeTaskStep } from "./task-step.ts";

const waitMessage = "waiting for a restore point";

export const startHoldStep: MakeTaskStep = (task) => {
  if (task.assignment.startHold === undefined) return undefined;
  let hasReportedStart = false;
  return {
    follow(): undefined {
      const { state, message } = task.status;
      if (!task.isWanted) return;
      // The container is created, and the leader holds its start back until the data is backed up.
      if (state === TaskState.READY && isStartHeld(task.assignment) && message !== waitMessage)
        task.report({ state, message: waitMessage });
      if (state !== TaskState.STARTING || hasReportedStart || !isRunning(task.container.observed)) return;
      hasReportedStart = true;
      // The new status has the container's process ID.
      task.report({ state, message });
    },
  };
};
