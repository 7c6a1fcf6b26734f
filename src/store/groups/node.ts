// Finds the node on which a group of services belongs, so that a new task of any member joins it there.
//
// For example, `app` and `worker` form a group:
//
// 1. If either has a volume, the result is the node with that volume.
// 2. Otherwise it is the node of their live tasks. If those are on h1 and h2, as in the middle of a move, the task with
//    the higher `groupEpoch` was placed last, and decides.
// 3. With no live task, the result is undefined, and any node will do.

import { NodeState, type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import { NodeAvailability } from "../../gen/skep/v1/specs.ts";
import type { Volume } from "../../gen/skep/v1/volume.ts";
import {
  createdAtMs,
  dataPolicyOf,
  groupKeyOf,
  hasChosenPrefer,
  hasLocalMounts,
  isLive,
  isOnNode,
  singleWriterUsesOf,
  volumesFrom,
} from "../../model/index.ts";
import { taskSpecOf } from "../joins.ts";
import type { View } from "../view.ts";
import { dataUserForSpec, homedVolumesOf } from "../volumes/homes.ts";
import { type GroupMember, groupMembersOf, memberTasksOf, perGroup, podMembersOf } from "./members.ts";

export interface GroupNode {
  readonly nodeId: string;
  /** The volume or directory that keeps the group there. Absent: the scheduler may choose another node. */
  readonly data?: string;
}

/**
 * Undefined: any node will do. A *pod*, which is one owner with its sidecars, stays with its own data, even if the rest
 * of its group is elsewhere.
 */
export function groupNodeOf(view: View, members: readonly GroupMember[], slot: number): GroupNode | undefined {
  // Slot 0 is a task of a global service, which is given its node.
  if (slot === 0) return undefined;
  const pod = members.filter(({ isInPod }) => isInPod);
  const own = dataNodeOf(view, pod, slot);
  // Without the label `skep.group`, the pod is the whole group.
  if (own || !members.some(({ spec }) => groupKeyOf(spec))) return own;
  const others = members.filter(({ isInPod }) => !isInPod);
  const withData = dataNodeOf(view, others, slot) ?? finishedSourceOf(view, members, slot);
  if (withData) return withData;
  const [latest] = stayingTasks(view, members, slot).sort(
    (a, b) => (b.groupEpoch ?? 0) - (a.groupEpoch ?? 0) || (a.nodeId < b.nodeId ? -1 : 1),
  );
  return latest && { nodeId: latest.nodeId };
}

/** The same for the whole group of a service. Its members share the search. */
export function nodeOfGroup(view: View, serviceId: string, slot: number): GroupNode | undefined {
  const pod = podMembersOf(view, serviceId);
  const own = slot === 0 ? undefined : dataNodeOf(view, pod, slot);
  if (own || !pod.some(({ spec }) => groupKeyOf(spec))) return own;
  // Of its own pod, only this slot's tasks count, but the shared search counts all. So it is not used while the pod has
  // tasks in other slots, as after a scale-down.
  const tasks = pod.flatMap(({ service }) => [...view.table("task").by("service", service.id)]);
  return tasks.every((task) => task.slot === slot)
    ? sharedNodeOf(view, serviceId, slot)
    : groupNodeOf(view, groupMembersOf(view, serviceId), slot);
}

const sharedNodeOf = perGroup((view, members, slot) =>
  groupNodeOf(
    view,
    members.map((member) => ({ ...member, isInPod: false })),
    slot,
  ),
);

/** The epoch for a task that is placed on this node now. It outranks the group's tasks on all other nodes. */
export function nextGroupEpoch(view: View, members: readonly GroupMember[], slot: number, nodeId: string): number {
  return members
    .flatMap((member) => memberTasksOf(view, member, slot).filter(isOnNode))
    .reduce((most, task) => Math.max(most, (task.groupEpoch ?? 0) + Number(task.nodeId !== nodeId)), 0);
}

/** The volumes that tie the member to their *home*, the node that stores them. `slot`: that of the asking service. */
export function memberVolumesOf(view: View, { service, spec }: GroupMember, slot: number): readonly Volume[] {
  return hasLocalMounts(spec) ? homedVolumesOf(view, dataUserForSpec(view, { serviceId: service.id, slot }, spec)) : [];
}

/** A directory with content that only this task writes. Such a directory may have no home. */
export function heldDirectoryOf(view: View, task: Task): string | undefined {
  const spec = taskSpecOf(view, task);
  const written = singleWriterUsesOf(spec).map(({ id }) => id);
  return task.filledFolders.find((path) => written.includes(path));
}

function dataNodeOf(view: View, members: readonly GroupMember[], slot: number): GroupNode | undefined {
  for (const member of members) {
    const volume = memberVolumesOf(view, member, slot).find((each) => waitsFor(view, member, each));
    if (volume) return { nodeId: volume.home, data: volume.id };
  }
  for (const task of stayingTasks(view, members, slot)) {
    const data = heldDirectoryOf(view, task);
    if (data) return { nodeId: task.nodeId, data };
  }
  return undefined;
}

/** A data container exits at once, and leaves its anonymous volumes on its node for the members with `volumes_from`. */
function finishedSourceOf(view: View, members: readonly GroupMember[], slot: number): GroupNode | undefined {
  const sources = members.flatMap(({ spec }) => volumesFrom.of(spec)?.map(({ service }) => service) ?? []);
  for (const member of members.filter(({ service }) => sources.includes(service.name))) {
    const [last] = memberTasksOf(view, member, slot).toSorted((a, b) => createdAtMs(b) - createdAtMs(a));
    const data = last?.status?.state === TaskState.COMPLETE && last.status.container?.unnamed?.volumes[0]?.name;
    if (data && !isLost(view, last.nodeId) && !isDrained(view, last.nodeId)) return { nodeId: last.nodeId, data };
  }
  return undefined;
}

/** False if the member would start elsewhere without this volume. */
function waitsFor(view: View, { spec }: GroupMember, { home, keptAt }: Volume): boolean {
  // `keptAt` marks a retained anonymous volume. No task waits for one of those on a lost node.
  if (isLost(view, home)) return keptAt === undefined && dataPolicyOf(spec, view.cluster) !== "prefer";
  return !isDrained(view, home) || !hasChosenPrefer(spec, view.cluster);
}

function stayingTasks(view: View, members: readonly GroupMember[], slot: number): Task[] {
  return members
    .flatMap((member) => memberTasksOf(view, member, slot))
    .filter((task) => isLive(task) && isOnNode(task) && !isLost(view, task.nodeId) && !isDrained(view, task.nodeId));
}

function isLost(view: View, nodeId: string): boolean {
  return (view.table("node").get(nodeId)?.status?.state ?? NodeState.DOWN) === NodeState.DOWN;
}

function isDrained(view: View, nodeId: string): boolean {
  return view.table("node").get(nodeId)?.spec?.availability === NodeAvailability.DRAIN;
}
