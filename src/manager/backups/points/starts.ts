// Decides when the tasks that wait for a restore point may start, and which points they need. Pure.
//
// For example, `db` gets a new image, and its new task is held:
//
// 1. The node pulls the image, and creates the container. Only then is a point `requested`.
// 2. Once all points are `prepared`, so is the task, and the orchestrator stops the old task. A point that has failed
//    until now rejects the new task instead, and the old one keeps running.
// 3. The orchestrator wants the new task to run, which makes the points `due`.
// 4. Once each has its time, the points lose their phase, and the task is `released`.
//
// The points of one request stand or fall together: if no task starts on them, the application goes on writing, and
// they are deleted. Later tasks of the same release wait only for the volumes that have no point yet.

import { type Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import type { RestorePoint } from "../../../gen/skep/v1/points.ts";
import { restorePointLabel, type StartHold, stateOf } from "../../../model/index.ts";
import { type PointPhase, pointsOf, specOf, taskSpecOf, type View } from "../../../store/index.ts";
import { newPoints, savedVolumesOf } from "../../control/index.ts";

export interface StartDecision {
  /** The owner's next points. Absent: they stay. */
  readonly points?: readonly RestorePoint[];
  readonly holds?: { readonly tasks: readonly Task[]; readonly next: StartHold };
  readonly rejected?: { readonly tasks: readonly Task[]; readonly error: string };
}

interface Waiting {
  readonly task: Task;
  /** The volumes that have no point yet. */
  readonly needs: ReadonlySet<string>;
}

/**
 * `owner`: the release or the service that the points belong to. `held`: its tasks that wait for them. Undefined:
 * nothing is to be done.
 */
export function decideStarts(view: View, owner: string, held: readonly Task[]): StartDecision | undefined {
  const all = pointsOf(view, owner);
  const waiting = waitingOf(view, held, all);
  const free = waiting.flatMap(({ task, needs }) => (needs.size === 0 ? task : []));
  if (free.length > 0) return { holds: { tasks: free, next: "released" } };
  const ready = waiting.filter(({ task }) => stateOf(task) === TaskState.READY);
  // A point has a phase only while it is being taken.
  if (all.some(({ phase }) => phase)) return advance(all, ready);
  const needed = new Set(ready.flatMap(({ needs }) => [...needs]));
  if (needed.size === 0) return undefined;
  // Request a point for each needed volume. It replaces an entry without a snapshot, which another service has skipped.
  return { points: [...all.filter(({ volume }) => !needed.has(volume)), ...newPoints(view, [...needed].sort())] };
}

function waitingOf(view: View, held: readonly Task[], points: readonly RestorePoint[]): readonly Waiting[] {
  const taken = new Set(points.flatMap(({ volume, phase, at }) => (at && !phase ? volume : [])));
  // The volumes that Skep can save, and that have no finished point yet.
  const open = held.length > 0 ? savedVolumesOf(view).difference(taken) : new Set<string>();
  return held.flatMap((task) => {
    const service = view.table("service").get(task.serviceId);
    const image = taskSpecOf(view, task).task?.container?.image;
    // The service has gone on to another image, so the orchestrator replaces the task.
    if (service === undefined || specOf(view, service).task?.container?.image !== image) return [];
    const { awaitedPoint } = service;
    return { task, needs: open.intersection(new Set(awaitedPoint?.image === image ? awaitedPoint?.volumes : [])) };
  });
}

/** The next step of the request that is under way. */
function advance(all: readonly RestorePoint[], ready: readonly Waiting[]): StartDecision | undefined {
  const request = all.filter(({ phase }) => phase);
  const earlier = all.filter(({ phase }) => !phase);
  const volumes = new Set(request.map(({ volume }) => volume));
  const served = ready.filter(({ needs }) => needs.isSubsetOf(volumes));
  const tasks = served.map(({ task }) => task);
  const failed = request.find(({ error }) => error !== undefined);
  if (failed) {
    const lacking = ready.flatMap(({ task, needs }) => (needs.has(failed.volume) ? task : []));
    return { points: earlier, rejected: { tasks: lacking, error: failureText(failed) } };
  }
  // No task waits for this request any more, so its points are dropped.
  if (tasks.length === 0) return { points: earlier };
  const inPhase = (phase: PointPhase | undefined) => [...earlier, ...request.map((each) => ({ ...each, phase }))];
  // Step 4: `at` is the time of a point's snapshot.
  if (request.every(({ at }) => at)) return { points: inPhase(undefined), holds: { tasks, next: "released" } };
  if (!request.every(({ phase }) => phase === "prepared")) return undefined;
  // Step 2: all points are prepared, so the tasks are marked as prepared too.
  const unaware = tasks.filter(({ startHold }) => startHold === "preparing");
  if (unaware.length > 0) return { holds: { tasks: unaware, next: "prepared" } };
  // Step 3: a desired state beyond READY means that the orchestrator wants a new task to run.
  return tasks.some(({ desiredState }) => desiredState > TaskState.READY) ? { points: inPhase("due") } : undefined;
}

function failureText({ volume, error }: RestorePoint): string {
  return `no restore point could be taken of ${volume}: ${error}. To deploy without one, add --no-restore-point, or the service label ${restorePointLabel.name}=off`;
}
