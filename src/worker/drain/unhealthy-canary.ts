// An unhealthy canary may still answer. Its node tells the leader first, so that the canary leaves all balancers before
// it stops.

import { sleep } from "../../base/index.js";
import type { TaskAssignment } from "../../gen/skep/v1/dispatcher.js";
import { TaskState, type TaskStatus } from "../../gen/skep/v1/objects.js";
import { unhealthyError } from "../step.js";
import type { TaskModules } from "../task-modules.js";

/** Without an order in this time, the node stops the container itself. */
const orderWaitMs = 5_000;

/** `signal` is aborted by the order to stop. Resolves at once for other tasks. */
export async function awaitOrderToStop(
  task: TaskAssignment,
  status: TaskStatus,
  { report, clock }: Pick<TaskModules, "report" | "clock">,
  signal: AbortSignal,
): Promise<void> {
  if (!task.isCanary || status.state !== TaskState.RUNNING) return;
  report(task.id, { ...status, err: unhealthyError });
  await sleep(clock, orderWaitMs, signal);
}
