// Finds the services and tasks that run together. An owner with its sidecars is a *pod*, of which each slot has one. A
// *group* consists of the pods with the same `skep.group`, or of one pod without that label.

import type { Service, Task } from "../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import {
  expectedMembersLabel,
  groupKeyOf,
  isJob,
  isLive,
  isOnNode,
  isReady,
  isRunning,
  isWanted,
  sharesNetwork,
  sidecarLabel,
  stackOf,
} from "../../model/index.ts";
import { derived } from "../derived.ts";
import { servicesBy, specOf, taskSpecOf } from "../joins.ts";
import { nameKey, slotKeyOf } from "../schema.ts";
import type { View } from "../view.ts";

export interface GroupMember {
  readonly service: Service;
  readonly spec: ServiceSpec;
  /** Whether it belongs to the same pod as the service that was asked about. */
  readonly isInPod: boolean;
}

/** Whether the spec's tasks may have to run with others. It is cheap, so that other services pay little for groups. */
export function isGrouped(view: View, spec: ServiceSpec): boolean {
  // `expectedMembersLabel` lists the members that a deploy has yet to create.
  if (groupKeyOf(spec) !== "" || sidecarLabel.of(spec) || spec.annotations?.labels[expectedMembersLabel]) return true;
  return sidecarsOf(view, spec).length > 0;
}

/** All services of the group, including this one. A `service run` joins a group, but the others do not count it. */
export function groupMembersOf(view: View, serviceId: string): readonly GroupMember[] {
  const { rootId, pods } = groupOf(view, serviceId);
  return membersIn(pods, rootId, serviceId);
}

/** The members that belong to the service's own pod. */
export function podMembersOf(view: View, serviceId: string): readonly GroupMember[] {
  const root = rootOf(view, serviceId);
  return root ? membersIn(podOf(view, root), root.id, serviceId) : [];
}

/** All services of the group, with each `service run` that has joined it. The members get the same array. */
export function groupServicesOf(view: View, serviceId: string): readonly Omit<GroupMember, "isInPod">[] {
  return groupOf(view, serviceId).pods;
}

/**
 * Shares a result between the members of a group. `compute` gets the members as one of them sees them, so it must not
 * read `isInPod`.
 */
export function perGroup<T>(compute: (view: View, members: readonly GroupMember[], slot: number) => T) {
  const shared = derived((view, key) => {
    // The key is `SLOT SERVICE_ID`.
    const [slot = "", serviceId = ""] = key.split(/ (.*)/s);
    return compute(view, groupMembersOf(view, serviceId), Number(slot));
  });
  return (view: View, serviceId: string, slot: number): T => {
    // All members use the first member's ID, and so share one cache entry. A one-off job (`oneOffOf`) has its own.
    const isRun = view.table("service").get(serviceId)?.oneOffOf;
    const first = isRun ? undefined : groupServicesOf(view, serviceId).find(({ service }) => !service.oneOffOf);
    return shared(view, `${slot} ${first?.service.id ?? serviceId}`);
  };
}

interface InPod extends Omit<GroupMember, "isInPod"> {
  /** The owner at the top of its pod. */
  readonly rootId: string;
}

function groupOf(view: View, serviceId: string): { readonly rootId: string; readonly pods: readonly InPod[] } {
  const root = rootOf(view, serviceId);
  if (root === undefined) return { rootId: "", pods: [] };
  const key = groupKeyOf(specOf(view, root));
  return { rootId: root.id, pods: key === "" ? podOf(view, root) : podsWithKey(view, key) };
}

/** The owner at the top of the service's pod. That is the service itself, unless it is a sidecar. */
function rootOf(view: View, serviceId: string): Service | undefined {
  const self = view.table("service").get(serviceId);
  return self && (ownersOf(view, specOf(view, self)).at(-1) ?? self);
}

const podsWithKey = derived((view, key) => servicesBy(view, "group", key).flatMap((root) => podOf(view, root)));

function podOf(view: View, root: Service): readonly InPod[] {
  const member = (service: Service): InPod => ({ service, spec: specOf(view, service), rootId: root.id });
  const pod = [member(root)];
  // The loop also visits the members that it adds.
  for (const { spec } of pod)
    for (const sidecar of sidecarsOf(view, spec))
      if (!pod.some(({ service }) => service.id === sidecar.id)) pod.push(member(sidecar));
  return pod;
}

function membersIn(pods: readonly InPod[], ownRootId: string, serviceId: string): readonly GroupMember[] {
  return pods
    .filter(({ service }) => !service.oneOffOf || service.id === serviceId)
    .map(({ service, spec, rootId }) => ({ service, spec, isInPod: rootId === ownRootId }));
}

/** The member's tasks that must share a node with this slot: in the same pod those of that slot, and otherwise all. */
export function memberTasksOf(view: View, { service, spec, isInPod }: GroupMember, slot: number): readonly Task[] {
  const tasks = view.table("task");
  const serviceId = service.id;
  const hasSameSlots = isInPod && !isJob(spec);
  return [
    ...(hasSameSlots ? tasks.by("slot", slotKeyOf({ serviceId, slot, nodeId: "" })) : tasks.by("service", serviceId)),
  ];
}

/** The nodes on which the members have live tasks. */
export function nodeIdsOfMembers(view: View, members: readonly GroupMember[]): readonly string[] {
  const tasks = members.flatMap(({ service }) => [...view.table("task").by("service", service.id)]);
  return [...new Set(tasks.filter((task) => isLive(task) && isOnNode(task)).map(({ nodeId }) => nodeId))];
}

/** The service with this name, if it is in the same stack as the spec. No label reaches into another stack. */
export function stackServiceNamed(view: View, spec: ServiceSpec, name: string): Service | undefined {
  const [service] = view.table("service").by("name", nameKey(name));
  return service && stackOf(specOf(view, service)) === stackOf(spec) ? service : undefined;
}

/** The owner of a sidecar, then the owner's owner, and so on. */
export function ownersOf(view: View, spec: ServiceSpec): readonly Service[] {
  const owners: Service[] = [];
  for (let sidecar = sidecarLabel.of(spec); sidecar;) {
    const owner = stackServiceNamed(view, spec, sidecar.owner);
    if (owner === undefined || owners.some(({ id }) => id === owner.id)) break;
    owners.push(owner);
    sidecar = sidecarLabel.of(specOf(view, owner));
  }
  return owners;
}

export function sidecarsOf(view: View, spec: ServiceSpec): readonly Service[] {
  const named = sidecarsNaming(view, spec.annotations?.name ?? "");
  return named.filter((sidecar) => stackOf(specOf(view, sidecar)) === stackOf(spec));
}

/** The services whose label names this owner, in any stack. */
export function sidecarsNaming(view: View, owner: string): readonly Service[] {
  return servicesBy(view, "owner", nameKey(owner));
}

/** The tasks of the sidecars that follow this task, directly or through another sidecar, with their history. */
export function sidecarTasksOf(view: View, owner: Task): readonly Task[] {
  return sidecarsNaming(view, view.table("service").get(owner.serviceId)?.name ?? "")
    .flatMap(({ id }) => [...view.table("task").by("slot", slotKeyOf({ ...owner, serviceId: id }))])
    .filter(({ ownerTaskId, jobIteration }) => ownerTaskId === owner.id && jobIteration === undefined)
    .flatMap((task) => [task, ...sidecarTasksOf(view, task)]);
}

/** The task that has the addresses at which this task can serve. That is the task itself, unless it is a sidecar. */
export function networkOwnerOf(view: View, task: Task): Task {
  if (!task.ownerTaskId || task.jobIteration !== undefined || !view.table("task").get(task.id)) return task;
  const owner = view.table("task").get(task.ownerTaskId);
  return owner && sharesNetwork(taskSpecOf(view, task)) ? networkOwnerOf(view, owner) : task;
}

/**
 * Whether connections should avoid the task, because one of its sidecars is down and another pod is complete. Without such
 * a pod, the task's other ports may still work.
 */
export function isIncompletePod(view: View, task: Task): boolean {
  if (!lacksSidecar(view, task)) return false;
  for (const other of view.table("task").by("service", task.serviceId))
    if (isWanted(other) && isRunning(other) && !lacksSidecar(view, other)) return true;
  return false;
}

/** Whether a sidecar in the task's network namespace should run and does not. */
function lacksSidecar(view: View, task: Task): boolean {
  const wanted = sidecarTasksOf(view, task).filter(
    (each) => isWanted(each) && networkOwnerOf(view, each).id === task.id,
  );
  const running = new Set(wanted.filter(isReady).map(({ serviceId }) => serviceId));
  return wanted.some(({ serviceId }) => !running.has(serviceId));
}
