// Translates ids of this node's engine into names of networks. Clients find `host` in the engine's list, and use its id
// in a service. The leader does not know that id, so this node adds the network's name to the request.

import { SwarmError } from "../base/index.ts";
import type { Network } from "../docker/index.ts";
import type { ServiceSpec } from "../gen/skep/v1/specs.ts";
import type { Call, SharedState } from "./call.ts";
import { fetchText, readEngineJson } from "./collect.ts";
import type { ApiRequest } from "./http.ts";
import type { EngineRequest } from "./modules.ts";
import { isOfDockerSwarm, swarmIdOf } from "./swarm-ids.ts";
import { swarmNetwork } from "./swarm-network.ts";

/** The maximum number of ids for which the engine is asked: no service has so many networks. */
const lookupsMax = 16;
/** The bound for all these calls to the engine. */
const engineTimeoutMs = 1_000;

const predefinedNetworks: ReadonlySet<unknown> = new Set(["bridge", "host", "none"]);
// These search a request's raw JSON. `"Target": "3f2a9c1b7d40"` names a network by ID, and `"Target": "web"` by name.
const target = /"Target"\s*:\s*"([0-9a-f]{12,64})"/gi;
const anyTarget = /"Target"/i;
const namedTarget = /"Target"\s*:\s*"(?![0-9a-f]{12,64}")(\w[\w.-]*)"/gi;
/** `ID=name,ID=name` */
const namesHeader = "skep-local-networks";

/** The request with a header that names the networks behind the engine's ids. */
export async function withNetworkNames(call: Call): Promise<Call> {
  const { request, shared } = call;
  if (!anyTarget.test(Buffer.from(request.body).toString("latin1"))) return call;
  await refuseEngineNetworks(call);
  const ids = targetsIn(request, target);
  if (ids.length === 0) return call;
  const names: string[] = [];
  for (const id of ids) {
    const name = await swarmNameOf(shared, id);
    if (name !== undefined) names.push(`${id}=${name}`);
  }
  const headers = { ...request.headers, [namesHeader]: names.join(",") };
  return { ...call, request: { ...request, headers } };
}

function targetsIn({ body }: ApiRequest, pattern: RegExp): readonly string[] {
  const found = [...Buffer.from(body).toString("latin1").matchAll(pattern)].map(([, each = ""]) => each);
  return [...new Set(found)].slice(0, lookupsMax);
}

/** Refuses a service that names a network of the engine. */
async function refuseEngineNetworks(call: Call): Promise<void> {
  // A stack file with `driver: bridge` makes a network in the engine, and gives its name to the services.
  for (const requested of targetsIn(call.request, namedTarget)) {
    if (predefinedNetworks.has(requested) || swarmNetwork(call, requested)) continue;
    const { name, swarmId } = await lookUpInEngine(call.shared, requested);
    if (name === requested && swarmId === undefined) throw notForServices(name);
  }
}

/** The spec with those names instead of the ids. */
export function byNetworkName(spec: ServiceSpec, { headers }: ApiRequest): ServiceSpec {
  const { task } = spec;
  const header = headers[namesHeader];
  if (task === undefined || header === undefined) return spec;
  const names = new Map(
    header.split(",").map((pair) => [pair.slice(0, pair.indexOf("=")), pair.slice(pair.indexOf("=") + 1)]),
  );
  const networks = task.networks.map((network) => ({
    ...network,
    target: names.get(network.target) ?? network.target,
  }));
  return { ...spec, task: { ...task, networks } };
}

/**
 * The managers' name for a network of this node's engine. Undefined if the engine does not know the id, or does not
 * answer. Networks that belong to the engine alone are refused, as in Docker.
 */
export async function swarmNameOf(shared: SharedState, id: string): Promise<string | undefined> {
  if (!/^[0-9a-f]{12,64}$/i.test(id)) return undefined;
  const { name, swarmId } = await lookUpInEngine(shared, id);
  if (swarmId !== undefined) return swarmId;
  if (name === undefined || predefinedNetworks.has(name)) return name;
  throw notForServices(name);
}

function notForServices(name: string): SwarmError {
  return new SwarmError(
    "PermissionDenied",
    `The network ${name} cannot be used with services. Only networks scoped to the swarm can be used, such as those created with the overlay driver.`,
  );
}

interface EngineLookup {
  readonly name?: string;
  readonly swarmId?: string | undefined;
}

async function lookUpInEngine({ modules }: SharedState, id: string): Promise<EngineLookup> {
  try {
    const send = (request: EngineRequest) => fetchText(modules.engine, request);
    const network = await readEngineJson<Network>(modules, engineTimeoutMs, `/networks/${id}`, send);
    return isOfDockerSwarm(network) ? {} : { name: network.Name, swarmId: swarmIdOf(network) };
  } catch {
    return {};
  }
}
