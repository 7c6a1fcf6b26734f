// Decides which tasks of a service may be rebalanced, or why none may. Pure.

import { NodeState, type Service, type Task } from "../../gen/skep/v1/objects.ts";
import { type ServiceSpec, UpdateOrder } from "../../gen/skep/v1/specs.ts";
import {
  effectiveUpdateConfig,
  hasStaging,
  isDirty,
  isJob,
  isOnNode,
  isRunning,
  isWanted,
  rebalanceAfter,
  rebalanceMode,
  replicasOf,
  runsEachReplica,
  sidecarLabel,
  stackOf,
  writtenDataOf,
} from "../../model/index.ts";
import {
  boundVolumesOf,
  type GroupMember,
  groupMembersOf,
  isGrouped,
  specOf,
  taskSpecOf,
  type View,
} from "../../store/index.ts";
import { hasUpdate } from "../orchestrator/index.ts";

export interface Blocker {
  readonly reason: "mode" | "held" | "updating" | "not-running" | "data" | "only-task" | "group";
  /** A clause without a full stop. */
  readonly text: string;
  /** True: it ends by itself, or with a command that the user will give anyway. */
  readonly isTransient: boolean;
}

/** Why no task of the service may begin a step now; undefined: a task may. */
export function blockerOf(view: View, service: Service): Blocker | undefined {
  const spec = specOf(view, service);
  const replicas = replicasOf(spec);
  if (replicas === undefined) return lasting("mode", "only the tasks of a replicated service can be rebalanced");
  const tasks = wantedTasks(view, service);
  if (tasks.length > 0 && tasks.every((task) => keepsData(view, task)))
    return lasting("data", "its tasks are pinned to the nodes that have their data");
  const ofGroup = groupBlocker(view, service, spec);
  if (ofGroup) return ofGroup;
  if (replicas === 1 && !startsFirst(spec))
    return lasting("only-task", "its only task would stop first, so it needs --update-order start-first");
  return rolloutBlocker(view, service, tasks) ?? (runsEachReplica(tasks, replicas) ? undefined : notRunning);
}

/**
 * A group (services that share a node) moves behind its first member by name, and a sidecar behind its owner. It moves
 * only if each member could move by itself.
 */
function groupBlocker(view: View, service: Service, spec: ServiceSpec): Blocker | undefined {
  const members = isGrouped(view, spec) ? groupMembersOf(view, service.id) : [];
  const leads = (each: GroupMember): boolean =>
    each.service.name < service.name && !sidecarLabel.of(each.spec) && hasLastingTasks(view, each);
  const leader = sidecarLabel.of(spec)?.owner ?? members.find(leads)?.service.name;
  if (leader !== undefined) return lasting("group", `its tasks move with those of ${leader}`);
  const others = otherMembersOf(view, service);
  const peers = others.filter((each) => !sidecarLabel.of(each.spec));
  const pinned = members.find(
    (each) => each.service.id !== service.id && wantedTasks(view, each.service).some((task) => keepsData(view, task)),
  );
  if (pinned) return lasting("data", `it runs with ${pinned.service.name}, whose tasks are pinned to their data`);
  const stopping = peers.find((each) => !startsFirst(each.spec));
  if (stopping) return lasting("only-task", `it runs with ${stopping.service.name}, whose only task would stop first`);
  const nodes = new Set(wantedTasks(view, service).map(({ nodeId }) => nodeId));
  const isSettled = ({ service: other }: GroupMember): boolean =>
    !hasUpdate(other) && wantedTasks(view, other).every((task) => isRunning(task) && nodes.has(task.nodeId));
  return others.every(isSettled) ? undefined : { ...notRunning, text: "not all tasks of its group are running" };
}

/** The other services of the group that have lasting tasks. */
export function otherMembersOf(view: View, service: Service): readonly GroupMember[] {
  if (!isGrouped(view, specOf(view, service))) return [];
  return groupMembersOf(view, service.id).filter(
    (each) => each.service.id !== service.id && hasLastingTasks(view, each),
  );
}

function hasLastingTasks(view: View, { service, spec }: GroupMember): boolean {
  return !isJob(spec) && wantedTasks(view, service).length > 0;
}

/** A blocker that also ends a step under way. */
export function rolloutBlocker(view: View, service: Service, tasks: readonly Task[]): Blocker | undefined {
  // Docker's tasks may come back to the nodes that the slots have now.
  if (hasStaging(service))
    return { reason: "held", text: "its migration from Docker Swarm is not finished", isTransient: true };
  const isUpdating = hasUpdate(service) || tasks.some((task) => awaitsUpdate(view, service, task));
  return isUpdating ? { reason: "updating", text: "its update is still in progress", isTransient: true } : undefined;
}

/** The tasks that may move. A slot with a stopping task stays, because a step would run a third container there. */
export function replaceableTasks(view: View, service: Service): readonly Task[] {
  const stopping = [...view.table("task").by("service", service.id)].filter(
    (task) =>
      !isWanted(task) && isOnNode(task) && view.table("node").get(task.nodeId)?.status?.state === NodeState.READY,
  );
  const busy = new Set([service.rebalance?.move?.slot, ...stopping.map(({ slot }) => slot)]);
  return wantedTasks(view, service).filter((task) => !busy.has(task.slot) && !keepsData(view, task));
}

export function wantedTasks(view: View, { id }: Service): readonly Task[] {
  return [...view.table("task").by("service", id)].filter(isWanted);
}

export function startsFirst(spec: ServiceSpec): boolean {
  return effectiveUpdateConfig(spec, false).order === UpdateOrder.START_FIRST;
}

/** Whether a task moves to the zone of its stack's data without a request. Only an explicit `manual` prevents that. */
export function followsData(view: View, spec: ServiceSpec): boolean {
  return stackOf(spec) !== undefined && (rebalanceMode.of(spec) ?? view.cluster?.spec?.rebalance) !== "manual";
}

/** How long a node must have been steady before it gets tasks of the service without a request. */
export function steadyMsOf(spec: ServiceSpec): number {
  return rebalanceAfter.of(spec) ?? 60_000;
}

const notRunning: Blocker = { reason: "not-running", text: "not all of its tasks are running", isTransient: true };

function lasting(reason: Blocker["reason"], text: string): Blocker {
  return { reason, text, isTransient: false };
}

/**
 * Whether a move would leave the task's data behind. Local data counts even if Skep has not tied it to a node, as with
 * a volume that several replicas name, or a directory that existed before.
 */
function keepsData(view: View, task: Task): boolean {
  const written = writtenDataOf(taskSpecOf(view, task), task.serviceId);
  return written.some(({ place }) => place === "local") || boundVolumesOf(view, task).length > 0;
}

/** Whether an update will replace the task. The updater may not have seen the new spec yet. */
function awaitsUpdate(view: View, service: Service, task: Task): boolean {
  if (task.revision === service.revision) return false;
  return isDirty({
    task,
    taskSpec: taskSpecOf(view, task),
    revision: service.revision,
    current: specOf(view, service),
    node: view.table("node").get(task.nodeId),
    network: (id) => view.table("network").get(id),
  });
}
