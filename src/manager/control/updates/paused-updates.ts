// Decides whether starting a stopped service also clears an update that a failure has paused.
//
// The pause keeps the new spec from the replicas that still have the old one. Once there is no such replica, it only
// records an earlier failure, which would count against the tasks of every later start.

import { millis } from "../../../base/index.ts";
import type { Service, Task } from "../../../gen/skep/v1/objects.ts";
import {
  createdAtMs,
  isPausedByFailure,
  isStopped,
  isTerminal,
  isWanted,
  stateOf,
  statusAtMs,
  stopReason,
} from "../../../model/index.ts";
import { specOf, taskSpecOf, type View } from "../../../store/index.ts";
import { isMinor, releaseChanges } from "../releases/stack.ts";
import { isTaskRunning, isUpToDate } from "../services/status.ts";

export function isPauseOver(view: View, service: Service): boolean {
  if (!isPausedByFailure(service)) return false;
  const tasks = [...view.table("task").by("service", service.id)].sort((a, b) => createdAtMs(b) - createdAtMs(a));
  const slots = [...Map.groupBy(tasks, (task) => task.slot || task.nodeId).values()];
  // A service that is not stopped has recovered once every slot runs the new spec.
  if (!isStopped(service)) {
    const hasRecovered = (task: Task) => isUpToDate(view, task) && isTaskRunning(view, task);
    return slots.length > 0 && slots.every((slot) => slot.some(isWanted) && slot.filter(isWanted).every(hasRecovered));
  }
  // A stopped service has recovered if the last task of each slot had the new spec. The start replaces every task
  // anyway, so a forced restart or a scale that had not reached a replica does not count.
  const hasSpec = (task: Task) =>
    isUpToDate(view, task) || isMinor(releaseChanges(taskSpecOf(view, task), specOf(view, service)));
  // A start-first update may have given up a newer task, and kept an older one until the stop.
  return slots.every((slot) => slot.filter((task, at) => at === 0 || wasLiveAtStop(task, service)).every(hasSpec));
}

const wasLiveAtStop = (task: Task, { stoppedAt }: Service): boolean =>
  !isTerminal(stateOf(task)) || (task.stopReason === stopReason && statusAtMs(task) >= millis(stoppedAt));
