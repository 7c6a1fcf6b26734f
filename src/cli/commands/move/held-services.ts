// Creates the services of a plan in Skep, held: their containers are prepared, and nothing runs or listens.
import type { MoveIn, ServiceImport } from "../../../docker/index.js";
import type { Client } from "../../client.js";
import { mapAtMost } from "../../parallel.js";
import { explain } from "./objects.js";
import type { PlannedService, SkepIds } from "./plan.js";
import { translateService } from "./translate.js";

/** Returns Skep's ids by name. A service of an earlier run stays as it is. */
export async function createHeld(
  services: readonly PlannedService[],
  ids: SkepIds,
  skep: Client,
): Promise<ReadonlyMap<string, string>> {
  const imported = new Map((await skep.get<MoveIn>("/skep/v1/move")).Services.map((each) => [each.Name, each]));
  const create = async (service: PlannedService): Promise<string> => {
    const present = imported.get(service.name);
    if (present) return present.ID;
    return (await skep.post<{ ID: string }>("/skep/v1/move/services", { body: importOf(service, ids) })).ID;
  };
  return new Map(
    await mapAtMost(
      services,
      8,
      async (service) => [service.name, await create(service).catch(explain("service", service.name))] as const,
    ),
  );
}

function importOf({ spec, single, homes, ports, job }: PlannedService, ids: SkepIds): ServiceImport {
  return {
    Spec: translateService(spec, ids),
    Exclusive: single !== undefined,
    Homes: homes.flatMap(({ slot: Slot, nodeId }) => {
      const NodeID = ids.get(nodeId);
      return NodeID === undefined ? [] : { Slot, NodeID };
    }),
    Ports: ports,
    Finished: job === "finished",
  };
}
