// Looks up the volumes and directories that a task mounts, and their homes: the nodes that have their data.

import type { Service, Task } from "../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { Volume } from "../../gen/skep/v1/volume.ts";
import {
  type DataPolicy,
  dataPolicyOf,
  dataWriters,
  departedAsRow,
  hasLocalMounts,
  hasOneTask,
  hasSlotData,
  isCopyLost,
  isGlobal,
  isJob,
  keepsReplicasTogether,
  keptMountsOf,
  type LocalData,
  localDataOf,
  nodesToProtect,
} from "../../model/index.ts";
import { specOf, taskSpecOf } from "../joins.ts";
import { anyProtectedCopy } from "../schema.ts";
import type { View } from "../view.ts";
import { owningSlot, specInSlot } from "./kept.ts";

/** The rows whose home the task must run on. Empty: the task may run anywhere. */
export function boundVolumesOf(view: View, task: Task): readonly Volume[] {
  if (!hasLocalMounts(taskSpecOf(view, task))) return [];
  const user = dataUserOf(view, task);
  return user.data.flatMap((data) => {
    const row = view.table("volume").get(data.id);
    return row !== undefined && isBoundToHome(view, user, data, row) ? [row] : [];
  });
}

/** A slot, with the local data that it names. */
export interface DataUser {
  readonly serviceId: string;
  readonly serviceName: string;
  readonly slot: number;
  /** The service's current spec. */
  readonly spec: ServiceSpec;
  readonly policy: DataPolicy;
  readonly data: readonly LocalData[];
  /** For a one-off task: the first slot of its service, to which new data belongs. */
  readonly owner?: DataUser;
}

/** Describes a task's use of data: its own mounts, and the service's policy and replicas, which change no task. */
export function dataUserOf(view: View, task: Task): DataUser {
  const taskSpec = taskSpecOf(view, task);
  const service = view.table("service").get(task.serviceId);
  const user = dataUserForSpec(view, task, service === undefined ? taskSpec : specOf(view, service), taskSpec);
  const owner = service?.oneOffOf ? view.table("service").get(service.oneOffOf) : undefined;
  return owner ? asRunOf(dataUserForSpec(view, { serviceId: owner.id, slot: 1 }, specOf(view, owner)), user) : user;
}

/** A run gives new data the home that its service's first task would give it, because that task may never come. */
function asRunOf(owner: DataUser, run: DataUser): DataUser {
  const isOnlyCopy = ({ id, isWritten }: LocalData) =>
    isWritten && owner.data.some((each) => each.id === id && each.isOnlyCopy);
  return { ...run, owner, data: run.data.map((data) => ({ ...data, isOnlyCopy: isOnlyCopy(data) })) };
}

/** The same for a task that need not exist. */
export function dataUserForSpec(
  view: View,
  { serviceId, slot }: Pick<Task, "serviceId" | "slot">,
  spec: ServiceSpec,
  taskSpec = spec,
): DataUser {
  const data = localDataOf(
    taskSpec === spec ? taskSpec : { ...taskSpec, mode: spec.mode },
    serviceId,
    slot,
    keepsReplicasTogether(spec),
  );
  const policy = dataPolicyOf(spec, view.cluster);
  return { serviceId, serviceName: spec.annotations?.name ?? "", slot, spec, policy, data };
}

/**
 * Whether the slot belongs on the row's home. A global service has a copy on each node. A service that was scaled up
 * leaves the data to one slot, because two databases on one volume destroy it. A label can bind all slots.
 */
export function isBoundToHome(view: View, user: DataUser, data: LocalData, row: Volume): boolean {
  if (isGlobal(user.spec)) return false;
  // The slot is bound if the data is its own (`isOwn`) or must have one node (`isOnlyCopy`), if it only reads, is a
  // job, or uses another service's data. What remains is data that several replicas write under one name.
  if (data.isOwn || data.isOnlyCopy || !data.isWritten || isJob(user.spec) || row.service !== user.serviceName)
    return true;
  return user.slot === owningSlot(view, user.serviceId, row);
}

/** The slot of a replicated service that has the data which all its slots name. Undefined: no slot has a home. */
export function slotWithHome(view: View, service: Service): number | undefined {
  for (const { id } of localDataOf(specOf(view, service), service.id, 1)) {
    const row = view.table("volume").get(id);
    if (row?.service === service.name) return owningSlot(view, service.id, row);
  }
  return undefined;
}

/** Whether the slot kept a home when its service was scaled up. Its tasks never overlap, as when it was alone. */
export function isSingleWriterSlot(view: View, service: Service, slot: number): boolean {
  const spec = specOf(view, service);
  // Slot 0 is a global service's. Any other slot qualifies by a retained anonymous volume, or by writing a home.
  if (slot === 0 || !hasLocalMounts(spec)) return false;
  const writers = dataWriters.of(spec) ?? "one";
  if (
    writers !== "many" &&
    !hasOneTask(spec) &&
    keptMountsOf(specInSlot(view, spec, { serviceId: service.id, slot })).length > 0
  )
    return true;
  return !keepsReplicasTogether(spec) && writers === "one" && writesHome(view, service, slot);
}

function writesHome(view: View, service: Service, slot: number): boolean {
  return localDataOf(specOf(view, service), service.id, slot).some(({ id, isWritten }) => {
    const row = view.table("volume").get(id);
    return isWritten && row?.service === service.name && owningSlot(view, service.id, row) === slot;
  });
}

/** The slots that may have data although they have no task. */
export function slotsWithData(view: View, service: Service): readonly number[] {
  const rows = hasSlotData(specOf(view, service)) ? [...view.table("volume").by("service", service.name)] : [];
  return [...new Set([1, ...rows.flatMap((row) => (row.service === service.name && row.slot > 0 ? row.slot : []))])];
}

/** Whether the directory has its home only for the sake of backups, and only while no other node has it. */
export function hasProvisionalHome({ home, provisionalHome }: Volume): boolean {
  return home !== "" && provisionalHome === home;
}

/** Whether the files count as data whatever their times. A provisional home may hold files that tasks only read. */
export function hasFirmHome(view: View, id: string): boolean {
  const row = view.table("volume").get(id);
  return row !== undefined && row.home !== "" && !hasProvisionalHome(row);
}

/** The data that the swarm would lose with the node. */
export function onlyCopiesOn(view: View, nodeId: string): readonly string[] {
  const rows = [...view.table("volume").by("home", nodeId)];
  return rows.flatMap((row) => (isCopyLost(row) || row.copy?.isAbsent || hasProvisionalHome(row) ? [] : row.id)).sort();
}

/** The rows with a copy outside their home that has writes of its own, or has yet to be checked for them. */
export function protectedVolumesOf(view: View): readonly Volume[] {
  return [...view.table("volume").by("protected", anyProtectedCopy)];
}

/** The data whose copies the node must protect from its engine's prune. */
export function newerCopiesOn(view: View, nodeId: string): readonly string[] {
  const rows = [...protectedVolumesOf(view), ...departedRowsOf(view)];
  return [...new Set(rows.flatMap((row) => (nodesToProtect(row).includes(nodeId) ? row.id : [])))].sort();
}

/** A row without a home for each volume whose replicas have left a copy behind. */
export function departedRowsOf(view: View): readonly Volume[] {
  return [...view.table("replicaCopies").all()].map(departedAsRow).filter(({ copies }) => copies.length > 0);
}

/** The row from which the states of the data's copies follow, also if it has no home. */
export function copiesRowOf(view: View, id: string): Volume {
  const replicas = view.table("replicaCopies").get(id);
  return view.table("volume").get(id) ?? (replicas ? departedAsRow(replicas) : Volume.fromPartial({ id }));
}

/** The rows whose homes the slot belongs on. */
export function homedVolumesOf(view: View, user: DataUser): readonly Volume[] {
  return user.data.flatMap((data) => {
    const row = view.table("volume").get(data.id);
    return row?.home && isBoundToHome(view, user, data, row) ? [row] : [];
  });
}
