// Joins of services and tasks with their specs: a spec is stored once per change, and they only point to it.

import { invariant } from "../base/index.ts";
import { type Network, type Node, type Revision, type Service, type Task, TaskState } from "../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../gen/skep/v1/specs.ts";
import {
  hasDerivedReplicas,
  isOnNode,
  isServing,
  isWanted,
  nodeName,
  parseSubnet,
  replacedIdOf,
  replicasOf,
  subnetSize,
  withAutoscaledReplicas,
} from "../model/index.ts";
import { derived } from "./derived.ts";
import { type Indexes, revisionId, slotKey, slotKeyOf } from "./schema.ts";
import type { View } from "./view.ts";
import { specInSlot, withKeptVolumes } from "./volumes/kept.ts";

/** The current spec of a service, with the autoscaler's count and the kept volumes. */
export function specOf(view: View, service: Service): ServiceSpec {
  return withAutoscaledReplicas(revisionOf(view, service.id, service.revision).spec, service);
}

/** The autoscaler's count after a rollback. A spec that scales automatically continues with the present replicas. */
export function autoscaledReplicasAfterRollback(view: View, service: Service, target: ServiceSpec): number | undefined {
  if (!hasDerivedReplicas(target)) return undefined;
  return replicasOf(specOf(view, service)) || undefined;
}

/** The spec a task was made from; its annotations are the service's name and labels of that time. */
export function taskSpecOf(view: View, task: Task): ServiceSpec {
  return specInSlot(view, revisionOf(view, task.serviceId, task.revision).spec, task);
}

/**
 * The task that this one waits for, with the spec it was made from and its node. It is the task that still serves in
 * the slot of a delayed task, or else the task that this one replaces. Once that row is gone, it is a task of the same
 * slot that still has to stop.
 */
export function predecessorOf(
  view: View,
  task: Task,
): { readonly task: Task; readonly taskSpec: ServiceSpec; readonly node: Node | undefined } | undefined {
  const replaced =
    (task.desiredState === TaskState.READY ? servingTaskBeside(view, task) : undefined) ??
    view.table("task").get(replacedIdOf(task)) ??
    stoppingTaskInSlot(view, task);
  return (
    replaced && { task: replaced, taskSpec: taskSpecOf(view, replaced), node: view.table("node").get(replaced.nodeId) }
  );
}

/** The other task of the slot that runs and is meant to. */
export function servingTaskBeside(view: View, task: Task): Task | undefined {
  for (const other of view.table("task").by("slot", slotKeyOf(task)))
    if (other.id !== task.id && other.ownerTaskId === task.ownerTaskId && isServing(other)) return other;
  return undefined;
}

/**
 * The overlay network that delays an ASSIGNED task. The task's node has no address in it, for example because other
 * nodes took the last ones.
 */
export function networkLackingNodeAddress(view: View, task: Task): Network | undefined {
  if (task.status?.state !== TaskState.ASSIGNED || task.networkIds.length === 0) return undefined;
  const has = new Set([...view.table("address").by("owner", task.nodeId)].map(({ networkId }) => networkId));
  for (const id of task.networkIds) {
    const network = view.table("network").get(id);
    if (network?.spec && !has.has(id) && mayBeFull(view, network)) return network;
  }
  return undefined;
}

/** Whether all addresses are given, or a range or reserved addresses leave fewer. Otherwise the allocator is on its way. */
function mayBeFull(view: View, { id, spec, allocation }: Network): boolean {
  const subnet = parseSubnet(allocation?.subnet ?? "");
  const isNarrowed = spec?.ipam.some((each) => each.ipRange || Object.keys(each.auxiliaryAddresses).length > 0);
  // The first address, the gateway and the last address have no rows.
  return (
    Boolean(isNarrowed) ||
    (subnet !== undefined && [...view.table("address").by("network", id)].length + 3 >= subnetSize(subnet))
  );
}

function stoppingTaskInSlot(view: View, { id, serviceId, slot, nodeId }: Task): Task | undefined {
  for (const other of view.table("task").by("slot", slotKey(serviceId, slot, nodeId))) {
    if (other.id !== id && !isWanted(other) && isOnNode(other)) return other;
  }
  return undefined;
}

/** One revision of a service, with its retained volumes resolved. It exists while the service or a task points to it. */
export function revisionOf(view: View, serviceId: string, number: number): Revision & { readonly spec: ServiceSpec } {
  const revision = view.table("revision").get(revisionId(serviceId, number));
  invariant(revision?.spec !== undefined, "a revision that is pointed to exists", { serviceId, number });
  const spec = withKeptVolumes(view, revision.spec);
  return spec === revision.spec ? (revision as Revision & { readonly spec: ServiceSpec }) : { ...revision, spec };
}

/** The name of a node, or its id if it was removed. */
export function nodeNameById(view: View, id: string): string {
  const node = view.table("node").get(id);
  return node === undefined ? id : nodeName(node);
}

/** The services whose current revision has one of these keys in the index, sorted by name. */
export function servicesBy(
  view: View,
  index: Indexes["revision"],
  keys: string | readonly string[],
): readonly Service[] {
  const services = new Map<string, Service>();
  for (const key of typeof keys === "string" ? [keys] : new Set(keys))
    for (const { serviceId, number } of view.table("revision").by(index, key)) {
      const service = view.table("service").get(serviceId);
      if (service?.revision === number) services.set(serviceId, service);
    }
  return [...services.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** The services with one of these keys in any revision, which a task may still have or a rollback may bring back. */
export function servicesThatHad(view: View, index: Indexes["revision"], keys: readonly string[]): Service[] {
  const ids = keys.flatMap((key) => Array.from(view.table("revision").by(index, key), ({ serviceId }) => serviceId));
  return [...new Set(ids)].flatMap((id) => view.table("service").get(id) ?? []);
}

export const specsOfStack = derived((view, stack): readonly ServiceSpec[] =>
  servicesBy(view, "stack", stack).map((service) => specOf(view, service)),
);

/** The current specs of all services. */
export function allSpecsOf(view: View): readonly ServiceSpec[] {
  return [...view.table("service").all()].map((service) => specOf(view, service));
}
