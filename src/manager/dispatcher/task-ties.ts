// Adds to a task's assignment how it depends on other tasks of the same node: its owner, its sidecars, and the sources
// of its `volumes_from`.

import type { TaskAssignment, VolumeSource } from "../../gen/skep/v1/dispatcher.ts";
import { type Service, type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import { type ServiceSpec } from "../../gen/skep/v1/specs.ts";
import {
  hasOneSlot,
  isLive,
  isReady,
  isServing,
  placementConstraints,
  roleOf,
  routedPortsOf,
  satisfiesAll,
  siteClaimsOf,
  tlsPortsOf,
  volumesFrom,
} from "../../model/index.ts";
import {
  networkOwnerOf,
  servingTaskBeside,
  sidecarsOf,
  specOf,
  stackServiceNamed,
  taskSpecOf,
  unnamedVolumesOf,
  type View,
} from "../../store/index.ts";

export function taskTies(view: View, task: Task, spec: ServiceSpec): Pick<TaskAssignment, "ties" | "routed"> {
  const { ownerTaskId = "" } = task;
  const ties = {
    ownerTaskId,
    awaitedSidecars: awaitedSidecars(view, task, spec),
    volumesFrom: volumeSources(view, task, spec),
  };
  if (ownerTaskId === "" && ties.awaitedSidecars.length + ties.volumesFrom.length === 0) return {};
  // A sidecar that shares its owner's network may be the one that listens on the ports of the owner's HTTP routes. The
  // owner checks those ports only when it starts, so a sidecar that starts later is told of them (`routed`).
  const owner = networkOwnerOf(view, task);
  const served = owner.id !== task.id && isReady(owner) ? taskSpecOf(view, owner) : undefined;
  if (!served?.sites) return { ties };
  const ports = { ports: routedPortsOf(served), tlsPorts: tlsPortsOf(served) };
  return { ties, routed: { ...ports, isCanary: false, siteName: siteClaimsOf(served)[0]?.name } };
}

/**
 * The sidecars that must run before a new task gets traffic: those that already work beside another of its service's
 * tasks. So a sidecar that fails everywhere blocks no update of its owner. A single replica waits only while its old
 * task still serves, because its clients have no other. A global service (slot 0) has a sidecar only on the nodes that
 * meet the sidecar's constraints.
 */
function awaitedSidecars(view: View, task: Task, spec: ServiceSpec): readonly string[] {
  const sidecars = sidecarsOf(view, spec);
  const service = view.table("service").get(task.serviceId);
  const node = view.table("node").get(task.nodeId);
  if (sidecars.length === 0 || !service || !node) return [];
  // A task that is held at READY starts only after the old one has stopped, so the two never run side by side.
  const overlaps = roleOf(task) === "canary" || task.desiredState !== TaskState.READY;
  const hasOldTask = () => overlaps && servingTaskBeside(view, task) !== undefined;
  if (hasOneSlot(specOf(view, service)) && !hasOldTask()) return [];
  return sidecars
    .filter((sidecar) => task.slot > 0 || satisfiesAll(node, placementConstraints(specOf(view, sidecar))))
    .filter((sidecar) => hasTask(view, sidecar, isServing))
    .map(({ name }) => name);
}

/** Leaves out the services that have no anonymous volume, unless a task may yet report one on this node. */
function volumeSources(view: View, { nodeId }: Task, spec: ServiceSpec): readonly VolumeSource[] {
  const mayYetReport = (task: Task): boolean => task.nodeId === nodeId || !isReady(task);
  const mayHaveVolume = (task: Task): boolean => {
    if (unnamedVolumesOf(task).length > 0) return true;
    return isLive(task) && mayYetReport(task);
  };
  return (volumesFrom.of(spec) ?? []).flatMap(({ service: name, readOnly }) => {
    const source = stackServiceNamed(view, spec, name);
    if (!source || !hasTask(view, source, mayHaveVolume)) return [];
    return { serviceId: source.id, serviceName: source.name, readOnly };
  });
}

function hasTask(view: View, { id }: Service, matches: (task: Task) => boolean): boolean {
  for (const task of view.table("task").by("service", id)) if (matches(task)) return true;
  return false;
}
