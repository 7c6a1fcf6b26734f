// Replaces a cron job's task that has not started yet when the job is updated. An update neither starts a run nor stops
// a running program. But a waiting task may be stuck on the very mistake that the update corrects, such as a wrong tag.

import { type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import { isAttempt, isScheduled, stateOf } from "../../../model/index.ts";
import { type Decision, removeStep } from "../action.ts";
import { replaceAtOnce } from "../replacement/rules.ts";
import { isTaskDirty, isUnreachable, type ServiceContext } from "../service-context.ts";

/**
 * Time for a run's task to start with its old spec after an update.
 * A task that its node prepares may start at any moment, so it gets this time to do so.
 */
const startWaitMs = 10_000;

/** For a wanted task of the present run that has not ended. */
export function correctWaitingTask(context: ServiceContext, task: Task, slot: readonly Task[]): Decision {
  if (!isScheduled(context.service) || task.revision === context.service.revision) return { step: [] };
  const state = stateOf(task);
  // A task that has a node stays unless the update changes its container (it is *dirty*). One without a node is always
  // replaced, because the scheduler also reads the service's labels.
  if (state >= TaskState.ASSIGNED && !isTaskDirty(context, task)) return { step: [] };
  // The task cannot have started its program, so it is removed, and does not count as an attempt.
  if (!isAttempt(task)) return { step: replaceAtOnce(context, "update", task, slot, removeStep(task)) };
  // The program may be running already, or the node cannot tell.
  if (state > TaskState.PREPARING || isUnreachable(context, task)) return { step: [] };
  const requeueAfterMs = context.waitLeftMs(task, startWaitMs);
  return requeueAfterMs > 0 ? { step: [], requeueAfterMs } : { step: replaceAtOnce(context, "update", task, slot) };
}
