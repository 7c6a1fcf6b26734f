// Times the pause of a restore point: it begins when a task waits for nothing else, and ends when that task's container
// has started. So the point has every write that was acknowledged before the task could migrate anything.

import { type Clock, SwarmError, sleep } from "../../../base/index.ts";
import { type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import { isWanted, stateOf } from "../../../model/index.ts";
import {
  changePoints,
  type OwnedPoint,
  pointsOf,
  servicesBy,
  type View,
  type WriterModules,
} from "../../../store/index.ts";

/** @limit Backups: time for which the writers stay paused after a deploy's restore point, until its containers have started */
export const holdMsMax = 3_000;
/** @limit Backups: time that a prepared restore point waits for the replaced task to stop */
const dueWaitMsMax = 60 * 60_000;
const pollMs = 20;

/** No task waits for the point any longer. */
export class Withdrawn extends SwarmError {
  constructor() {
    super("FailedPrecondition", "the restore point is no longer needed");
  }
}

/** Marks the points of these volumes as prepared, and returns when their writers should be paused. */
export async function untilDue(
  point: OwnedPoint,
  volumes: readonly string[],
  { store, writer, clock }: WriterModules,
  signal: AbortSignal,
): Promise<void> {
  await writer.update((tx) => {
    if (phaseOf(tx, point) === "requested") changePoints(tx, point, volumes, { phase: "prepared" });
  });
  // Another loop moves the point from `prepared` to `due` once a task waits for nothing else, or withdraws it.
  if (!(await until(() => phaseOf(store, point) !== "prepared", dueWaitMsMax, clock, signal)))
    throw new SwarmError("DeadlineExceeded", "the replaced task did not stop within an hour");
  if (phaseOf(store, point) !== "due") throw new Withdrawn();
}

/** Returns when the containers that waited for the point have started, or the node has ended the pause anyway. */
export async function untilStarted(point: OwnedPoint, { store, clock }: WriterModules, signal: AbortSignal) {
  // A point's owner is a stack's release, or else a single service.
  const stack = store.table("release").get(point.owner)?.stack;
  const serviceIds = stack === undefined ? [point.owner] : servicesBy(store, "stack", stack).map(({ id }) => id);
  const hasStartsLeft = (id: string): boolean => [...store.table("task").by("service", id)].some(isAboutToStart);
  await until(() => phaseOf(store, point) === undefined && !serviceIds.some(hasStartsLeft), holdMsMax, clock, signal);
}

/** Whether the task has waited for the point and may start now, but its container has no process yet. */
function isAboutToStart(task: Task): boolean {
  if (task.startHold !== "released" || !isWanted(task) || task.desiredState === TaskState.READY) return false;
  const state = stateOf(task);
  return state === TaskState.READY || (state === TaskState.STARTING && !task.status?.container?.pid);
}

function phaseOf(view: View, { owner, volume, request }: OwnedPoint): string | undefined {
  return pointsOf(view, owner).find((each) => each.volume === volume && each.request === request)?.phase;
}

/** False: the time has run out. */
async function until(isMet: () => boolean, withinMs: number, clock: Clock, signal: AbortSignal): Promise<boolean> {
  for (const endMs = clock.monotonic() + withinMs; !isMet(); await sleep(clock, pollMs, signal))
    if (clock.monotonic() >= endMs) return false;
  return true;
}
