// Checks that a mass failure starts one task of each service, and no more during the first wait. Pure.

import { millis } from "../../../../src/base/index.ts";
import { NodeState, type Task, TaskState } from "../../../../src/gen/skep/v1/objects.ts";
import { NodeAvailability } from "../../../../src/gen/skep/v1/specs.ts";
import { type RowChange, slotKeyOf, type View } from "../../../../src/store/index.ts";
import { isCanary } from "../../../support/tasks.ts";
import { isOnStaleCopy } from "./outages.ts";

const firstWaitMs = 120_000;

/** Tasks that were made too early for the task of a silent node; `view` includes the changes. */
export function hastyReplacements(changes: readonly RowChange[], view: View): readonly string[] {
  const wrong: string[] = [];
  for (const { table, row: task, previous } of changes) {
    if (table !== "task" || task === undefined || previous !== undefined || isCanary(task)) continue;
    const old = [...view.table("task").by("slot", slotKeyOf(task))].find(
      (other) => isAwaited(other, view) && (other.outage?.isDeferred || other.id === task.restart?.replaces),
    );
    if (old === undefined || isOnStaleCopy(old, view)) continue;
    const waitedMs = millis(view.table("task").get(task.id)?.meta?.createdAt) - millis(old.outage?.startedAt);
    // A wall clock that was set back ends the wait.
    if (waitedMs >= 0 && waitedMs < firstWaitMs && hasOtherSlot(task, view))
      wrong.push(`task ${task.id} replaces ${old.id} after ${waitedMs} ms, and its service has other tasks`);
  }
  return wrong;
}

/** Whether the task is kept for a node that fell silent with most others, and that no user has drained. */
function isAwaited({ nodeId, desiredState, outage }: Task, view: View): boolean {
  if (desiredState > TaskState.COMPLETE || outage === undefined || outage.endedAt !== undefined) return false;
  const node = view.table("node").get(nodeId);
  return node?.status?.isMassFailure === true && node.spec?.availability !== NodeAvailability.DRAIN;
}

/** Whether another slot has a task that runs or may start, as far as the leader knows. */
function hasOtherSlot({ serviceId, slot, jobIteration }: Task, view: View): boolean {
  return [...view.table("task").by("service", serviceId)].some(
    (other) =>
      other.slot !== slot &&
      other.jobIteration === jobIteration &&
      !isCanary(other) &&
      other.desiredState <= TaskState.COMPLETE &&
      (other.status?.state ?? TaskState.NEW) <= TaskState.RUNNING &&
      (other.outage === undefined || other.outage.endedAt !== undefined) &&
      view.table("node").get(other.nodeId)?.status?.state !== NodeState.DOWN,
  );
}
