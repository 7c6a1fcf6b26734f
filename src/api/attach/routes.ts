// Lets plain containers join attachable networks. The engine gets the client's request with an address from the leader.

import { SwarmError } from "../../base/index.js";
import { earlier, JsonObject, objectAt, parseJson, printJson, withFields } from "../../docker/index.js";
import { askEngine } from "../ask-engine.js";
import { type Answer, type Call, here, passOn, type RouteSpec } from "../call.js";
import { collect } from "../collect.js";
import { asOverlay, isTaskContainer, namedBridge } from "../engine-networks.js";
import { type ApiResponse, jsonHeaders, textBody } from "../http.js";
import { within } from "../within.js";
import { containerWithAddresses, endpointsOf, endpointWithAddress, type ReservedAddress } from "./bodies.js";
import { reserveAddress } from "./reserve.js";

export const attachRoutes: readonly RouteSpec[] = [
  here("POST", "/containers/create", create),
  here("POST", "/networks/{id}/connect", connect),
  here("POST", "/networks/{id}/disconnect", disconnect),
];

/** The bound for the engine's work. It continues when the client leaves, because the container may then exist. */
const engineMs = 120_000;
/** From this API version on, each endpoint has its own MAC address. */
const endpointMacSince = "1.44";

async function create(call: Call): Promise<Answer> {
  const body = bodyOf(call);
  const addresses = new Map<string, ReservedAddress>();
  try {
    for (const [name, endpoint] of endpointsOf(body)) {
      const address = await reserveAddress(call, name, endpoint);
      if (address) addresses.set(name, address);
    }
    if (addresses.size === 0) return passOn;
    const { apiVersion } = await call.shared.probe.known();
    const hasOneMac = hasEndpointMac(apiVersion) && !hasEndpointMac(call.version);
    return await send(call, "/containers/create", containerWithAddresses(body, addresses, hasOneMac));
  } finally {
    for (const address of addresses.values()) address.release();
  }
}

async function connect(call: Call): Promise<Answer> {
  const body = bodyOf(call);
  const endpoint = objectAt(body, "EndpointConfig");
  const container = containerIn(body);
  const address = await reserveAddress(call, call.id, endpoint);
  if (!address) return passOn;
  try {
    if (await isTaskContainer(call, container)) {
      throw new SwarmError("PermissionDenied", `${container} belongs to a service: use service update --network-add`);
    }
    const rewritten = withFields(body, { EndpointConfig: endpointWithAddress(endpoint, address) });
    return await send(call, `/networks/${encodeURIComponent(address.bridge)}/connect`, rewritten, container);
  } finally {
    address.release();
  }
}

async function disconnect(call: Call): Promise<Answer> {
  const bridge = await namedBridge(call, call.id);
  if (!bridge) return passOn;
  const body = bodyOf(call);
  const container = containerIn(body);
  if (await isTaskContainer(call, container)) {
    const stays = `containers of services stay in network ${asOverlay(bridge).Name}`;
    throw new SwarmError("PermissionDenied", `${stays}: use service update --network-rm`);
  }
  return send(call, `/networks/${encodeURIComponent(bridge.Name)}/disconnect`, body, container);
}

/** Answers once this node knows the container's new networks. Without `container`, the engine's answer names it. */
function send(call: Call, path: string, body: JsonObject, container?: string): Promise<ApiResponse> {
  const { clock, node } = call.shared.modules;
  return within(clock, engineMs, async (signal) => {
    const request = { method: "POST", path, query: call.request.query, json: printJson(body), signal };
    const { status, body: stream } = await askEngine(call, request);
    const text = await collect({ kind: "stream", stream });
    if (status < 300) await node.attacher?.()?.refresh(container ?? (JSON.parse(text) as { Id: string }).Id, signal);
    return { status, headers: text === "" ? {} : jsonHeaders, body: textBody(text) };
  });
}

/** Empty for a malformed body, which the engine refuses in its own words. */
function bodyOf({ request }: Call): JsonObject {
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
  return earlier(version, endpointMacSince) === endpointMacSince;
}
