// Looks up a service's anonymous volumes, as its tasks have reported them. The row of a named volume also stores the
// paths of the anonymous volumes below it, because scaling to 0 deletes the tasks.

import { type Service, type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import type { Mount, ServiceSpec } from "../../gen/skep/v1/specs.ts";
import type { Volume } from "../../gen/skep/v1/volume.ts";
import {
  deepEqual,
  fixedSourceOf,
  hasOneTask,
  isDataMount,
  isWanted,
  keepsUnnamed,
  keptMountsOf,
  localDataOf,
  mountAt,
  type NestedVolume,
  namedMountAbove,
  stateOf,
  unnamedPathsOf,
} from "../../model/index.ts";
import { specOf, taskSpecOf } from "../joins.ts";
import { nameKey } from "../schema.ts";
import type { View } from "../view.ts";
import { unnamedVolumesOf } from "./keeping.ts";
import { withKeptVolumes } from "./kept.ts";

export interface ServiceAnonymousVolumes {
  readonly nested: readonly NestedVolume[];
  /** The paths of those that are below no named mount. */
  readonly others: readonly string[];
}

/** `spec`: the service's spec, or the spec that a change would give it. */
export function anonymousVolumesOf(
  view: View,
  service: Service,
  spec = specOf(view, service),
): ServiceAnonymousVolumes {
  const tasks = [...view.table("task").by("service", service.id)];
  const nested: NestedVolume[] = [];
  const others: string[] = [];
  // A single running task passes its files on to a volume that a user names at that path later.
  const isFollowed = hasOneTask(spec) && tasks.some((task) => isWanted(task) && unnamedVolumesOf(task).length > 0);
  const seen = imagePathsOf(view, service, spec, tasks);
  const kept = keptMountsOf(withKeptVolumes(view, spec));
  // A volume that Skep retains for the next task (`kept`) is not anonymous here. If the service retains volumes, a path
  // counts as anonymous only once a task has reported an anonymous volume there.
  const mayKeep = keepsUnnamed(spec);
  const isAnonymous = (path: string): boolean =>
    !mountAt(kept, path) && (!mayKeep || [...seen, ...tasks.flatMap(reportedPaths)].includes(path));
  for (const path of unnamedPathsOf(ownMounts(spec), seen).filter(isAnonymous)) {
    const mount = namedMountAbove(spec, path);
    if (mount === undefined) {
      others.push(path);
      continue;
    }
    const { source, target } = mount;
    // The named volume of each slot. A template that differs by node or by task cannot be expanded, and stays as it is.
    const ids = new Set(
      slotsOf(view, service, tasks).map((slot) => fixedSourceOf(spec, source, service.id, slot) || source),
    );
    nested.push({ service: service.name, path, source, target, ids: [...ids], isFollowed });
  }
  return { nested, others };
}

/** Finds the anonymous volumes below named volumes. It reads every service. */
export function nestedVolumes(view: View): readonly NestedVolume[] {
  return [...view.table("service").all()].flatMap((service) => nestedVolumesOf(view, service));
}

export function nestedVolumesOf(view: View, service: Service): readonly NestedVolume[] {
  const spec = specOf(view, service);
  return hasNamedMount(spec) ? anonymousVolumesOf(view, service, spec).nested : [];
}

/** The rows that a task's new status changes. */
export function rowsWithAnonymousPaths(view: View, task: Task): readonly Volume[] {
  if (stateOf(task) < TaskState.RUNNING || view.table("volume").size === 0) return [];
  const spec = taskSpecOf(view, task);
  const service = view.table("service").get(task.serviceId)?.name;
  if (service === undefined || !hasNamedMount(spec)) return [];
  const reported = reportedPaths(task);
  // A task that failed early reports no paths, although its image has some.
  if (reported.length === 0 && stateOf(task) !== TaskState.RUNNING) return [];
  return localDataOf(spec, task.serviceId, task.slot).flatMap(({ id }) => {
    const row = view.table("volume").get(id);
    if (row === undefined) return [];
    const own = reported.flatMap((path) => {
      const source = namedMountAbove(spec, path)?.source;
      if (source === undefined || fixedSourceOf(spec, source, task.serviceId, task.slot) !== id) return [];
      return { service, path, isFromImage: mountAt(ownMounts(spec), path) === undefined };
    });
    const isOwn = (each: { service: string }): boolean => each.service === service;
    if (deepEqual(own, row.anonymous.filter(isOwn))) return [];
    return { ...row, anonymous: withFewRemoved(view, [...row.anonymous.filter((each) => !isOwn(each)), ...own]) };
  });
}

/** @limit Volumes: anonymous volumes of removed services that are remembered below one volume; the oldest is dropped first */
export const removedAnonymousMax = 32;

/** An existing service keeps all its paths. One path of a removed service is enough to refuse an incomplete backup. */
function withFewRemoved(view: View, paths: Volume["anonymous"]): Volume["anonymous"] {
  const removed = paths.filter(({ service }) => [...view.table("service").by("name", nameKey(service))].length === 0);
  const dropped = new Set(removed.slice(0, -removedAnonymousMax));
  return paths.filter((each) => !dropped.has(each));
}

/**
 * The paths at which the image declares a VOLUME. Running tasks report them. Without one, they come from the ended
 * tasks of the same image, and from what the rows remember.
 */
function imagePathsOf(view: View, service: Service, spec: ServiceSpec, tasks: readonly Task[]): readonly string[] {
  const pathsOf = (task: Task): readonly string[] =>
    reportedPaths(task).filter((path) => !mountAt(ownMounts(taskSpecOf(view, task)), path));
  const running = tasks.filter((task) => stateOf(task) === TaskState.RUNNING);
  if (running.length > 0) return running.flatMap(pathsOf);
  const hasImage = (task: Task): boolean =>
    taskSpecOf(view, task).task?.container?.image === spec.task?.container?.image;
  const remembered = (hasNamedMount(spec) ? [...view.table("volume").by("service", service.name)] : [])
    .flatMap(({ anonymous }) => anonymous)
    .filter((each) => each.service === service.name && each.isFromImage);
  return [...tasks.filter(hasImage).flatMap(pathsOf), ...remembered.map(({ path }) => path)];
}

function reportedPaths({ status }: Task): readonly string[] {
  return status?.container?.anonymousVolumes?.paths ?? [];
}

function ownMounts({ task }: ServiceSpec): readonly Mount[] {
  return task?.container?.mounts ?? [];
}

function hasNamedMount(spec: ServiceSpec): boolean {
  return ownMounts(spec).some(isDataMount);
}

function slotsOf(view: View, { name }: Service, tasks: readonly Task[]): readonly number[] {
  const rows = [...view.table("volume").by("service", name)].filter(({ service }) => service === name);
  return [...new Set([1, ...[...tasks, ...rows].map(({ slot }) => Math.max(1, slot))])];
}
