// Decides which volume keeps the files that a task has written without naming a volume.
//
// Files pass to another volume in three steps:
// 1. The next volume's row gets the path, and lists the volumes that have the files in `from`.
// 2. The next task moves the files on its node before it starts, and reports that.
// 3. The row's list is cleared, and the rows of the emptied volumes go.

import type { WallTime } from "../../base/index.ts";
import { type Task, TaskState, type UnnamedVolume } from "../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import type { Volume } from "../../gen/skep/v1/volume.ts";
import {
  acceptsEmptyVolumes,
  copiesOf,
  copyTransitions,
  firstRowOf,
  hasOneSlot,
  hasOneTask,
  isJob,
  isOnNode,
  isPlainMount,
  isUnnamedAt,
  isWanted,
  keepsUnnamed,
  mountAt,
  optionalCopy,
  preStartOwnerOf,
  retainsImageFiles,
  stackOf,
  staleNodesOf,
  stateOf,
} from "../../model/index.ts";
import type { Transaction } from "../draft.ts";
import { mayWrite, nodeLevel } from "../format.ts";
import { stepKey } from "../index-keys.ts";
import { nodeNameById, servicesBy, specOf, taskSpecOf } from "../joins.ts";
import { nameKey } from "../schema.ts";
import type { View } from "../view.ts";
import { type KeptVolume, keptVolumesOf, mayRetain, mayRetainInSlot, ownerNameOf, ownMountOf } from "./kept.ts";

export function unnamedVolumesOf(task: Task | undefined): readonly UnnamedVolume[] {
  return task?.status?.container?.unnamed?.volumes ?? [];
}

/** The tasks whose containers have the service's latest files. */
export function startedTasksOf(view: View, serviceId: string): readonly Task[] {
  const hasStarted = (task: Task): boolean => isOnNode(task) && stateOf(task) >= TaskState.STARTING && !task.outage;
  return [...view.table("task").by("service", serviceId)].filter(hasStarted);
}

/**
 * The rows to write when a service gets this spec, or when `task` reports. A row's `keptAt` says that the service
 * *retains* the volume at a path of its container, so that the next task mounts it there.
 */
function rowsForKeeping(view: View, spec: ServiceSpec, task: Task | undefined): readonly Volume[] {
  // If the spec allows several tasks at once, only one slot can retain volumes.
  const isOfSlot = !mayRetain(view, spec);
  if (isOfSlot && !(mayRetainInSlot(spec) && mayWrite(view, "volume.keptAt.followsSlot"))) return [];
  const service = ownerNameOf(spec);
  const mounts = spec.task?.container?.mounts ?? [];
  const rows = keptVolumesOf(view, spec);
  const reported = unnamedVolumesOf(task);
  const paths = new Set([...rows.map(({ keptAt }) => keptAt.path), ...reported.map(({ path }) => path)]);
  // A volume that is mounted twice can take over the files of only one path.
  const taken = new Set<string>();
  return [...paths].flatMap((path): readonly Volume[] => {
    // `ownName` is the name that Skep gives a volume at this path. `row` is the volume retained there so far, `volume`
    // is what the task has there, and `mount` is what the spec has there.
    const ownName = ownMountOf(view, spec, path).source;
    const row = rows.find(({ keptAt }) => keptAt.path === path);
    const volume = reported.find((each) => each.path === path);
    const mount = mountAt(mounts, path);
    // The volume exists only for a mount without a source, and not for a VOLUME of the image.
    const isFromMount = !volume?.isDeclared && (row?.keptAt.isFromMount ?? mount !== undefined);
    const hasImageFiles = volume?.hasImageFiles === true && !retainsImageFiles(spec.annotations?.labels);
    // Makes volume `id` retain the path. Empty if it is moving, retains another path, or is a user's on another node.
    const keptBy = (id: string, home: string, from: readonly string[]): readonly KeptVolume[] => {
      if (taken.has(id)) return [];
      taken.add(id);
      const copy = from.length > 0 ? optionalCopy : undefined;
      const next =
        view.table("volume").get(id) ??
        firstRowOf(view.table("node"), home, { id, service, slot: task?.slot || 1, copy });
      const facts = {
        ...(id === ownName && hasImageFiles && { hasImageFiles }),
        ...(isOfSlot && { followsSlot: true }),
      };
      return (next.home === home || id === ownName) && !next.keptAt && !next.move
        ? [{ ...next, keptAt: { service, stack: stackOf(spec) ?? "", path, from, isFromMount, ...facts } }]
        : [];
    };
    // The spec names no volume here, so a written one is retained under Skep's name.
    if (isUnnamedAt(mounts, path)) {
      if (!task || !volume) return [];
      if (hasImageFiles && row?.id === ownName && !row.keptAt.hasImageFiles && row.keptAt.from.includes(volume.name))
        return [{ ...row, keptAt: { ...row.keptAt, hasImageFiles } }];
      // The path is retained already, and its row is up to date.
      if (row?.keptAt.isFromMount === isFromMount) return [];
      // The path has changed between a mount without a source and a VOLUME of the image. A volume of Skep's name only
      // records that. Any other volume stops retaining the path.
      if (row?.id === ownName) return [{ ...row, keptAt: { ...row.keptAt, isFromMount } }];
      const isKept = volume.isWritten && canPassOn(view, spec, task, hasImageFiles);
      const next = isKept ? keptBy(ownName, task.nodeId, volume.name === ownName ? [] : [volume.name]) : [];
      return row ? [{ ...row, keptAt: undefined }, ...next] : next;
    }
    // The spec names a volume here. If that is a plain local one, it takes the files over.
    if (isOfSlot || !mount || !isPlainMount(mount) || mount.source === ownName) return [];
    if (row) {
      const [next] =
        row.id === ownName && !row.move ? keptBy(mount.source, row.home, [...row.keptAt.from, row.id]) : [];
      return next ? [next, { ...row, keptAt: undefined }] : [];
    }
    // A volume that Skep has named began without files, so it may follow before its first write is known.
    const follows = task && volume && volume.name !== mount.source && (volume.isWritten || volume.name === ownName);
    return follows ? keptBy(mount.source, task.nodeId, [volume.name]) : [];
  });
}

/** Whether the task's successor would get a volume that Skep names now. */
function canPassOn(view: View, spec: ServiceSpec, task: Task, hasImageFiles: boolean): boolean {
  const node = view.table("node").get(task.nodeId);
  // @compat 0.10: outside a stack, its agent does not report whether the image has files at the path.
  if (stackOf(spec) === undefined && (!node || nodeLevel(node) < 11)) return false;
  // The image has no files at the path, so a retained volume hides nothing.
  if (!hasImageFiles && (keepsUnnamed(spec) || (preStartOwnerOf(spec) !== undefined && stackOf(spec) !== undefined)))
    return true;
  // Nothing is passed on if the service's labels accept an empty volume, or the stored format is too old.
  if (acceptsEmptyVolumes(spec.annotations?.labels) || !mayWrite(view, "volume.keptAt.hasImageFiles")) return false;
  // The node has not named this volume, so a successor that it already has would go on with another one.
  const isSuccessor = (other: Task) => other.id !== task.id && isWanted(other) && other.nodeId !== "";
  return !isJob(taskSpecOf(view, task)) && ![...view.table("task").by("service", task.serviceId)].some(isSuccessor);
}

/**
 * The rows to write for a change of the service. Files are retained only from a single task: of several, none has the
 * service's files.
 */
export function rowsForChange(view: View, serviceId: string, spec: ServiceSpec): readonly Volume[] {
  const service = view.table("service").get(serviceId);
  const isSingle =
    hasOneTask(spec) || (service !== undefined && mayRetainInSlot(spec) && hasOneSlot(specOf(view, service)));
  const tasks = isSingle ? startedTasksOf(view, serviceId).filter(isWanted) : [];
  const own = isSingle ? rowsForKeeping(view, spec, tasks.length === 1 ? tasks[0] : undefined) : [];
  const bound = isSingle && !hasOneTask(spec) ? boundToSlot(view, serviceId, spec, own) : own;
  return [...bound, ...rowsFromSteps(view, spec, own)];
}

/** Leaves the volumes of a single replica to its slot, when the service gets a spec that allows more tasks. */
function boundToSlot(view: View, serviceId: string, spec: ServiceSpec, planned: readonly Volume[]): readonly Volume[] {
  if (!mayWrite(view, "volume.keptAt.followsSlot")) return planned;
  const slot = [...view.table("task").by("service", serviceId)].find(isWanted)?.slot ?? 1;
  const stored = keptVolumesOf(view, spec).filter(({ id }) => !planned.some((each) => each.id === id));
  return [...planned, ...stored].map((row) =>
    row.keptAt ? { ...row, slot, keptAt: { ...row.keptAt, followsSlot: true } } : row,
  );
}

/**
 * Retains what a `pre_start` step wrote before its service had the volume, as in a first deploy. The next step or the
 * service takes those files over. A VOLUME of another image is the step's own business.
 */
function rowsFromSteps(view: View, spec: ServiceSpec, planned: readonly Volume[]): readonly Volume[] {
  if (stackOf(spec) === undefined || !mayRetain(view, spec)) return [];
  const { image, mounts = [] } = spec.task?.container ?? {};
  const taken = new Set([...keptVolumesOf(view, spec), ...planned].map(({ keptAt }) => keptAt?.path));
  const rows: Volume[] = [];
  for (const task of completedStepsOf(view, spec)) {
    const hasSameImage = taskSpecOf(view, task).task?.container?.image === image;
    for (const row of rowsForKeeping(view, spec, task)) {
      const path = row.keptAt?.path;
      if (path === undefined || taken.has(path) || !isUnnamedAt(mounts, path)) continue;
      if (!hasSameImage && !mountAt(mounts, path)) continue;
      taken.add(path);
      rows.push(row);
    }
  }
  return rows;
}

/** The steps that were deployed after the last change of their service, and have completed. */
function completedStepsOf(view: View, spec: ServiceSpec): readonly Task[] {
  const name = ownerNameOf(spec);
  const [owner] = view.table("service").by("name", nameKey(name));
  return servicesBy(view, "data", stepKey(name)).flatMap((job) => {
    if (!job.jobStatus || job.specVersion <= (owner?.specVersion ?? 0) || job.name === spec.annotations?.name)
      return [];
    const step = specOf(view, job);
    if (preStartOwnerOf(step) !== name || stackOf(step) !== stackOf(spec)) return [];
    const tasks = [...view.table("task").by("service", job.id)];
    return tasks.filter((task) => task.revision === job.revision && stateOf(task) === TaskState.COMPLETE);
  });
}

/** Updates the volumes' rows after a task has reported its anonymous volumes. */
export function recordUnnamedVolumes(tx: Transaction, task: Task, at: WallTime): void {
  const service = tx.table("service").get(task.serviceId);
  if (service === undefined || unnamedVolumesOf(task).length === 0) return;
  for (const { name, left } of unnamedVolumesOf(task)) if (left) endTakeover(tx, task, name, left.names, at);
  if (service.oneOffOf) return retainWritesOfRun(tx, task, service.oneOffOf);
  const wanted = [...tx.table("task").by("service", service.id)].filter(isWanted);
  const spec = specOf(tx, service);
  // Files are retained only while the service is a single replica. Of several tasks, none has the service's files.
  if (isJob(spec) || !hasOneSlot(spec) || service.updateStatus?.canary || wanted.some(({ slot }) => slot !== task.slot))
    return;
  // The node on which the service goes on: this task's, or its successor's if it was told to stop.
  const { nodeId } = (wanted.includes(task) ? task : wanted.find((each) => each.nodeId !== "")) ?? task;
  for (const row of rowsForKeeping(tx, spec, task))
    tx.put("volume", row.keptAt && row.home !== nodeId ? leftBehind(tx, row, nodeId, at) : row);
}

/** Retains a volume of a service if a one-off run of that service is the first to write to it. */
function retainWritesOfRun(tx: Transaction, task: Task, ownerId: string): void {
  const owner = tx.table("service").get(ownerId);
  for (const row of owner && hasOneTask(specOf(tx, owner)) ? rowsForKeeping(tx, specOf(tx, owner), task) : []) {
    const isWritten = unnamedVolumesOf(task).some(({ name, isWritten }) => isWritten && name === row.id);
    if (isWritten && row.keptAt && !tx.table("volume").get(row.id)) tx.put("volume", row);
  }
}

/**
 * Ends the move of files into volume `name`. `left`: the volumes whose files could not be moved, which is a warning.
 */
function endTakeover(tx: Transaction, task: Task, name: string, left: readonly string[], at: WallTime): void {
  const row = tx.table("volume").get(name);
  if (!row?.keptAt || !(row.keptAt.from.length > 0 || row.keptAt.releasedAt)) return;
  for (const id of row.keptAt.from) {
    const emptied = tx.table("volume").get(id);
    const isOnlyCopy = emptied?.home === task.nodeId && staleNodesOf(emptied).length === 0;
    if (isOnlyCopy && !copiesOf(emptied).some(({ causes }) => causes.length > 0) && !left.includes(id))
      tx.delete("volume", id);
  }
  const { service, path } = row.keptAt;
  const message = left.includes(name)
    ? `${service} started with its previous files at ${path} instead of the image's, because volume ${name} was in use, was written by a pre_start step with another image, or could not be emptied. Remove the cause, then repeat your 'down' and 'up'`
    : `${service} started without its previous files at ${path}, because volume ${name} already has files with the same names. They remain on ${nodeNameById(tx, task.nodeId)}, in a volume or a set-aside copy that 'skep volume ls' lists`;
  const warning = left.length > 0 ? { message, at } : row.warning;
  tx.put("volume", {
    ...row,
    keptAt: { ...row.keptAt, from: [], releasedAt: undefined, isRenewed: undefined },
    warning,
  });
}

/** The task had its node before the swarm knew of the files: they were written at the last moment, or restored. */
function leftBehind(view: View, row: Volume, nodeId: string, at: WallTime): Volume {
  const from = nodeNameById(view, row.home);
  const to = nodeNameById(view, nodeId);
  const message = `${row.keptAt?.service} was placed on ${to} without its data: volume ${row.id} is on ${from}`;
  const warned = row.home === "" ? row : { ...row, warning: { message, at } };
  return {
    ...copyTransitions.homeChanged(warned, view.table("node"), { by: "failover", to: nodeId }),
    copy: optionalCopy,
  };
}
