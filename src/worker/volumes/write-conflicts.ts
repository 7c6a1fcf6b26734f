// Decides whether a task must wait, because another container of the engine still writes its data (R-1021). Services
// and slots that run side by side may share data. A task never runs beside the container that it succeeds. Pure.

import type { ContainerSummary } from "../../engine/index.ts";
import type { TaskAssignment } from "../../gen/skep/v1/dispatcher.ts";
import { expandSource, isDataMount, isDataSource, withPlainSlashes } from "../../model/index.ts";
import type { NodeFacts } from "../container/facts.ts";
import { taskFromLabels, taskIdOf, taskName } from "../container/names.ts";
import { templateFacts } from "../container/templates.ts";

/** The container of a task, on this engine. */
export interface Writer {
  readonly taskId: string;
  /** The container's name. */
  readonly name: string;
  readonly serviceId: string;
  readonly serviceName: string;
  /** 0 in a global service. */
  readonly slot: number;
  /** The names of the volumes and the paths of the directories that it can write. */
  readonly data: readonly string[];
  /** The ids of the tasks that the leader has told to stop in its favour. */
  readonly succeeds: readonly string[];
  /** It is a `service run` that shares its data with no other writer. */
  readonly writesAlone?: boolean | undefined;
}

/**
 * `stopping`: its service goes on. `removed`: its service or its slot is gone. `foreign`: it belongs to another node or
 * swarm, so this node does not stop it.
 */
export type WriterState = "wanted" | "stopping" | "removed" | "foreign";

/**
 * The volume or directory for which `task` must wait until `other` has ended. Undefined: it need not wait. `own`
 * describes the task itself.
 */
export function conflictingData(
  task: TaskAssignment,
  own: Writer,
  other: Writer,
  writerState: WriterState,
): string | undefined {
  const shared = own.data.filter((mine) => other.data.some((theirs) => overlap(mine, theirs)));
  if (shared.length === 0) return undefined;
  if (own.writesAlone || other.writesAlone) return shared.find((id) => other.data.includes(id));
  const isPredecessor = own.succeeds.includes(other.taskId);
  const isSameService = other.serviceId === own.serviceId;
  const isSameName = other.serviceName === own.serviceName;
  // With `order: start-first`, the service's old and new tasks overlap on purpose.
  if (isSameService && task.data?.startsFirst) return undefined;
  // The task waits for a container that has already replaced it, and for another container of the same replica.
  if (other.succeeds.includes(own.taskId)) return shared[0];
  if (isSameName && other.slot === own.slot) return shared[0];
  // Any other container blocks the task only if it is on its way out, or foreign, and only on data that is the task's
  // only copy. The same name with another ID is a service that was removed and created again.
  const isLeaving =
    isPredecessor ||
    (isSameName ? writerState !== "wanted" || !isSameService : writerState === "removed" || writerState === "foreign");
  return isLeaving
    ? shared.find((id) => task.data?.onlyCopies.some((only) => overlap(id, withPlainSlashes(only))))
    : undefined;
}

/** Whether the task has a mount through which it could keep data. */
export function writesData(task: TaskAssignment): boolean {
  return writableSources(task).length > 0;
}

export function writerOfTask(task: TaskAssignment, node: NodeFacts): Writer {
  const facts = templateFacts(task, node);
  const sources = writableSources(task).flatMap((source) => expandSource(source, facts) ?? []);
  const succeeds = task.data?.stoppingTasks ?? [];
  const { id: taskId, serviceId, serviceName, slot } = task;
  return {
    taskId,
    name: taskName(task, node.nodeId),
    serviceId,
    serviceName,
    slot,
    data: dataSources(sources),
    succeeds,
    writesAlone: task.data?.writesAlone,
  };
}

export function writerOfContainer({ name, labels, writable }: ContainerSummary): Writer {
  return {
    ...taskFromLabels(labels),
    taskId: taskIdOf({ name, labels }),
    name,
    data: dataSources(writable),
    succeeds: [],
  };
}

function writableSources(task: TaskAssignment): readonly string[] {
  return (task.spec?.container?.mounts ?? []).filter(isDataMount).map(({ source }) => source);
}

function dataSources(sources: readonly string[]): readonly string[] {
  return sources.map(withPlainSlashes).filter(isDataSource);
}

/** A directory overlaps the directories inside it. */
function overlap(a: string, b: string): boolean {
  return a === b || a.startsWith(`${b}/`) || b.startsWith(`${a}/`);
}
