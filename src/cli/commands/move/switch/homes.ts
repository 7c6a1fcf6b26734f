// Finds the nodes on which a group's slots are in Skep. Their data may have moved since the group left Docker.
import { groupBy } from "../../../../base/index.js";
import type { Task } from "../../../../docker/index.js";
import { filtersParam, unlessNotFound } from "../../../client.js";
import { CliError } from "../../../errors.js";
import { mapAtMost } from "../../../parallel.js";
import { parseTimeMs } from "../../../words.js";
import type { GroupRecord, ServiceRecord } from "../journal.js";
import { dataNodes } from "./docker-specs.js";
import { callsAtOnce, type Move } from "./move.js";

export async function recordSkepHomes(move: Move, group: GroupRecord): Promise<GroupRecord> {
  const services = await mapAtMost(group.services, callsAtOnce, (service) => withSkepHomes(move, service));
  await move.journal.putServices(services.filter((service, at) => service !== group.services[at]));
  return { ...group, services };
}

/** @throws CliError if a slot is on a node that Docker's swarm does not have */
export async function withSkepHomes(
  { skep, swarm }: Pick<Move, "skep" | "swarm">,
  service: ServiceRecord,
): Promise<ServiceRecord> {
  if (dataNodes(service).length === 0) return service;
  const query = { filters: filtersParam({ service: [service.name] }) };
  const tasks = (await unlessNotFound(skep.get<Task[]>("/tasks", { query }))) ?? [];
  const started = tasks.filter(hasRun).sort((a, b) => parseTimeMs(b.CreatedAt) - parseTimeMs(a.CreatedAt));
  const slots = groupBy(started, ({ Slot }) => Slot);
  const homes = service.homes.map((home) => {
    const skepId = slots.get(home.slot)?.[0]?.NodeID;
    const nodeId = skepId === undefined ? home.nodeId : swarm.nodes.find((node) => node.skepId === skepId)?.dockerId;
    if (nodeId !== undefined) return nodeId === home.nodeId ? home : { ...home, nodeId };
    throw new CliError(
      `${service.name}.${home.slot} has its data on node ${skepId}, which is not in Docker's swarm: run skep volume move first`,
    );
  });
  return homes.every((home, at) => home === service.homes[at]) ? service : { ...service, homes };
}

function hasRun({ Status }: Task): boolean {
  return Boolean(Status.ContainerStatus?.ContainerID) && Status.State !== "ready" && Status.State !== "rejected";
}
