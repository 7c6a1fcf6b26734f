// Decides when an update has failed, and what follows: continue, pause or rollback.

import { invariant, millis } from "../../../base/index.ts";
import { type Task, UpdateState } from "../../../gen/skep/v1/objects.ts";
import { UpdateFailureAction } from "../../../gen/skep/v1/specs.ts";
import {
  effectiveUpdateConfig,
  isTerminal,
  newUpdateStatus,
  rollsBackOnFailure,
  stateOf,
  statusAtMs,
} from "../../../model/index.ts";
import type { Step } from "../action.ts";
import { hasTooManyFailures } from "../replacement/fallback.ts";
import { isCreatedByUpdate, isRollingBack, type ServiceContext } from "../service-context.ts";
import { isOverdue, overdueText } from "./deadline.ts";
import { failedMove } from "./moves.ts";
import type { SlotProgress } from "./progress.ts";

/** The step that pauses or rolls back an update with too many failed tasks, or a failed move. Undefined: it goes on. */
export function failureStep(context: ServiceContext, slots: readonly SlotProgress[]): Step | undefined {
  const status = context.service.updateStatus;
  const rollingBack = isRollingBack(context.service);
  const { failureAction } = effectiveUpdateConfig(context.spec, rollingBack);
  if (status === undefined) return undefined;
  const stopsForTasks = hasTooManyFailures(context) && failureAction !== UpdateFailureAction.CONTINUE;
  // If a volume could not move to the node that the new spec needs, the update stops even with the action `continue`.
  const move = failedMove(context, slots);
  if (move === undefined && !stopsForTasks) return undefined;
  const why = move === undefined ? failureCauseText(context, slots) : `: ${move}`;
  const rollsBack = failureAction === UpdateFailureAction.ROLLBACK;
  if (rollingBack) {
    // Docker's texts: "rollback paused" appears only if a failed rollback was told to roll back.
    return pause(context, UpdateState.ROLLBACK_PAUSED, `${rollsBack ? "rollback" : "update"} paused${why}`);
  }
  const paused = `update paused${why}`;
  if (!rollsBackOnFailure(context.service, context.spec)) return pause(context, UpdateState.PAUSED, paused);
  // If the service must not roll back by itself, the update pauses and says why.
  const blocker = context.rollbackBlocker();
  if (blocker) return pause(context, UpdateState.PAUSED, `${paused}; ${blocker}`);
  // Skep's own texts begin with ": ". No task keeps such a cause, so the rollback's status keeps it.
  const cause = why.startsWith(": ") ? why.slice(2) : undefined;
  return rollBack(context, `update rolled back${why}`, cause);
}

/** The text after "update paused": Docker's for a task that ended, Skep's own for one without progress. */
function failureCauseText(context: ServiceContext, slots: readonly SlotProgress[]): string {
  const task = lastFailed(context, slots);
  if (task !== undefined && !isTerminal(stateOf(task))) return `: ${overdueText(context, task)}`;
  return ` due to failure or early termination of task ${task?.id ?? ""}`;
}

function pause(context: ServiceContext, state: UpdateState, message: string): Step {
  const status = context.service.updateStatus;
  invariant(status !== undefined, "only an update under way is paused", { service: context.service.id });
  return [{ kind: "updateStatus", serviceId: context.service.id, status: { ...status, state, message } }];
}

function rollBack(context: ServiceContext, message: string, cause: string | undefined): Step {
  const status = { ...newUpdateStatus(UpdateState.ROLLBACK_STARTED, context.now, message), ...(cause && { cause }) };
  return [{ kind: "rollback", serviceId: context.service.id, status }];
}

function lastFailed(context: ServiceContext, slots: readonly SlotProgress[]): Task | undefined {
  return slots
    .flatMap(({ slot }) => slot.tasks)
    .filter((task) => isCreatedByUpdate(context, task))
    .filter((task) => isTerminal(stateOf(task)) || isOverdue(task))
    .sort((a, b) => failedAtMs(a) - failedAtMs(b) || (a.id < b.id ? -1 : 1))
    .at(-1);
}

function failedAtMs(task: Task): number {
  return isTerminal(stateOf(task)) ? statusAtMs(task) : millis(task.restart?.overdueAt);
}
