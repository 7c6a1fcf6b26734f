// Lets standalone containers join attachable networks. The engine gets the client's request with an address from the
// leader.

import { SwarmError, within } from "../../base/index.ts";
import {
  containerNameLabel,
  JsonObject,
  minVersion,
  type Network,
  objectAt,
  parseJson,
  printJson,
  withFields,
} from "../../docker/index.ts";
import { type Call, type HandlerResult, passToEngine } from "../call.ts";
import { collect } from "../collect.ts";
import { findNamedContainer } from "../container-names.ts";
import { type EngineContainer, type EngineEndpoint, engineContainer, isTask } from "../engine-container.ts";
import { asSwarmNetwork, namedBridge, relayToEngine } from "../engine-networks.ts";
import { type ApiResponse, done, textBody } from "../http.ts";
import { delegating, type Route } from "../route.ts";
import { containerWithAddresses, endpointWithAddress, type ReservedAddress, requestedEndpoints } from "./bodies.ts";
import { reserveAddress } from "./reserve.ts";
import { withoutInheritedPayloads } from "./volumes-from.ts";

export const attachRoutes: readonly Route[] = [
  delegating("POST", "/containers/create", ["create", "container", "admin"], create),
  delegating("POST", "/containers/{id}/start", ["update", "container", "admin"], start),
  delegating("POST", "/containers/{id}/restart", ["update", "container", "admin"], restart),
  delegating("POST", "/networks/{id}/connect", ["update", "container", "admin"], connect),
  delegating("POST", "/networks/{id}/disconnect", ["update", "container", "admin"], disconnect),
];

/** The bound for reading a changed container again. */
const refreshMs = 120_000;
/** The bound for connecting a stopped container to a new bridge. */
const prepareMs = 20_000;
/** From this API version on, each endpoint has its own MAC address. */
const endpointMacSince = "1.44";

async function create(call: Call): Promise<HandlerResult> {
  const requested = parseBodyOrEmpty(call);
  // A tool such as Watchtower that copies a Compose container gets the service's new container instead.
  const recreated = await call.shared.recreations.create(call.request, requested);
  if (recreated) return recreated;
  // `--volumes-from` must not pass on the secrets and configs of a task.
  const body = await withoutInheritedPayloads(call, requested);
  const addresses = new Map<string, ReservedAddress>();
  try {
    for (const [name, endpoint] of requestedEndpoints(body)) {
      const address = await reserveAddress(call, name, endpoint);
      if (address) addresses.set(name, address);
    }
    if (addresses.size === 0) {
      return body === requested
        ? passToEngine
        : await relayToEngine(call, "POST", "/containers/create", printJson(body));
    }
    const { apiVersion } = await call.shared.engineProbe.known();
    // For an older client, a newer engine reads the container's `MacAddress`, and not that of each endpoint.
    const hasOneMac = hasEndpointMac(apiVersion) && !hasEndpointMac(call.version);
    return await send(call, "/containers/create", containerWithAddresses(body, addresses, hasOneMac));
  } finally {
    for (const address of addresses.values()) address.release();
  }
}

/** A container with published ports counts as started when the ports answer. */
async function start(call: Call): Promise<HandlerResult> {
  if (!(await prepareStart(call))) return passToEngine;
  const { clock, node } = call.shared.modules;
  const answer = await relayToEngine(call, "POST", `/containers/${encodeURIComponent(call.id)}/start`);
  await within(clock, prepareMs, async (signal) => node.attacher?.()?.refresh(call.id, signal)).catch(() => undefined);
  return answer;
}

/** Prepares a restart. A stop may take any time, so the engine answers by itself. The ports follow its events. */
async function restart(call: Call): Promise<HandlerResult> {
  await prepareStart(call);
  return passToEngine;
}

/**
 * Reconnects a stopped container whose overlay networks have new bridges on this node. True: it is in an overlay
 * network and publishes ports. If the preparation fails, the engine's response says what is wrong.
 */
function prepareStart({ shared, id }: Call): Promise<boolean | undefined> {
  const { clock, node } = shared.modules;
  return within(clock, prepareMs, async (signal) => node.attacher?.()?.prepareStart(id, signal)).catch(() => false);
}

async function connect(call: Call): Promise<HandlerResult> {
  const body = parseBodyOrEmpty(call);
  const name = containerIn(body);
  // A tool such as Watchtower reconnects the container that `create` gave it, which is in its networks already.
  if (call.shared.recreations.isRecent(name)) return done();
  const container = await engineContainer(call, name);
  if (!container && (await hasComposeName(call, name))) throw joinRefusal(name, true);
  const bridge = container && (await namedBridge(call, call.id));
  const before = bridge && endpointIn(container, bridge);
  if (before && container.State?.Running && !isTask(container)) {
    const shown = container.Name?.slice(1) ?? name;
    const network = asSwarmNetwork(bridge).Name;
    throw new SwarmError("AlreadyExists", `${shown} is already attached to network ${network}`);
  }
  const endpoint = withAddressOf(before, objectAt(body, "EndpointConfig"));
  const address = await reserveAddress(call, call.id, endpoint);
  if (!address) return passToEngine;
  try {
    if (isTask(container)) throw joinRefusal(name, isOfProject(container));
    const path = `/networks/${encodeURIComponent(address.bridge)}`;
    const rewritten = withFields(body, { EndpointConfig: endpointWithAddress(endpoint, address) });
    if (!before) return await send(call, `${path}/connect`, rewritten, name);
    return await replaceEndpoint(call, path, rewritten, before);
  } finally {
    address.release();
  }
}

function joinRefusal(name: string, isOfProject: boolean): SwarmError {
  const fix = isOfProject ? `add the network to its ${inFile}` : "use service update --network-add";
  return new SwarmError("PermissionDenied", `${name} belongs to a service: ${fix}`);
}

const inFile = `"networks" in the Compose file, and repeat your 'up'`;
const isOfProject = (container: EngineContainer | undefined) =>
  isTask(container) && containerNameLabel in (container?.Config?.Labels ?? {});

async function hasComposeName({ shared }: Call, name: string): Promise<boolean> {
  const found = await findNamedContainer(name.replace(/^\//, ""), shared.modules);
  return found !== undefined && found !== "foreign";
}

function endpointIn({ NetworkSettings: settings }: EngineContainer, bridge: Network): EngineEndpoint | undefined {
  return Object.entries(settings?.Networks ?? {}).find(([key]) => key === bridge.Name || key === bridge.Id)?.[1];
}

/** Adds the earlier address. A stopped container keeps its address, unless the client asks for another address. */
function withAddressOf(before: EngineEndpoint | undefined, endpoint: JsonObject): JsonObject {
  const ipam = objectAt(endpoint, "IPAMConfig");
  if (!before || ipam.field("IPv4Address") || ipam.field("IPv6Address")) return endpoint;
  return withFields(endpoint, { IPAMConfig: withFields(ipam, { IPv4Address: before.IPAMConfig?.IPv4Address }) });
}

/**
 * Disconnects a stopped container, and connects it with new settings. The engine ignores new settings for a network
 * that a stopped container has. After a refusal the old settings return.
 */
async function replaceEndpoint(
  call: Call,
  path: string,
  body: JsonObject,
  before: EngineEndpoint,
): Promise<ApiResponse> {
  const Container = containerIn(body);
  const left = await relayToEngine(call, "POST", `${path}/disconnect`, JSON.stringify({ Container }));
  if (left.status >= 300) return left;
  const answer = await send(call, `${path}/connect`, body, Container);
  if (answer.status >= 300) {
    await relayToEngine(call, "POST", `${path}/connect`, JSON.stringify({ Container, EndpointConfig: before }));
  }
  return answer;
}

async function disconnect(call: Call): Promise<HandlerResult> {
  if (call.shared.recreations.isRecent(containerIn(parseBodyOrEmpty(call)))) return done();
  const bridge = await namedBridge(call, call.id);
  if (!bridge) return passToEngine;
  const body = parseBodyOrEmpty(call);
  const container = containerIn(body);
  const found = await engineContainer(call, container);
  const isCompose = found ? isOfProject(found) : await hasComposeName(call, container);
  if (isCompose || isTask(found)) {
    const stays = `service containers cannot be disconnected from network ${asSwarmNetwork(bridge).Name}`;
    throw new SwarmError(
      "PermissionDenied",
      `${stays}: ${isCompose ? `remove it from the service's ${inFile}` : "use service update --network-rm"}`,
    );
  }
  return send(call, `/networks/${encodeURIComponent(bridge.Name)}/disconnect`, body, container);
}

/** Answers once this node knows the container's new networks. Without `container`, the engine's response names it. */
async function send(call: Call, path: string, body: JsonObject, container?: string): Promise<ApiResponse> {
  const { modules, aliases } = call.shared;
  const answer = await relayToEngine(call, "POST", path, printJson(body));
  const text = await collect(answer.body);
  if (answer.status >= 300) {
    await aliases.refresh().catch(() => undefined);
    // The engine's error names its bridges, but the user knows them by the names of the swarm's networks.
    return { ...answer, body: textBody(text.replace(/[\w.-]+/g, (word) => aliases.nameOf(word))) };
  }
  const id = container ?? (JSON.parse(text) as { readonly Id: string }).Id;
  await within(modules.clock, refreshMs, async (signal) => modules.node.attacher()?.refresh(id, signal));
  return { ...answer, body: textBody(text) };
}

/** Empty for a malformed body, which the engine refuses in its own words. */
function parseBodyOrEmpty({ request }: Call): JsonObject {
  try {
    const isJson = /^application\/json\b/i.test(request.headers["content-type"] ?? "");
    const body = isJson && parseJson(Buffer.from(request.body).toString());
    return body instanceof JsonObject ? body : new JsonObject([]);
  } catch {
    return new JsonObject([]);
  }
}

function containerIn(body: JsonObject): string {
  const container = body.field("Container");
  return typeof container === "string" ? container : "";
}

function hasEndpointMac(version: string): boolean {
  return minVersion(version, endpointMacSince) === endpointMacSince;
}
