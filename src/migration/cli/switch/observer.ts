// Polls Docker Swarm and Skep for the state of the groups of services that are being migrated. The groups share each
// poll, so more groups cost no more calls.

import { mapAtMost } from "../../../base/index.ts";
import { type Client, filtersParam } from "../../../cli/client.ts";
import { ignoreCliError } from "../../../cli/errors.ts";
import { type Service, type Task, type TaskState } from "../../../docker/index.ts";
import { isParked, type MigrationStatus } from "../../docker/index.ts";
import type { GroupRecord, ServiceRecord } from "../journal.ts";
import { hasExclusiveData } from "../survey/services.ts";
import { callsAtOnce, type Migration } from "./migration.ts";
import { type GroupView, isWanted, type ServiceView } from "./steps.ts";

/** More ids would make the URL too long. Docker then lists everything. */
const filterIdsMax = 100;
const pauseMinMs = 50;

const endedStates: readonly TaskState[] = ["complete", "shutdown", "failed", "rejected", "orphaned"];

interface Reading {
  readonly hasActiveNode: boolean;
  readonly services: ReadonlyMap<string, ServiceView>;
}

export class Observer {
  readonly #migration: Migration;
  #next: { readonly groups: GroupRecord[]; readonly views: Promise<Reading> } | undefined;
  #isRested: Promise<unknown> = Promise.resolve();

  constructor(migration: Migration) {
    this.#migration = migration;
  }

  /** Reads the group's state. The reading starts after this call, so it shows the caller's last step. */
  async look(group: GroupRecord): Promise<Pick<GroupView, "services" | "hasActiveNode">> {
    this.#next ??= this.#schedule();
    this.#next.groups.push(group);
    const { services, hasActiveNode } = await this.#next.views;
    return { hasActiveNode, services: group.services.flatMap(({ id }) => services.get(id) ?? []) };
  }

  #schedule() {
    const { io } = this.#migration;
    const groups: GroupRecord[] = [];
    let startMs = 0;
    const views = this.#isRested.then(() => {
      this.#next = undefined;
      startMs = io.monotonic();
      return this.#read(groups);
    });
    // A swarm that answers slowly is busy with the migration, so it gets half as long to itself.
    const rest = () => io.sleep(Math.min(1000, Math.max(pauseMinMs, (io.monotonic() - startMs) / 2)));
    this.#isRested = views.then(rest, rest);
    return { groups, views };
  }

  async #read(groups: readonly GroupRecord[]): Promise<Reading> {
    const { hosts, skep, journal, swarm } = this.#migration;
    const records = groups.flatMap(({ services }) => services);
    // The nodes are read first. So if they show as paused, no placed task is missing below.
    const hasActiveNode = records.some(hasExclusiveData) && (await this.#migration.hasActiveNode());
    const [docker, status] = await Promise.all([
      readDocker(hosts.first.engine, records),
      skep.get<MigrationStatus>("/skep/v1/move"),
      journal.check(),
    ]);
    const nodeIds = new Set(swarm.nodes.map(({ dockerId }) => dockerId));
    // The tasks that run or may still start. An unassigned task of a *parked* service (scaled to zero) never will.
    const open = docker.tasks.filter(({ Status, NodeID, ServiceID = "" }) => {
      const spec = docker.services.get(ServiceID)?.Spec;
      return !endedStates.includes(Status.State) && (NodeID ? nodeIds.has(NodeID) : spec && !isParked(spec));
    });
    // These services are down until their tasks have ended in Docker, so it pays to notice that early.
    const exclusive = new Set(
      groups.flatMap(({ services, stopsFirst }) =>
        services.flatMap(({ id, single }) => (stopsFirst || single ? id : [])),
      ),
    );
    const exited = await this.#exited(open.filter(({ ServiceID = "" }) => exclusive.has(ServiceID)));
    const tasks = Map.groupBy(
      open.filter((task) => !exited.has(task)),
      ({ ServiceID }) => ServiceID,
    );
    const inSkep = new Map(status.Services.map((service) => [service.Name, service]));
    const services = new Map(
      records.map((record) => [
        record.id,
        {
          record,
          docker: docker.services.get(record.id),
          tasks: tasks.get(record.id) ?? [],
          skep: inSkep.get(record.name),
        },
      ]),
    );
    return { hasActiveNode, services };
  }

  /**
   * Asks the engines which stopping tasks have exited, because Docker's managers report that 2 s late. If an engine
   * does not respond, its tasks count as running.
   */
  async #exited(tasks: readonly Task[]): Promise<ReadonlySet<Task>> {
    const stopping = tasks.filter((task) => task.Status.State === "running" && !isWanted(task) && containerOf(task));
    const lists = await mapAtMost(
      [...Map.groupBy(stopping, ({ NodeID = "" }) => NodeID)],
      callsAtOnce,
      ([nodeId, own]) =>
        this.#migration
          .hostOf(nodeId)
          .then(({ engine }) => engine.get<{ Id: string }[]>("/containers/json", only("id", own.map(containerOf))))
          .then((running) => {
            const ids = new Set(running.map(({ Id }) => Id));
            return own.filter((task) => !ids.has(containerOf(task)));
          }, ignoreCliError),
    );
    return new Set(lists.flatMap((list) => list ?? []));
  }
}

/** Reads Docker's services, and then its tasks. So a service that shows as parked has no task that is missing. */
export async function readDocker(engine: Client, wanted: readonly Pick<ServiceRecord, "id">[]) {
  const ids = wanted.map(({ id }) => id);
  const listed = ids.length === 0 ? [] : await engine.get<Service[]>("/services", only("id", ids));
  const services = new Map(listed.map((service) => [service.ID, service]));
  const tasks = services.size === 0 ? [] : await engine.get<Task[]>("/tasks", only("service", [...services.keys()]));
  return { services, tasks };
}

export function containerOf({ Status }: Task): string {
  return Status.ContainerStatus?.ContainerID ?? "";
}

function only(key: string, ids: readonly string[]) {
  return { query: { filters: ids.length > filterIdsMax ? undefined : filtersParam({ [key]: ids }) } };
}
