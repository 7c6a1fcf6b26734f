// Before `skep move back` returns services to Docker, finds the node that now has each replica's data. That node is the
// replica's *home*, and it may have changed while the service ran in Skep.
//
// For example:
//
// 1. Docker ran `db.1` on h1, and the migration's journal says so.
// 2. In Skep, a user moves its volume to h2.
// 3. `withSkepHomes` asks Skep for the volume's home, or else for the node of the slot's latest task. It translates
//    h2's node ID into Docker's, and `recordSkepHomes` stores that, so Docker starts `db.1` on h2.
// 4. If h2 has joined only the Skep swarm, the command fails, and asks the user to move the volume first.

import { mapAtMost } from "../../../base/index.ts";
import { type Client, filtersParam, unlessNotFound } from "../../../cli/client.ts";
import { CliError } from "../../../cli/errors.ts";
import { parseTimeMs } from "../../../cli/words.ts";
import type { Task, VolumeRecord } from "../../../docker/index.ts";
import type { GroupRecord, ServiceRecord } from "../journal.ts";
import { writtenMounts } from "../survey/services.ts";
import { isOnNode, sourceIn } from "../survey/volumes.ts";
import { dataNodes, replicasOf } from "./docker-specs.ts";
import { callsAtOnce, type Migration } from "./migration.ts";

export async function recordSkepHomes(migration: Migration, group: GroupRecord): Promise<GroupRecord> {
  const services = await mapAtMost(group.services, callsAtOnce, (service) => withSkepHomes(migration, service));
  await migration.journal.putServices(services.filter((service, at) => service !== group.services[at]));
  return { ...group, services };
}

/** @throws CliError if a slot is on a node that Docker's swarm does not have */
export async function withSkepHomes(
  { skep, swarm }: Pick<Migration, "skep" | "swarm">,
  service: ServiceRecord,
): Promise<ServiceRecord> {
  if (dataNodes(service).length === 0) return service;
  const query = { filters: filtersParam({ service: [service.name] }) };
  const tasks = (await unlessNotFound(skep.get<Task[]>("/tasks", { query }))) ?? [];
  const started = tasks.filter(hasRun).sort((a, b) => parseTimeMs(b.CreatedAt) - parseTimeMs(a.CreatedAt));
  const slots = Map.groupBy(started, ({ Slot }) => Slot);
  const ofVolumes = await mapAtMost(service.homes, callsAtOnce, ({ slot }) => volumeHomeOf(skep, service, slot));
  const homes = service.homes.map((home, at) => {
    const skepId = ofVolumes[at] ?? slots.get(home.slot)?.[0]?.NodeID;
    const nodeId = skepId === undefined ? home.nodeId : swarm.nodes.find((node) => node.skepId === skepId)?.dockerId;
    if (nodeId !== undefined) return nodeId === home.nodeId ? home : { ...home, nodeId };
    throw new CliError(
      `${service.name}.${home.slot} has its data on node ${skepId}, which is not in the Docker swarm: ` +
        "run skep volume move first",
    );
  });
  return homes.every((home, at) => home === service.homes[at]) ? service : { ...service, homes };
}

/** The home of a slot's volume. */
async function volumeHomeOf(skep: Client, service: ServiceRecord, slot: number): Promise<string | undefined> {
  // The volume's record comes before the tasks, because a volume can move without a task running on its new node. Only
  // a volume that belongs to this slot alone counts. Without `skepSpec`, the group never arrived in Skep, so a record
  // may be left over from an earlier attempt.
  const nameOf = (source: string, number: number): string => sourceIn(source, service, number);
  const own = writtenMounts(service.spec)
    .filter(isOnNode)
    .map(({ Source = "" }) => Source)
    .find((source) => replicasOf(service.spec) === 1 || nameOf(source, slot) !== nameOf(source, slot + 1));
  if (own === undefined || service.skepSpec === undefined) return undefined;
  const name = nameOf(own, slot);
  const records = await skep.get<readonly VolumeRecord[]>("/skep/v1/volume-records");
  return records.find(({ Name }) => Name === name)?.Home?.ID;
}

function hasRun({ Status }: Task): boolean {
  return Boolean(Status.ContainerStatus?.ContainerID) && Status.State !== "ready" && Status.State !== "rejected";
}
