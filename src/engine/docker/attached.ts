// Reads the engine's JSON of standalone containers that are attached to overlay networks, and of tasks with host ports.

import { type AttachedContainer, type AttachedEndpoint, attachmentOption } from "../attached.ts";
import { mayPublish, parsePublishedPorts } from "./bindings.ts";
import { items, type JsonObject, object, text } from "./json.ts";

/** The ids in `GET /containers/json` that need an inspection. The lists of older engines have no driver options. */
export function attachedCandidateIds(list: unknown): readonly string[] {
  // Keeps standalone containers and tasks with published ports, if they asked for a fixed IP address.
  return items(list)
    .map(object)
    .filter((json) => !("com.docker.swarm.task.id" in object(json["Labels"])) || mayPublish(json))
    .filter((json) => endpointsIn(json).some((endpoint) => requestedIp(endpoint) !== ""))
    .map((json) => text(json["Id"]));
}

/** Parses the body of `GET /containers/{id}/json`. */
export function parseAttachedContainer(value: unknown): AttachedContainer {
  const json = object(value);
  const state = object(json["State"]);
  const id = text(json["Id"]);
  const resolvConf = text(json["ResolvConfPath"]);
  const isRunning = state["Running"] === true && state["Restarting"] !== true;
  return {
    id,
    name: text(json["Name"]).replace(/^\//, ""),
    hostname: text(object(json["Config"])["Hostname"]),
    isRunning,
    labels: object(object(json["Config"])["Labels"]),
    nameservers: items(object(json["HostConfig"])["Dns"]).map(text),
    resolvConf: resolvConf.endsWith(`/${id}/resolv.conf`) ? resolvConf : undefined,
    // `SandboxKey` names a mount of the engine, which is an empty file here if the engine has its own mount namespace.
    namespace: `/proc/${Number(state["Pid"])}/ns/net`,
    networkCount: endpointsIn(json).length,
    endpoints: endpointsIn(json).flatMap(parseAttachedEndpoint),
    published: parsePublishedPorts(json, isRunning),
  };
}

function endpointsIn(container: JsonObject): readonly JsonObject[] {
  return Object.values(object(object(container["NetworkSettings"])["Networks"])).map(object);
}

function requestedIp(endpoint: JsonObject): string {
  return text(object(endpoint["IPAMConfig"])["IPv4Address"]);
}

/** The fields of an endpoint that the user set. The engine fills in the others. */
const settings = ["IPAMConfig", "Links", "Aliases", "DriverOpts", "GwPriority"];

function parseAttachedEndpoint(json: JsonObject): readonly AttachedEndpoint[] {
  // Skep marks the endpoints of its overlay networks with a driver option, `NETWORK ID/KEY`. Others are skipped.
  const mark = text(object(json["DriverOpts"])[attachmentOption]);
  const [, networkId, key] = /^([0-9a-z]{1,64})\/([0-9a-z]{1,64})$/.exec(mark) ?? [];
  const ip = requestedIp(json);
  if (networkId === undefined || key === undefined || !/^[\d.]{7,15}$/.test(ip)) return [];
  const config = Object.fromEntries(settings.flatMap((name) => (json[name] ? [[name, json[name]]] : [])));
  const aliases = items(json["Aliases"]).map(text);
  return [{ networkId, key, ip, mac: text(json["MacAddress"]), aliases, bridge: text(json["NetworkID"]), config }];
}
