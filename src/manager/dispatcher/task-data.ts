// Adds to a task's assignment what its node needs to protect its volumes (R-1021), such as the volumes that must
// already exist and the tasks that must stop first. Pure.

import type { TaskData } from "../../gen/skep/v1/dispatcher.ts";
import { type Task, TaskState, UpdateState } from "../../gen/skep/v1/objects.ts";
import { type ServiceSpec, UpdateOrder } from "../../gen/skep/v1/specs.ts";
import {
  allMountsOf,
  dataWriters,
  effectiveUpdateConfig,
  isOnNode,
  isWanted,
  type LocalData,
  localDataOf,
  mayStartEmpty,
  preStartOwnerOf,
  retainsImageFiles,
  shownSlot,
  singleWriterDataOf,
  updatesReaders,
} from "../../model/index.ts";
import {
  boundVolumesOf,
  conflictingDirectoriesOf,
  isSingleWriterSlot,
  type KeptVolume,
  keptVolumesOf,
  poolsOfTask,
  specOf,
  taskSpecOf,
  type View,
} from "../../store/index.ts";

/** Undefined: the task has no mounts, or will not start. */
export function taskData(view: View, task: Task, spec: ServiceSpec): TaskData | undefined {
  if (allMountsOf(spec).length === 0 || !isWanted(task)) return undefined;
  // The volumes and directories that only this slot of the service writes, so that no other node has their data.
  const onlyCopies = dataOf(view, task).flatMap(({ id, isOwn, isOnlyCopy }) => (isOwn && isOnlyCopy ? [id] : []));
  return {
    startsFirst: startsFirst(view, task),
    onlyCopies,
    ...(spec.task?.isOneOff && dataWriters.of(spec) !== "many" && { writesAlone: true }),
    rivalFolders: conflictingDirectoriesOf(view, spec),
    // The retained volumes (anonymous ones that Skep reuses) that the node must examine before the start: those that
    // take over other data, that cover files of the image, or that were released by the removal of their service.
    takeovers: Object.fromEntries(
      [
        ...keptVolumesOf(view, ownerSpecOf(view, task, spec)).filter(
          ({ keptAt }) => keptAt.from.length > 0 || keptAt.hasImageFiles,
        ),
        ...releasedTo(view, task, spec),
      ].map(({ id, keptAt }) => [id, keptAt]),
    ),
    required: requiredData(view, task),
    pools: poolsOfTask(view, task, spec),
    stoppingTasks: onlyCopies.length === 0 ? [] : stoppingTasks(view, task, onlyCopies),
  };
}

/** A run uses the retained volumes of its service. */
function ownerSpecOf(view: View, task: Task, spec: ServiceSpec): ServiceSpec {
  const owner = view.table("service").get(view.table("service").get(task.serviceId)?.oneOffOf ?? "");
  return owner ? specOf(view, owner) : spec;
}

/**
 * The retained volumes that were released when their service was removed, and which start again with the image's files
 * if it has any. The first task with the service's image settles that: its own, a run, or a step that shares the image.
 */
function releasedTo(view: View, task: Task, spec: ServiceSpec): readonly KeptVolume[] {
  if (preStartOwnerOf(spec) !== undefined && !retainsImageFiles(spec.annotations?.labels)) return [];
  const ownerSpec = ownerSpecOf(view, task, spec);
  // A volume that the user now mounts by its name keeps its files. The task's report only ends the release.
  const isNamed = (id: string) => ownerSpec.task?.container?.mounts.some(({ source }) => source === id);
  return keptVolumesOf(view, ownerSpec)
    .filter(({ keptAt }) => keptAt.releasedAt)
    .map((row) => (isNamed(row.id) ? { ...row, keptAt: { ...row.keptAt, releasedAt: undefined } } : row));
}

/**
 * The volumes and directories that must already exist, because the engine would create them empty. A volume's value is
 * its mark, which tells it from a later volume with the same name.
 */
function requiredData(view: View, task: Task): TaskData["required"] {
  const homed = boundVolumesOf(view, task).filter((row) => row.home === task.nodeId && !mayStartEmpty(row));
  return Object.fromEntries([
    ...task.filledFolders.map((path) => [path, ""]),
    ...homed.map(({ id, copy }) => [id, copy?.mark ?? ""]),
  ]);
}

/**
 * Whether the task starts before the old task of its slot stops, by the order that the orchestrator follows now. A
 * canary and the old task run side by side, but two writers of single-writer data never do.
 */
function startsFirst(view: View, { serviceId, slot }: Task): boolean {
  const service = view.table("service").get(serviceId);
  if (service === undefined) return false;
  // True if the old tasks have never written to their directories, so that they do not count as writers.
  const onlyReads = updatesReaders(service);
  if (
    (singleWriterDataOf(specOf(view, service)) !== undefined && !onlyReads) ||
    isSingleWriterSlot(view, service, slot)
  )
    return false;
  if (service.updateStatus?.canary) return true;
  const isRollingBack = service.updateStatus?.state === UpdateState.ROLLBACK_STARTED;
  return effectiveUpdateConfig(specOf(view, service), isRollingBack, onlyReads).order === UpdateOrder.START_FIRST;
}

/** The tasks that must stop before this task starts. */
function stoppingTasks(view: View, task: Task, onlyCopies: readonly string[]): readonly string[] {
  // The request to stop them may reach the agent after this task, because it waits for the balancers.
  const isLeaving = (other: Task): boolean =>
    other.serviceId === task.serviceId ? !isWanted(other) : other.desiredState === TaskState.REMOVE;
  return [...view.table("task").by("node", task.nodeId)]
    .filter((other) => isOnNode(other) && isLeaving(other))
    .filter((other) => dataOf(view, other).some(({ id }) => onlyCopies.includes(id)))
    .map(({ id }) => id);
}

function dataOf(view: View, task: Task): readonly LocalData[] {
  return localDataOf(taskSpecOf(view, task), task.serviceId, shownSlot(task));
}
