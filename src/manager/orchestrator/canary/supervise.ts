// Decides about the canaries of one slot. A canary is never restarted: if it fails, the update is rolled back. If it only
// loses its node, canaries.ts starts another one.
//
// A canary is a second task of a slot, with `isCanary`. While `updateStatus.canary` is set, all other rules get a
// context with the previous revision, so restarts and scaling make old tasks.

import { type Task, TaskState, UpdateState } from "../../../gen/skep/v1/objects.js";
import { endedInOutage, isStaged, isStranded, isTerminal, isWanted, stateOf } from "../../../model/index.js";
import { type Step, stopStep } from "../action.js";
import { isDraining, isLost, isTaskDirty, type ServiceContext } from "../service-context.js";
import { deadlineLeftMs, overdueText, slotName } from "../update/deadline.js";

export interface CanaryDecision {
  readonly step: Step;
  readonly requeueAfterMs?: number;
}

/** For a wanted canary. `slot`: all tasks of its slot. */
export function superviseCanary(context: ServiceContext, task: Task, slot: readonly Task[]): CanaryDecision {
  const next = context.canary ?? context;
  if (isTaskDirty(next, task) || wasRolledBack(context) || isStaged(context.service)) return { step: stopStep(task) };
  const state = stateOf(task);
  if (context.canary === undefined) return { step: isTerminal(state) ? stopStep(task) : promoteStep(task, slot) };
  if (state === TaskState.ORPHANED || endedInOutage(task)) return { step: stopStep(task) };
  if (isTerminal(state))
    return { step: failStep(next, task, `canary ${slotName(next, task)} ended: ${endText(task)}`) };
  const node = next.node(task.nodeId);
  if (task.nodeId !== "" && (isLost(node) || isDraining(node))) return { step: stopStep(task) };
  if (state === TaskState.RUNNING) {
    // The node reports that the canary is unhealthy, and waits for the order to stop it.
    const error = task.status?.err;
    return { step: error ? failStep(next, task, `canary ${slotName(next, task)} failed: ${error}`) : [] };
  }
  const leftMs = deadlineLeftMs(next, task);
  if (leftMs > 0) return { step: [], requeueAfterMs: leftMs };
  return { step: failStep(next, task, `canary ${overdueText(next, task)}`) };
}

/** A canary that differs only in its placement also fits the old spec, but must not take an old task's place. */
function wasRolledBack({ service }: ServiceContext): boolean {
  return (service.updateStatus?.state ?? UpdateState.UNKNOWN) >= UpdateState.ROLLBACK_STARTED;
}

/** Makes the canary the replacement of its slot's old task. A canary that runs takes over at once. */
function promoteStep(task: Task, slot: readonly Task[]): Step {
  const old = slot.filter((other) => !other.isCanary && isWanted(other));
  const stops = stateOf(task) === TaskState.RUNNING ? old.filter((other) => !isStranded(other)).flatMap(stopStep) : [];
  return [{ kind: "promoteTask", taskId: task.id, replaces: old.at(-1)?.id }, ...stops];
}

function failStep({ service }: ServiceContext, task: Task, cause: string): Step {
  return [{ kind: "countFailure", serviceId: service.id, cause }, ...stopStep(task)];
}

function endText({ status }: Task): string {
  return status?.err || `exit code ${status?.container?.exitCode ?? 0}`;
}
