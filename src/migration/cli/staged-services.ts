// Creates the services of a plan in Skep, staged: their containers are prepared, and nothing runs or listens.

import { mapAtMost } from "../../base/index.ts";
import type { Client } from "../../cli/client.ts";
import { DaemonError, ignoreCliError } from "../../cli/errors.ts";
import { type MigrationStatus, type ServiceImport } from "../docker/index.ts";
import { explain } from "./objects.ts";
import type { PlannedService, SkepIds } from "./plan.ts";
import { translateService } from "./translate.ts";

const triesMax = 4;

/** Returns Skep's ids by name. A service of an earlier run stays as it is. */
export async function createStaged(
  services: readonly PlannedService[],
  ids: SkepIds,
  skep: Client,
): Promise<ReadonlyMap<string, string>> {
  const imported = await importedIds(skep);
  const create = async (service: PlannedService): Promise<string> =>
    imported.get(service.name) ?? importService(service.name, importOf(service, ids), skep);
  return new Map(
    await mapAtMost(
      services,
      8,
      async (service) => [service.name, await create(service).catch(explain("service", service.name))] as const,
    ),
  );
}

/** Imports a service. Each further try looks first, as a busy leader can miss its deadline and still store it. */
async function importService(name: string, body: ServiceImport, skep: Client): Promise<string> {
  for (let tries = 1; ; tries++) {
    try {
      return (await skep.post<{ ID: string }>("/skep/v1/move/services", { body })).ID;
    } catch (error) {
      // On a retry, a conflict may mean that the earlier try did create the service.
      const mayPass = error instanceof DaemonError && (error.status >= 500 || (error.status === 409 && tries > 1));
      if (!mayPass) throw error;
      const id = (await importedIds(skep).catch(ignoreCliError))?.get(name);
      if (id !== undefined) return id;
      if (tries === triesMax) throw error;
    }
  }
}

async function importedIds(skep: Client): Promise<ReadonlyMap<string, string>> {
  return new Map((await skep.get<MigrationStatus>("/skep/v1/move")).Services.map(({ Name, ID }) => [Name, ID]));
}

function importOf({ spec, single, homes, ports, job }: PlannedService, ids: SkepIds): ServiceImport {
  return {
    Spec: translateService(spec, ids),
    // An exclusive service must never run in both swarms. `Homes` are the nodes on which Docker ran its replicas.
    Exclusive: single !== undefined,
    Homes: homes.flatMap(({ slot: Slot, nodeId }) => {
      const NodeID = ids.get(nodeId);
      return NodeID === undefined ? [] : { Slot, NodeID };
    }),
    Ports: ports,
    Finished: job === "finished",
  };
}
