// Finds the services that name each volume and bind-mounted directory.

import { append } from "../../../base/index.ts";
import { type Service, type Task } from "../../../gen/skep/v1/objects.ts";
import { dataUsesOf, expandSource, isOnNode, isWanted, localDataOf, taskName } from "../../../model/index.ts";
import { dataUserOf, keptVolumesOf, slotsWithData, specOf, type View } from "../../../store/index.ts";

export interface VolumeUser {
  readonly service: Service;
  /** False: the service only reads the volume, or each of its nodes has a copy of its own. */
  readonly isOnlyCopy: boolean;
}

/** By the volume's name, or the bind-mounted directory's path. Only the given services are read. */
export function volumeUsers(
  view: View,
  services: Iterable<Service> = view.table("service").all(),
): ReadonlyMap<string, readonly VolumeUser[]> {
  const users = new Map<string, VolumeUser[]>();
  for (const service of services) {
    for (const [name, isOnlyCopy] of namedBy(view, service)) append(users, name, { service, isOnlyCopy });
  }
  return users;
}

/** The ids of the nodes on which the service's wanted tasks write a volume or a directory. */
export function nodesWriting(view: View, serviceId: string, id: string): readonly string[] {
  const writes = (task: Task): boolean => dataUserOf(view, task).data.some((data) => data.id === id && data.isWritten);
  const nodeIds = new Set<string>();
  for (const task of view.table("task").by("service", serviceId))
    if (!nodeIds.has(task.nodeId) && isWanted(task) && isOnNode(task) && writes(task)) nodeIds.add(task.nodeId);
  return [...nodeIds];
}

/** Maps each volume and directory that the service needs to `isOnlyCopy`. Later entries override earlier ones. */
function namedBy(view: View, service: Service): ReadonlyMap<string, boolean> {
  const spec = specOf(view, service);
  const sources = dataUsesOf(spec).map(({ mount }) => mount.source);
  const templates = sources.filter((source) => source.includes("{{"));
  const named = new Map(sources.filter((source) => !templates.includes(source)).map((source) => [source, false]));
  const tasks = templates.length === 0 ? [] : [...view.table("task").by("service", service.id)].filter(isWanted);
  for (const task of tasks) {
    const { hostname = "", platform } = view.table("node").get(task.nodeId)?.description ?? {};
    const facts = {
      service: { id: service.id, name: service.name, labels: spec.annotations?.labels ?? {} },
      node: { id: task.nodeId, hostname, architecture: platform?.architecture ?? "", os: platform?.os ?? "" },
      task: { id: task.id, name: taskName(service.name, task), slot: String(task.slot || task.nodeId) },
    };
    for (const template of templates) named.set(expandSource(template, facts) ?? template, false);
  }
  // These former anonymous volumes still have files that the service's next task will take over.
  for (const id of keptVolumesOf(view, spec).flatMap(({ keptAt }) => keptAt.from)) named.set(id, true);
  // A service that is scaled to 0 still needs the data of all its slots.
  for (const slot of tasks.length === 0 ? slotsWithData(view, service) : new Set(tasks.map(({ slot }) => slot))) {
    for (const { id, isOnlyCopy } of localDataOf(spec, service.id, slot)) named.set(id, isOnlyCopy);
  }
  return named;
}
