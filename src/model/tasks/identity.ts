// Lets a Compose replica keep its container and its hostname from one task to the next, as under Docker Compose.
//
// For example, `mq` has one replica and a volume:
//
// 1. Its first task gets a hostname that is derived from the replica's name.
// 2. The task crashes. The spec is unchanged, so the next task inherits the container, and starts it again.
// 3. An update changes the image. The next task gets a new container, but keeps the hostname, because the replica has
//    data that may be named after it.

import { millis } from "../../base/index.ts";
import { type ReplicaIdentity, type Service, type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import type { KeptHostname } from "../../gen/skep/v1/projects.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { dockerSocketPaths } from "../access/socket-paths.ts";
import { deepEqual, replacesAllTasks } from "../equal.ts";
import { sidecarIn } from "../labels/groups.ts";
import { roleOf } from "../replacement.ts";
import { defaultsLabel } from "../services/compose-defaults.ts";
import { isJob } from "../services/policy.ts";
import { writtenDataOf } from "../volumes/uses.ts";
import { hasFailed, isLive, isWanted } from "./task.ts";

interface TaskWithSpec {
  readonly task: Task;
  readonly spec: ServiceSpec;
}

/** The engine's default hostname has this many characters of the container's ID. */
export const shortIdLength = 12;

/** Returns what a new task inherits from `last`, the result of `containerHolder`. */
export function inheritedIdentity(
  service: Service,
  next: TaskWithSpec,
  last: TaskWithSpec | undefined,
  keptHostname: string | undefined,
): ReplicaIdentity {
  const isSame = last !== undefined && sharesContainer(service, last.spec, next.spec);
  // In a start-first update both tasks run at once, so the new one cannot reuse the container.
  const overlaps = last !== undefined && isLive(last.task) && next.task.desiredState > TaskState.READY;
  const hostname = hostnameFor(next, last, isSame && !overlaps, keptHostname);
  if (isSame && !overlaps) return { hostname, containerId: containerIdOf(last.task), nodeId: last.task.nodeId };
  return { hostname, containerId: "", nodeId: "" };
}

/** Each attempt of a job starts afresh, and has its own logs. */
export function keepsContainers(spec: ServiceSpec): boolean {
  return spec.annotations?.labels[defaultsLabel] === "compose" && !isJob(spec);
}

/** Whether a task of the spec `to` may start a container that was created for `from`. */
export function sharesContainer(service: Service, from: ServiceSpec, to: ServiceSpec): boolean {
  if (!from.task || !to.task?.container) return false;
  const { forceUpdate, container } = to.task;
  // A template with the task's ID or name gives each task another container.
  if ([container.hostname, ...container.mounts.map(({ source }) => source)].some(namesTask)) return false;
  if (from.task.container?.hooks && !deepEqual(from.task.container.hooks, container.hooks)) return false;
  // Raising `forceUpdate` normally recreates the container. A restart raises it too, but keeps the container. The
  // service records the range of values that were only restarts.
  if (from.task.forceUpdate === forceUpdate) return !replacesAllTasks(from, to);
  if (![from.task.forceUpdate, forceUpdate].every((token) => isAmongRestarts(service, token))) return false;
  return !replacesAllTasks({ ...from, task: { ...from.task, forceUpdate } }, to);
}

function isAmongRestarts({ restartedFrom, restartedTo = 0 }: Service, token: number): boolean {
  return restartedFrom !== undefined && token >= restartedFrom && token <= restartedTo;
}

/** Returns the task that has the replica's current container. `tasks`: those of one slot, oldest first. */
export function containerHolder(tasks: readonly Task[]): Task | undefined {
  return tasks
    .filter((task) => containerIdOf(task) !== "" && roleOf(task) !== "canary" && mayHaveRun(task))
    .reduce<Task | undefined>((holder, task) => (holder && hasOutlived(holder, task) ? holder : task), undefined);
}

function mayHaveRun(task: Task): boolean {
  const { desiredState, neverStarted } = task;
  return !neverStarted && desiredState > TaskState.READY && desiredState < TaskState.REMOVE;
}

/**
 * Whether the older task, and not the younger one, has the replica's container. That happens when a start-first
 * replacement fails or is rolled back.
 */
function hasOutlived(older: Task, younger: Task): boolean {
  if (isWanted(younger) || containerIdOf(older) === containerIdOf(younger)) return false;
  const wasGivenUp = hasFailed(younger) || younger.revision !== older.revision;
  return isWanted(older) || (wasGivenUp && millis(older.meta?.updatedAt) > millis(younger.meta?.updatedAt));
}

/**
 * Programs such as RabbitMQ name their data after the hostname. So a replica with data never changes it, and derives the
 * first one from its name, which also holds when the data is restored into a new project.
 */
function hostnameFor(
  next: TaskWithSpec,
  last: TaskWithSpec | undefined,
  isRestart: boolean,
  keptHostname: string | undefined,
): string {
  const { spec } = next;
  if (!hasDefaultHostname(spec)) return "";
  const previous =
    last && hasDefaultHostname(last.spec)
      ? last.task.identity?.hostname || containerIdOf(last.task).slice(0, shortIdLength)
      : "";
  // Without data, the hostname lasts only as long as the container. "" leaves it to the engine.
  if (writtenDataOf(spec).length === 0) return isRestart ? previous : "";
  return previous || keptHostname || derivedHostnameOf(replicaNameOf(next));
}

/** The hostname that the next task of a replica with data gets. "": the replica has no such hostname. */
export function hostnameOfHolder(holder: TaskWithSpec): string {
  return hostnameFor(holder, holder, false, undefined);
}

/**
 * Returns the hostname that must be stored for the replica, because it cannot be derived from its name. That is so if
 * the replica started before format level 8, or before it had data.
 */
export function hostnameToKeep(holder: TaskWithSpec): KeptHostname | undefined {
  const replica = replicaNameOf(holder);
  const hostname = hostnameOfHolder(holder);
  return hostname === "" || hostname === derivedHostnameOf(replica) ? undefined : { replica, hostname };
}

export const replicaNameOf = ({ task, spec }: TaskWithSpec): string =>
  `${spec.annotations?.name}.${task.slot || task.nodeId}`;

/** A tool with Docker's socket finds its own container by the hostname, which must therefore be the ID. */
function hasDefaultHostname(spec: ServiceSpec): boolean {
  const container = spec.task?.container;
  if (container?.hostname !== "" || sidecarIn(container)?.options.includes("network")) return false;
  return !container.mounts.some(({ source }) => dockerSocketPaths.includes(source));
}

/** FNV-1a, in the form of a short container ID. Users' data depends on the result, so it must never change. */
export function derivedHostnameOf(replica: string): string {
  let hash = 0xcbf29ce484222325n;
  for (const byte of new TextEncoder().encode(replica))
    hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  return hash.toString(16).padStart(shortIdLength, "0").slice(-shortIdLength);
}

const namesTask = (template: string): boolean => /\.Task\.(ID|Name)/.test(template);
const containerIdOf = ({ status }: Task): string => status?.container?.containerId ?? "";
