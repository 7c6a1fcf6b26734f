// An unhealthy canary may still answer. Its node tells the leader first, so that the canary leaves all balancers before
// it stops.

import { sleep } from "../../base/index.ts";
import { TaskState } from "../../gen/skep/v1/objects.ts";
import { unhealthyError } from "../../model/index.ts";
import type { MakeTaskStep } from "./task-step.ts";

/** Without a stop request in this time, the node stops the container itself. */
const orderWaitMs = 5_000;

export const canaryStep: MakeTaskStep = (task, { clock }) => {
  if (!task.assignment.isCanary) return undefined;
  return {
    async beforeStop(cause) {
      if (cause !== "unhealthy" || !task.assignment.isCanary || task.status.state !== TaskState.RUNNING) return;
      task.announce({ err: unhealthyError });
      // The stop request aborts this wait.
      await sleep(clock, orderWaitMs, task.waits);
    },
  };
};
