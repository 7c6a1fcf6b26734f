// Carries a replica's hostname through a backup, because programs such as RabbitMQ name their data after it. Pure.
//
// - A backup records the hostname of each service's replica that writes the data, by the service's key in its file.
// - A restore stores those in the volume's row. The project, and the services that will use the data, may not exist yet.
// - A replica takes its hostname when it is placed on that data. Of its volumes, the one that was restored last decides.
// - It never takes the hostname of another replica on one of its networks, because the name resolves to that replica.

import { millis } from "../../base/index.ts";
import type { Task } from "../../gen/skep/v1/objects.ts";
import type { Volume } from "../../gen/skep/v1/volume.ts";
import {
  containerHolder,
  createdAtMs,
  derivedHostnameOf,
  hasLocalMounts,
  hostnameOfHolder,
  isLive,
  keepsContainers,
  stackOf,
} from "../../model/index.ts";
import { keyOf } from "../index-keys.ts";
import { specOf, taskSpecOf } from "../joins.ts";
import { nameKey, slotKeyOf } from "../schema.ts";
import type { View } from "../view.ts";
import { dataUserForSpec, dataUserOf } from "./homes.ts";
import { possibleUsersOf } from "./users.ts";

type Hostnames = Readonly<Record<string, string>>;

/** @limit Backups: services of one volume whose hostnames its backup records; the leader logs the others */
const servicesMax = 32;
/** A backup is untrusted input. Skep and the engine both make hostnames in the form of a short container ID. */
const entryPattern = /^([\w.-]{1,63})=([0-9a-f]{12})$/;

interface SavedHostnames {
  /** Such as `mq=3545369b0be7;worker=8d59c5c0918b`. Undefined: the copy has none. */
  readonly text: string | undefined;
  /** The entries for which the text has no room. */
  readonly leftOut: readonly string[];
}

/** The hostnames for a backup of the node's copy. */
export function savedHostnamesOf(view: View, id: string, nodeId: string): SavedHostnames {
  const row = view.table("volume").get(id);
  const current = replicasWriting(view, id, nodeId).flatMap((task) => {
    const spec = taskSpecOf(view, task);
    const hostname = hostnameOfHolder({ task, spec });
    return hostname ? [[keyOf(spec), restoredHostnameOf(view, task, nodeId) ?? hostname] as const] : [];
  });
  // Without a replica on the data, the hostnames come from the last restore, or from what a replica would get.
  const entries =
    current.length > 0 ? current : Object.entries(row?.restoredHostnames?.byService ?? idleHostnames(view, row));
  const texts = entries
    .map((entry) => entry.join("="))
    .filter((text) => entryPattern.test(text))
    .sort();
  return { text: texts.slice(0, servicesMax).join(";") || undefined, leftOut: texts.slice(servicesMax) };
}

/** Reads that text, and leaves out what is malformed. */
export function parseSavedHostnames(text: string): Hostnames {
  const matches = text.split(";", servicesMax).map((each) => entryPattern.exec(each));
  return Object.fromEntries(matches.flatMap((match) => (match ? [[match[1], match[2]]] : [])));
}

/** The hostname for which the task's data on this node was written. Undefined: no restore has brought one. */
export function restoredHostnameOf(view: View, task: Task, nodeId: string): string | undefined {
  const [latest] = dataUserOf(view, task)
    .data.flatMap(({ id }) => {
      const row = view.table("volume").get(id);
      const restored = row?.home === nodeId && writesCopy(view, task, id, nodeId) ? row.restoredHostnames : undefined;
      const hostname = restored && hostnameAmong(view, task, id, restored.byService);
      return hostname ? { hostname, atMs: millis(restored.at) } : [];
    })
    .sort((a, b) => b.atMs - a.atMs);
  return latest && !isTaken(view, task, latest.hostname) ? latest.hostname : undefined;
}

/** Describes the hostnames that a restore onto this node changes, or would have to change. */
export function hostnameWarnings(view: View, id: string, nodeId: string, hostnames: Hostnames): readonly string[] {
  if (Object.keys(hostnames).length === 0) return [];
  return replicasWriting(view, id, view.table("volume").get(id)?.home || nodeId).flatMap((task) => {
    const spec = taskSpecOf(view, task);
    const own = hostnameOfHolder({ task, spec });
    const hostname = hostnameAmong(view, task, id, hostnames);
    if (!own || !hostname || own === hostname) return [];
    const name = spec.annotations?.name;
    return isTaken(view, task, hostname)
      ? `${name} keeps its hostname, because another container on its network is named ${hostname}. A program such as RabbitMQ finds the restored data only under that name`
      : `the hostname of ${name} changes from ${own} to ${hostname}, under which the restored data was written. To choose another, set hostname in the Compose file`;
  });
}

/** For each service with Compose's defaults, the task that has the container of its replica on that copy. */
function replicasWriting(view: View, id: string, nodeId: string): readonly Task[] {
  return possibleUsersOf(view, id).flatMap((service) => {
    const spec = specOf(view, service);
    if (service.oneOffOf || !keepsContainers(spec) || !hasLocalMounts(spec)) return [];
    const tasks = [...view.table("task").by("service", service.id)].sort((a, b) => createdAtMs(a) - createdAtMs(b));
    const holders = [...Map.groupBy(tasks, slotKeyOf).values()].flatMap((slot) => containerHolder(slot) ?? []);
    const isHome = view.table("volume").get(id)?.home === nodeId;
    // A move leaves a stopped replica's container on the former home.
    const isHere = (task: Task): boolean => task.nodeId === nodeId || (isHome && task.slot > 0);
    return holders.find((task) => isHere(task) && writesCopy(view, task, id, nodeId)) ?? [];
  });
}

/** Whether the task would write the node's copy. Of the replicas that share a home's copy, one stands for all. */
function writesCopy(view: View, task: Task, id: string, nodeId: string): boolean {
  const { data, serviceName } = dataUserOf(view, task);
  const written = data.find((each) => each.id === id && each.isWritten);
  const row = view.table("volume").get(id);
  if (written === undefined) return false;
  // No choice is needed if only this replica mounts the data, if the task is global (slot 0), or if the node is not the
  // data's *home*, the node that is on record as having it.
  if (written.isOwn || task.slot === 0 || row?.home !== nodeId) return true;
  // Several replicas may share the home's copy. The one that the row names as its owner counts, or else the first.
  return task.slot === ((row.service === serviceName && row.slot) || 1);
}

/**
 * The saved hostname for the task's service, by its key in the Compose file. If the data had one writer and has one
 * now, that writer's hostname applies even under another key, since the service may have been renamed.
 */
function hostnameAmong(view: View, task: Task, id: string, hostnames: Hostnames): string | undefined {
  const key = keyOf(taskSpecOf(view, task));
  if (Object.hasOwn(hostnames, key)) return hostnames[key];
  const [only, ...others] = Object.values(hostnames);
  const isShared = possibleUsersOf(view, id).some((service) => {
    if (service.id === task.serviceId || service.oneOffOf) return false;
    const { data } = dataUserForSpec(view, { serviceId: service.id, slot: task.slot || 1 }, specOf(view, service));
    return data.some((each) => each.id === id && each.isWritten);
  });
  return others.length > 0 || isShared ? undefined : only;
}

/** Whether another live replica on one of the task's networks has the hostname. By default that is a container's ID. */
function isTaken(view: View, task: Task, hostname: string): boolean {
  const isNamed = ({ identity, status }: Task): boolean =>
    identity?.hostname ? identity.hostname === hostname : !!status?.container?.containerId.startsWith(hostname);
  // No name resolves on the networks `none`, `host` and `bridge`.
  const networkIds = task.networkIds.filter((id) => !view.table("network").get(id)?.predefined);
  const isNeighbour = (other: Task): boolean =>
    slotKeyOf(other) !== slotKeyOf(task) && other.networkIds.some((id) => networkIds.includes(id));
  return [...view.table("task").all()].some((other) => isNamed(other) && isLive(other) && isNeighbour(other));
}

/** The hostname that the row's replica gets when it returns, after `down` or a scale to 0. */
function idleHostnames(view: View, row: Volume | undefined): Hostnames {
  if (!row?.service) return {};
  const [service] = view.table("service").by("name", nameKey(row.service));
  const spec = service && specOf(view, service);
  const project = [...view.table("project").all()].find(({ id, hadDefaults, removedServices }) =>
    spec
      ? keepsContainers(spec) && id === stackOf(spec)
      : hadDefaults && removedServices.some(({ name }) => name === row.service),
  );
  if (project === undefined) return {};
  const replica = `${row.service}.${row.slot || 1}`;
  const kept = project.hostnames.find((each) => each.replica === replica);
  return { [row.service.slice(project.id.length + 1)]: kept?.hostname ?? derivedHostnameOf(replica) };
}
