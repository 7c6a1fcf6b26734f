// Decides about the canaries of one slot. A canary is never restarted: if it fails, the update is rolled back. If it only
// loses its node, canary/canaries.ts starts another one.
//
// A canary is a second task of a slot. While `updateStatus.canary` is set, all other rules get a
// context with the previous revision, so restarts and scaling make old tasks.

import { type Task, TaskState, UpdateState } from "../../../gen/skep/v1/objects.ts";
import {
  activityOf,
  endedInOutage,
  isTerminal,
  isUnhealthy,
  readSlot,
  replacedIdOf,
  stateOf,
} from "../../../model/index.ts";
import { isDraining, isLost, isTaskDirty, type ServiceContext } from "../service-context.ts";
import { deadlineLeftMs, overdueText, slotName } from "../update/deadline.ts";
import { mayOverlap } from "./order.ts";
import { type RuleDecision, stop, wait } from "./rule-decision.ts";

/** For a wanted canary, which may have ended. `slot`: all tasks of its slot. */
export function decideCanary(context: ServiceContext, task: Task, slot: readonly Task[]): RuleDecision {
  // The context with the canaries' own revision. `context.canary` is unset once they are promoted or rolled back.
  const next = context.canary ?? context;
  // The canary is obsolete: it has an outdated spec, its update was rolled back, or its service starts no tasks.
  if (isTaskDirty(next, task) || wasRolledBack(context) || !activityOf(context.service).startsTasks) return stop(task);
  // The slot may no longer run two tasks at once, as when both would write to the same volume.
  if (!mayOverlap(next, slot)) return stop(task);
  const state = stateOf(task);
  if (context.canary === undefined) {
    // The canaries are promoted. One that has ended, or that a client node of the old task cannot reach, is stopped
    // instead. The ordinary update then replaces the slot, on a node that those clients reach.
    const isCutOff = readSlot(slot).replicas.some((old) => context.losesVisitor(task, old));
    return isTerminal(state) || isCutOff ? stop(task) : promote(task, slot);
  }
  // The loss of its node is not the canary's fault, so it does not count as a failure.
  if (state === TaskState.ORPHANED || endedInOutage(task)) return stop(task);
  if (isTerminal(state)) return fail(task, `canary ${slotName(next, task)} ended: ${endText(task)}`);
  const node = next.node(task.nodeId);
  const isNodeUnusable = isLost(node) || isDraining(node);
  if (task.nodeId !== "" && isNodeUnusable) return stop(task);
  if (state === TaskState.RUNNING || isUnhealthy(task)) {
    // The node reports that the canary is unhealthy, and waits for the request to stop it.
    const error = task.status?.err;
    return error ? fail(task, `canary ${slotName(next, task)} failed: ${error}`) : wait;
  }
  const requeueAfterMs = deadlineLeftMs(next, task);
  return requeueAfterMs !== 0 ? { kind: "wait", requeueAfterMs } : fail(task, `canary ${overdueText(next, task)}`);
}

/** Whether the canaries were rolled back. */
function wasRolledBack({ service }: ServiceContext): boolean {
  // A canary that differs only in its placement also fits the old spec, but must not take an old task's place.
  return (service.updateStatus?.state ?? UpdateState.UNKNOWN) >= UpdateState.ROLLBACK_STARTED;
}

/** Makes the canary the replacement of its slot's old task. A canary that runs takes over at once. */
function promote(task: Task, slot: readonly Task[]): RuleDecision {
  const { replicas, stranded } = readSlot(slot);
  const of = (replicas.at(-1) ?? stranded.at(-1))?.id ?? replacedIdOf(task);
  const tasks = stateOf(task) === TaskState.RUNNING ? replicas : [];
  return { kind: "stop", tasks, step: [{ kind: "promoteTask", taskId: task.id, of }] };
}

function fail(task: Task, cause: string): RuleDecision {
  return { ...stop(task), step: [{ kind: "countFailure", serviceId: task.serviceId, cause }] };
}

function endText({ status }: Task): string {
  return status?.err || `exit code ${status?.container?.exitCode ?? 0}`;
}
