// Keeps a task from starting until the data that it may migrate has a restore point.

import { type Service, type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";

/**
 * - `preparing`: the node creates the container, and the task that it replaces keeps running.
 * - `prepared`: only the last step of the point is left, so the replaced task may stop.
 * - `released`: the task may start.
 */
export type StartHold = "preparing" | "prepared" | "released";

export const isStartHeld = ({ startHold }: Pick<Task, "startHold">): boolean =>
  startHold === "preparing" || startHold === "prepared";

/** Gives a new task its hold, if its service awaits a point for the task's spec. */
export function withStartHold(task: Task, service: Service | undefined, specOfTask: () => ServiceSpec): Task {
  const awaited = service?.awaitedPoint;
  if (awaited === undefined || task.revision < awaited.revision) return task;
  // Only a task with the image for which the point is taken may migrate the data.
  return specOfTask().task?.container?.image === awaited.image ? { ...task, startHold: "preparing" } : task;
}

/** The desired state that the task's node gets. For a held task it is READY, so the node does not start it. */
export function desiredStateOnNode(task: Task): TaskState {
  return isStartHeld(task) && task.desiredState < TaskState.SHUTDOWN ? TaskState.READY : task.desiredState;
}
