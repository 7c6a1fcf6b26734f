// After a volume has moved, decides whether its tasks work on the new node, or whether the data must move back. Pure.
//
// For example, `db.1` was running on h1 before its volume moved to h2:
//
// 1. While its new task is starting on h2, the result is `wait`.
// 2. Once that task has run for the update's `monitor` period, the result is `over`.
// 3. If it fails, or is not running after ten minutes, the result is `return`.

import { millis } from "../../../base/index.ts";
import { NodeState, type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import type { MovedSlot, Volume, VolumeArrival } from "../../../gen/skep/v1/volume.ts";
import {
  effectiveUpdateConfig,
  endedInOutage,
  isJob,
  isStartError,
  isWanted,
  stateOf,
  statusAtMs,
} from "../../../model/index.ts";
import { nodeNameById, slotKey, specOf, startTimeoutMsOf, type View } from "../../../store/index.ts";
import type { Group } from "./group.ts";

/** @limit Volumes: timeout for a task to start on its new home, or its own startup timeout if longer, before the data is moved back */
const startMaxMs = 10 * 60_000;

export type ArrivalDecision = { readonly kind: "wait" | "over" } | { readonly kind: "return"; readonly reason: string };

/** The slots that run before the move, and so must run after it. One that was already failing proves nothing. */
export function runningSlots({ users, home }: Group): readonly MovedSlot[] {
  return users
    .filter(({ spec, task }) => task?.nodeId === home && stateOf(task) === TaskState.RUNNING && !isJob(spec))
    .map(({ service, slot }) => ({ serviceId: service.id, slot, revision: service.revision }));
}

export function evaluateArrival(view: View, volume: Volume, arrival: VolumeArrival, nowMs: number): ArrivalDecision {
  const isUp = (id: string): boolean =>
    (view.table("node").get(id)?.status?.state ?? NodeState.DOWN) !== NodeState.DOWN;
  // The watch also ends if the volume has moved on, or if a node is down, since no move back is possible then.
  if (arrival.move?.to !== volume.home || !isUp(volume.home) || !isUp(arrival.from)) return { kind: "over" };
  const decisions = arrival.move.running.map((slot) =>
    evaluateSlot(view, slot, { ...arrival, home: volume.home, nowMs }),
  );
  return (
    decisions.find(({ kind }) => kind === "return") ?? decisions.find(({ kind }) => kind === "wait") ?? { kind: "over" }
  );
}

function evaluateSlot(
  view: View,
  slot: MovedSlot,
  { home, at, nowMs }: VolumeArrival & { home: string; nowMs: number },
): ArrivalDecision {
  const service = view.table("service").get(slot.serviceId);
  if (service === undefined) return { kind: "over" };
  const tasks = tasksOf(view, slot);
  const there = tasks.filter((task) => task.nodeId === home && statusAtMs(task) >= millis(at));
  const cannot = `${service.name}.${slot.slot} did not start on ${nodeNameById(view, home)}`;
  const failed = there.find((task) => task.revision === slot.revision && hasFailed(task));
  if (failed) return { kind: "return", reason: `${cannot}: ${failed.status?.err}` };
  // A user has changed the service since, so its next task may fail for another cause.
  if (service.revision !== slot.revision || !tasks.some(isWanted)) return { kind: "over" };
  const running = tasks.find((task) => task.nodeId === home && isWanted(task) && stateOf(task) === TaskState.RUNNING);
  const { monitorMs } = effectiveUpdateConfig(specOf(view, service), false);
  if (running)
    return { kind: Math.abs(nowMs - statusAtMs(running)) >= Math.min(monitorMs, startMaxMs) ? "over" : "wait" };
  // The same version starts on the old home, so a move back is safe even for a task that may be migrating its data.
  const timeoutMs = Math.max(startMaxMs, ...there.filter(isWanted).map((task) => startTimeoutMsOf(view, task)));
  if (Math.abs(nowMs - millis(at)) < timeoutMs) return { kind: "wait" };
  return { kind: "return", reason: `${cannot} within ${Math.round(timeoutMs / 60_000)} minutes` };
}

/** Whether a program may have written to the copy on the group's home. */
export function mayHaveRun(view: View, { users, home }: Group): boolean {
  const tasks = users.flatMap(({ service, slot }) => tasksOf(view, { serviceId: service.id, slot }));
  return tasks.some(
    (task) =>
      task.nodeId === home &&
      !!task.status?.container?.containerId &&
      stateOf(task) !== TaskState.REJECTED &&
      !isStartError(task.status.err),
  );
}

function tasksOf(view: View, { serviceId, slot }: Pick<MovedSlot, "serviceId" | "slot">): readonly Task[] {
  return [...view.table("task").by("slot", slotKey(serviceId, slot, ""))];
}

function hasFailed(task: Task): boolean {
  return (stateOf(task) === TaskState.FAILED || stateOf(task) === TaskState.REJECTED) && !endedInOutage(task);
}
