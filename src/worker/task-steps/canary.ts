// An unhealthy canary may still answer. Its node tells the leader first, so that the canary leaves all balancers before
// it stops.

import { sleep } from "../../base/index.js";
import { TaskState } from "../../gen/skep/v1/objects.js";
import { unhealthyError } from "../../model/index.js";
import type { MakeTaskStep } from "./task-step.js";

/** Without an order in this time, the node stops the container itself. */
const orderWaitMs = 5_000;

export const canaryStep: MakeTaskStep = (task, { clock }) => {
  if (!task.assignment.isCanary) return undefined;
  return {
    async beforeStop(cause) {
      if (cause !== "unhealthy" || !task.assignment.isCanary || task.status.state !== TaskState.RUNNING) return;
      task.announce({ err: unhealthyError });
      // The order to stop aborts this wait.
      await sleep(clock, orderWaitMs, task.waits);
    },
  };
};
