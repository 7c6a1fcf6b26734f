// Shows the swarm's ids and names of networks in the engine's responses about containers. Docker Compose compares a
// container's `NetworkID` with the network's id, and creates the container again if they differ.

import { type Json, JsonObject, parseJson, printJson } from "../docker/index.ts";
import { findReplaced, mayShowReplaced, withComposeNames } from "./container-names.ts";
import type { ApiModules } from "./modules.ts";
import type { NetworkAliases } from "./network-aliases.ts";
import { withResumedHealth } from "./resumed-health.ts";
import { withoutIdSuffix } from "./swarm-ids.ts";

const withContainers = /^\/(containers(\/[^/]+)?\/json|system\/df)$/;
/** A container that has never started may have the id as the key of its endpoint. */
const engineIds = /"(?:NetworkID|NetworkMode)":"([0-9a-f]{64})"|"([0-9a-f]{64})":\{/g;
/** Matches the key of an endpoint whose network has the swarm's id appended to its name: `"backend.ID":{`. */
const nameWithId = /\.[0-9a-z]{25}":\{/;

/** Whether the engine's response describes containers. `path` has no version. */
export function describesContainers(method: string, path: string): boolean {
  return method === "GET" && withContainers.test(path);
}

/** Shows containers with the swarm's networks, the names from their Compose files, and their health before a backup. */
export async function withSwarmNames(
  text: string,
  { aliases, modules }: { readonly aliases: NetworkAliases; readonly modules: ApiModules },
): Promise<string> {
  const replaced = mayShowReplaced(text) ? await findReplaced(modules) : undefined;
  return withComposeNames(await withSwarmNetworks(await withResumedHealth(text, modules), aliases), replaced);
}

/** Shows bridges as the swarm's networks. The text stays as it is unless it names a network of the swarm. */
export async function withSwarmNetworks(text: string, aliases: NetworkAliases): Promise<string> {
  const ids = [...new Set(Array.from(text.matchAll(engineIds), ([, value, key]) => value ?? key ?? ""))];
  const hasLongName = nameWithId.test(text);
  await aliases.learn(ids);
  if (hasLongName) await aliases.refresh();
  if (!hasLongName && !ids.some((id) => aliases.get(id))) return text;
  return `${printJson(translateContainer(parseJson(text), aliases))}\n`;
}

/** The values of the filter `network`, and the engine's ids and names of the networks that they select. */
export async function engineNetworkFilter(values: readonly string[], aliases: NetworkAliases): Promise<string[]> {
  await aliases.refresh();
  const selected = aliases.all.filter(({ id, engineName = "" }) =>
    values.some((value) => value !== "" && (id.startsWith(value) || value === withoutIdSuffix(engineName, id))),
  );
  return [...values, ...selected.flatMap(({ engineId, engineName }) => [engineId, engineName ?? engineId])];
}

function translateContainer(json: Json, aliases: NetworkAliases): Json {
  if (Array.isArray(json)) return json.map((each: Json) => translateContainer(each, aliases));
  return mapFields(json, (name, value) => {
    if (name === "HostConfig") return mapField(value, "NetworkMode", (mode) => displayMode(mode, aliases));
    if (name === "NetworkSettings") return mapField(value, "Networks", (all) => displayEndpoints(all, aliases));
    return translateContainer(value, aliases);
  });
}

function displayMode(mode: Json, aliases: NetworkAliases): Json {
  return typeof mode === "string" ? (aliases.get(mode)?.id ?? aliases.nameOf(mode)) : mode;
}

function displayEndpoints(endpoints: Json, aliases: NetworkAliases): Json {
  if (!(endpoints instanceof JsonObject)) return endpoints;
  const keys = new Set(endpoints.entries.map(([key]) => key));
  const shownId = (id: Json): Json => (typeof id === "string" ? (aliases.get(id)?.id ?? id) : id);
  return new JsonObject(
    endpoints.entries.map(([key, endpoint]) => {
      const name = aliases.nameOf(key);
      // A container may also be in the engine's own network of that name. Both endpoints then keep their keys.
      return [keys.has(name) ? key : name, mapField(endpoint, "NetworkID", shownId)];
    }),
  );
}

function mapField(json: Json, field: string, change: (value: Json) => Json): Json {
  return mapFields(json, (name, value) => (name === field ? change(value) : value));
}

/** Keeps the order of the fields, because `docker inspect` prints them so. */
function mapFields(json: Json, change: (name: string, value: Json) => Json): Json {
  if (!(json instanceof JsonObject)) return json;
  return new JsonObject(json.entries.map(([name, value]) => [name, change(name, value)]));
}
