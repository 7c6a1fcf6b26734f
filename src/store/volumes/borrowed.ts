// Lets a `pre_start` step or a `service run` reach the anonymous volumes of its service that no row describes yet: those
// that are still empty, and those whose files will only move into a retained volume when the next task starts.

import { type Service, type Task } from "../../gen/skep/v1/objects.ts";
import { Mount } from "../../gen/skep/v1/specs.ts";
import {
  allMountsOf,
  asNamedMount,
  createdAtMs,
  dataWriters,
  isOnNode,
  isUnnamedAt,
  keepsUnnamed,
  mountAt,
  retainsImageFiles,
  stackOf,
} from "../../model/index.ts";
import { specOf, taskSpecOf } from "../joins.ts";
import type { View } from "../view.ts";
import { unnamedVolumesOf } from "./keeping.ts";
import { keptVolumesOf, ownMountOf, serviceOfStep } from "./kept.ts";

/** Returns the mounts that override the job's own. They apply only on the node of the service's task. */
export function borrowedMountsOf(view: View, task: Task): readonly Mount[] {
  const ownerTask = ownerTaskOf(view, task.serviceId);
  const service = view.table("service").get(ownerTask?.serviceId ?? "");
  if (service === undefined || ownerTask?.nodeId !== task.nodeId) return [];
  const spec = taskSpecOf(view, task);
  const owner = specOf(view, service);
  const mounts = allMountsOf(spec);
  const isRunning = isOnNode(ownerTask);
  // A run gets the volume of a running service only with `skep.data.writers=many`. A `pre_start` step always does.
  const mayWrite = !spec.task?.isOneOff || dataWriters.of(spec) === "many" || !isRunning;
  return unnamedVolumesOf(ownerTask).flatMap(({ path, name }) => {
    const mount = mountAt(mounts, path);
    const pending = keptVolumesOf(view, owner).find(({ keptAt }) => keptAt.from.includes(name));
    // The files are still in the task's volume, and not yet in the retained one, so the job mounts the task's instead.
    if (pending) return isRunning && mount?.source === pending.id ? { ...mount, source: name } : [];
    // Otherwise the job shares only a volume that has Skep's name for the path, and no row because it is unwritten.
    const empty = asNamedMount(ownMountOf(view, owner, path));
    if (name !== empty.source || !mayWrite || !isUnnamedAt(mounts, path) || view.table("volume").get(name)) return [];
    // Files copied from the job's image would count as the service's first write.
    return Mount.fromPartial({ ...empty, volume: { ...empty.volume, noCopy: true } });
  });
}

/** For a step or a run: the latest task of its service that has reported anonymous volumes. */
export function ownerTaskOf(view: View, jobId: string): Task | undefined {
  const job = view.table("service").get(jobId);
  const ownerId = job && (job.oneOffOf || serviceOfStep(view, specOf(view, job))?.id);
  const owner = view.table("service").get(ownerId ?? "");
  if (owner === undefined || !keepsUnnamed(specOf(view, owner))) return undefined;
  return [...view.table("task").by("service", owner.id)]
    .filter((task) => unnamedVolumesOf(task).length > 0)
    .sort((a, b) => Number(isOnNode(b)) - Number(isOnNode(a)) || createdAtMs(b) - createdAtMs(a))[0];
}

/**
 * For a run: its service, if that has no task and retains what the run writes to a new anonymous volume. Under Compose's
 * defaults, such a volume belongs to the run alone, unless it shares the service's data.
 */
export function idleServiceOfRun(view: View, task: Task): Service | undefined {
  const spec = taskSpecOf(view, task);
  if (!spec.task?.isOneOff) return undefined;
  const service = view.table("service").get(view.table("service").get(task.serviceId)?.oneOffOf ?? "");
  if (service === undefined) return undefined;
  const owner = specOf(view, service);
  const isPrivate = retainsImageFiles(owner.annotations?.labels) && dataWriters.of(spec) !== "many";
  const isIdle = ![...view.table("task").by("service", service.id)].some(isOnNode);
  // The run's node names the volumes, and does not know the service's ID.
  return stackOf(owner) !== undefined && keepsUnnamed(owner) && isIdle && !isPrivate ? service : undefined;
}
