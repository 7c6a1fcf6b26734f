// The engine's calls for volumes.

import { isKind } from "../../base/index.ts";
import { bounds } from "../bounds.ts";
import type { EngineVolume } from "../volumes.ts";
import { type EngineApi, ignoreNotFound, labelFilter } from "./api.ts";
import { path } from "./http.ts";
import { items, object, parseListing, text } from "./json.ts";
import { unprotectVolume } from "./volume-protection.ts";
import { parseVolumes } from "./volumes.ts";

/** More names in a filter could make the URL too long. */
const filteredNamesMax = 100;

export async function listVolumes(
  api: EngineApi,
  labels: Readonly<Record<string, string>>,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const query = { filters: JSON.stringify({ label: labelFilter(labels) }) };
  const answer = await api.send("GET", "/volumes", { what: "list volumes", signal, query, boundMs: bounds.workMs });
  return items(object(parseListing(answer.body, "list volumes"))["Volumes"]).map((volume) =>
    text(object(volume)["Name"]),
  );
}

export async function describeVolumes(
  api: EngineApi,
  signal: AbortSignal,
  names?: string | readonly string[],
): Promise<readonly EngineVolume[]> {
  if (typeof names === "string") return describeVolume(api, names, signal);
  const request = { what: "list volumes", signal, boundMs: bounds.workMs };
  const volumes = await api.send("GET", "/volumes", request);
  const isFiltered = names !== undefined && names.length <= filteredNamesMax;
  const query = { all: "1", ...(isFiltered && { filters: JSON.stringify({ volume: names }) }) };
  const containers = await api.send("GET", "/containers/json", { ...request, query });
  const all = parseVolumes(parseListing(volumes.body, request.what), parseListing(containers.body, request.what));
  const wanted = names && new Set(names);
  return all.filter(({ name }) => wanted?.has(name) ?? true);
}

async function describeVolume(api: EngineApi, name: string, signal: AbortSignal): Promise<readonly EngineVolume[]> {
  const request = { what: `inspect volume ${name}`, signal, boundMs: bounds.workMs };
  const volume = await ignoreNotFound(api.send("GET", path`/volumes/${name}`, request));
  if (volume === undefined) return [];
  const query = { all: "1", filters: JSON.stringify({ volume: [name] }) };
  const containers = await api.send("GET", "/containers/json", { ...request, query });
  return parseVolumes(
    { Volumes: [parseListing(volume.body, request.what)] },
    parseListing(containers.body, request.what),
  );
}

export async function createVolume(
  api: EngineApi,
  name: string,
  labels: Readonly<Record<string, string>>,
  signal: AbortSignal,
): Promise<void> {
  const body = { Name: name, Driver: "local", Labels: labels };
  await api.send("POST", "/volumes/create", {
    what: `create volume ${name}`,
    signal,
    body,
    boundMs: bounds.workMs,
  });
}

export async function removeVolume(api: EngineApi, name: string, signal: AbortSignal): Promise<void> {
  const request = { what: `remove volume ${name}`, signal, boundMs: bounds.workMs };
  const remove = () => ignoreNotFound(api.send("DELETE", path`/volumes/${name}`, request));
  await remove().catch(async (error: unknown) => {
    // Skep protects a volume from a prune with a container that mounts it. If that blocks the removal, it goes first.
    const wasProtected =
      isKind(error, "FailedPrecondition") && (await unprotectVolume(api, name, signal).catch(() => false));
    if (!wasProtected) throw error;
    await remove();
  });
}
