// Updates services in Docker's swarm. An update without a login keeps the login that the service has.

import { type Client, segment } from "../../../cli/client.ts";
import { hasCode } from "../../../cli/errors.ts";
import { type Service, type ServiceSpec } from "../../../docker/index.ts";
import { isParked, parkedSpec } from "../../docker/index.ts";
import type { PlannedService } from "../plan.ts";

/** Docker's own loops also write services and nodes, so a version can be old when it arrives. */
const triesMax = 10;

export async function retryIfStale<T>(write: (tries: number) => Promise<T>): Promise<T> {
  for (let tries = 0; ; tries++) {
    try {
      return await write(tries);
    } catch (error) {
      if (!hasCode(error, "stale-version") || tries === triesMax) throw error;
    }
  }
}

/**
 * Fails if the service has changed since it was read. An engine shows all fields of a spec to every client, but drops
 * the fields that are newer than a request, such as engine 29's swap settings. So the write uses the engine's version.
 */
export async function updateService(engine: Client, { ID, Version }: Service, spec: ServiceSpec): Promise<void> {
  const { offeredVersion } = await engine.negotiate();
  await engine.post(`/v${offeredVersion}/services/${segment(ID)}/update`, {
    query: { version: Version.Index },
    body: spec,
  });
}

/** Writes the spec, whatever the service has now. */
export function overwriteService(engine: Client, id: string, spec: ServiceSpec): Promise<void> {
  return retryIfStale(async () => updateService(engine, await engine.get(`/services/${segment(id)}`), spec));
}

/** *Parks* the service: it keeps its name, but runs no task. The second call parks its rollback spec too. */
export function park(engine: Client, current: Service, { spec }: PlannedService): Promise<void> {
  return updateService(engine, current, parkedSpec(spec, isParked(current.Spec) ? 2 : 1));
}
