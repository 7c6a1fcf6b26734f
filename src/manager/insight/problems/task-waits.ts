// Decides whether a task that is not running yet should be reported as a problem, or is just starting normally.
//
// A task is *blocked* if no node has the capacity or the data for it, which counts at once. It is *late* if any other
// wait, such as an image pull, has lasted longer than that kind of wait should.

import { millis } from "../../../base/index.ts";
import { stallLimitMs } from "../../../docker/index.ts";
import type { Task } from "../../../gen/skep/v1/objects.ts";
import { isOnNode, isStartingText, isWanted, pullProgressIn, statusAtMs, stopTimeoutMs } from "../../../model/index.ts";
import { predecessorOf, readinessOf, taskSpecOf, type View } from "../../../store/index.ts";
import { waitCauseOf } from "../explain/waits.ts";
import { awaitsPull, lastHandoverMs } from "../handover.ts";
import { dataWaitIn } from "../volumes/help.ts";
import { type SwarmFacts, startGraceMs } from "./kind.ts";

/** The orchestrator fills an empty slot, or starts a delayed task, within this time. */
export const refillMs = 5_000;
const rescheduleMs = 2_000;

/**
 * What the allocator or the scheduler lacks for a task: its data, or `room`, which is an address or a node's capacity.
 * Undefined: the task does not wait there, or its wait ends by itself.
 */
export function blockOf(task: Task, { view, nowMs }: SwarmFacts): "room" | "data" | undefined {
  const stage = task.wait && waitCauseOf(view, task).stage;
  if (stage === "allocator") return "room";
  if (stage !== "scheduler") return undefined;
  // The scheduler has yet to see that the old task has freed its capacity.
  const old = predecessorOf(view, task)?.task;
  const hasJustStopped = old && !isOnNode(old) && Math.abs(nowMs - lastHandoverMs([old])) < rescheduleMs;
  if (hasJustStopped) return undefined;
  const cause = dataWaitIn(view, task, nowMs)?.cause;
  // The task does not wait for a volume, so no node has the capacity for it.
  if (cause === undefined) return "room";
  // These waits for a volume are temporary, as while the nodes are asked for it or while it is being moved.
  const endsByItself = cause === "asking" || cause === "moving" || cause === "unavailable";
  return endsByItself ? undefined : "data";
}

/** A wait with a known end, such as a restart delay, is intended. */
export function isLate(task: Task, { view, nowMs }: SwarmFacts): boolean {
  // `health` is set only if the task is unhealthy or cannot be probed, which are problems of their own.
  if (task.status?.container?.health) return false;
  const { sinceMs, untilMs = 0, reason } = waitCauseOf(view, task);
  if (Math.abs(nowMs - sinceMs) <= graceMsOf(view, task, reason) || untilMs > nowMs) return false;
  // The task that it replaces gets its time to stop.
  const old = predecessorOf(view, task)?.task;
  const handoverMs = lastHandoverMs(old ? [old] : []);
  const isStopping = old && !isWanted(old) && isOnNode(old);
  const stepMs = isStopping ? stopTimeoutMs(taskSpecOf(view, old), old) : 0;
  if (Math.abs(nowMs - handoverMs) <= stepMs + refillMs) return false;
  // A task keeps its state for a moment after such a wait has ended.
  const freedMs = Math.max(millis(task.meta?.updatedAt), millis(task.restart?.notBefore), old ? statusAtMs(old) : 0);
  return Math.abs(nowMs - freedMs) > refillMs;
}

/** How long a task may wait without news. A pull and a start are work, and get more time than other waits. */
function graceMsOf(view: View, task: Task, reason: string): number {
  if (awaitsPull(view, task)) return Number.POSITIVE_INFINITY;
  // A reason that the task's own status does not give means that its node is away, or lacks something.
  if (reason !== task.status?.message) return startGraceMs;
  const spec = taskSpecOf(view, task);
  const readiness = readinessOf(view, task);
  // A closed port and a long migration are reported as problems of their own.
  const hasOwnProblem = readiness.kind === "starting" && (readiness.closed || readiness.mayBeMigrating);
  if (hasOwnProblem) return Number.POSITIVE_INFINITY;
  if (isStartingText(reason)) return stallLimitMs + millis(spec.task?.container?.healthcheck?.startPeriod);
  const isPreparing = reason === "preparing" || pullProgressIn(reason) !== undefined;
  return isPreparing ? stallLimitMs : startGraceMs;
}
