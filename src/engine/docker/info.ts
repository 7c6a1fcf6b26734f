// Turns the response of `GET /info` into the engine's description.

import { imageStoreSocketOf } from "../../base/index.ts";
import type { EngineInfo } from "../engine.ts";
import { count, items, type JsonObject, object, text } from "./json.ts";

export function parseInfo(value: unknown, apiVersion: string): EngineInfo {
  const json = object(value);
  const imageStoreSocket = imageStoreSocketOf(json);
  return {
    id: text(json["ID"]),
    hostname: text(json["Name"]),
    version: text(json["ServerVersion"]),
    apiVersion,
    architecture: text(json["Architecture"]),
    os: text(json["OSType"]),
    nanoCpus: count(json["NCPU"]) * 1e9,
    memoryBytes: count(json["MemTotal"]),
    labels: parseLabels(json["Labels"]),
    plugins: parsePlugins(json["Plugins"]),
    genericResources: items(json["GenericResources"]).flatMap(parseGenericResource),
    inSwarm: inSwarm(json["Swarm"]),
    hasLiveRestore: json["LiveRestoreEnabled"] === true,
    dataRoot: text(json["DockerRootDir"]),
    ...(imageStoreSocket !== undefined && { imageStoreSocket }),
    ...parseRemappedRoot(json),
  };
}

/**
 * Finds the mapped root. The engine tells the ids only in the name of its directory: `/var/lib/docker/100000.100000`.
 */
function parseRemappedRoot(json: JsonObject): Pick<EngineInfo, "remappedRoot"> {
  const isRemapped = items(json["SecurityOptions"]).map(text).includes("name=userns");
  const [, uid, gid] = /\/(\d+)\.(\d+)$/.exec(text(json["DockerRootDir"])) ?? [];
  return isRemapped && uid && gid ? { remappedRoot: { uid: Number(uid), gid: Number(gid) } } : {};
}

/** `["key=value", "flag"]`. */
function parseLabels(value: unknown): Record<string, string> {
  const out: Record<string, string> = {};
  for (const label of items(value).map(text)) {
    const at = label.indexOf("=");
    if (at < 0) out[label] = "";
    else out[label.slice(0, at)] = label.slice(at + 1);
  }
  return out;
}

/** `{Volume: ["local"], Network: […], Authorization: null, Log: […]}`. */
function parsePlugins(value: unknown): { type: string; name: string }[] {
  return Object.entries(object(value)).flatMap(([type, names]) =>
    [...new Set(items(names).map(text))].filter((name) => name !== "").map((name) => ({ type, name })),
  );
}

function parseGenericResource(value: unknown): EngineInfo["genericResources"] {
  const named = object(object(value)["NamedResourceSpec"]);
  const discrete = object(object(value)["DiscreteResourceSpec"]);
  if (text(named["Kind"]) !== "") return [{ kind: text(named["Kind"]), named: text(named["Value"]) }];
  if (text(discrete["Kind"]) !== "") return [{ kind: text(discrete["Kind"]), discrete: count(discrete["Value"]) }];
  return [];
}

/** True even if the engine is joining, locked or in an error state: its swarm could become active beside Skep's. */
function inSwarm(value: unknown): boolean {
  const state = text(object(value)["LocalNodeState"]);
  return state !== "" && state !== "inactive";
}
