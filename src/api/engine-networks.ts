// The networks of this node's engine. For each overlay network of this node the engine has a bridge. Clients see the
// overlay network instead.

import { errorMessageIn, within } from "../base/index.ts";
import { type Network, vxlanIdsOption } from "../docker/index.ts";
import { nodeLocalLabel } from "../model/index.ts";
import { requestEngine } from "./ask-engine.ts";
import type { Call } from "./call.ts";
import { withinEngineLimit } from "./collect.ts";
import { type ApiResponse, errorResponse, jsonHeaders, textBody } from "./http.ts";
import { isOfDockerSwarm, overlayIdOf, overlayLabel, swarmIdOf, withoutIdSuffix } from "./swarm-ids.ts";

export const taskLabel = "com.docker.swarm.task.id";
const bridgeOption = "com.docker.network.bridge.name";

/** The bound for a response: the engine has its networks in memory. */
const engineTimeoutMs = 5_000;
/** Longer, because the engine takes a fraction of a second for each network it removes. */
const pruneTimeoutMs = 60_000;
/** The bound for creating a container, or for changing a network. */
const changeTimeoutMs = 120_000;

/** The engine's response, or its refusal. */
type EngineResult<T> = { readonly found: T } | { readonly refusal: ApiResponse; readonly message: string };

export async function engineNetworks(call: Call, query: string): Promise<EngineResult<readonly Network[]>> {
  const result = await fetchFromEngine<readonly Network[]>(call, "GET", "/networks", query);
  return "found" in result ? { found: result.found.filter((network) => !isOfDockerSwarm(network)) } : result;
}

/** Finds a network by any name or id that the engine accepts. */
export async function engineNetwork(call: Call, input: string): Promise<EngineResult<Network>> {
  const result = await fetchFromEngine<Network>(call, "GET", `/networks/${encodeURIComponent(input)}`, "");
  if (!("found" in result && isOfDockerSwarm(result.found))) return result;
  const message = `network ${input} not found`;
  return { refusal: errorResponse(404, message), message };
}

export interface PruneReport {
  readonly NetworksDeleted: readonly string[] | null;
}

/** Prunes the engine's networks, unless it is in a Docker swarm, whose unused networks would go too. */
export async function pruneEngine(call: Call, query: string): Promise<EngineResult<PruneReport>> {
  const all = await fetchFromEngine<readonly Network[]>(call, "GET", "/networks", "");
  if ("found" in all && all.found.some(({ Scope }) => Scope === "swarm")) return { found: { NetworksDeleted: null } };
  return fetchFromEngine(call, "POST", "/networks/prune", query, pruneTimeoutMs);
}

/** The engine's side of a swarm network, with its containers; undefined if this node takes no part in the network. */
export async function findBridge(call: Call, networkId: string, label = overlayLabel): Promise<Network | undefined> {
  const filters = JSON.stringify({ label: { [`${label}=${networkId}`]: true } });
  const bridges = await engineNetworks(call, `filters=${encodeURIComponent(filters)}`);
  const [first] = "found" in bridges ? bridges.found : [];
  const bridge = first && (await engineNetwork(call, first.Id));
  return bridge && "found" in bridge ? bridge.found : undefined;
}

/** The engine's side of the swarm's network with this name, id or id prefix; undefined for any other network. */
export async function namedBridge(call: Call, input: string): Promise<Network | undefined> {
  const named = await engineNetwork(call, input);
  if ("found" in named) return swarmIdOf(named.found) ? named.found : undefined;
  const all = await engineNetworks(call, "");
  const ours = ("found" in all ? all.found : []).filter((network) => swarmIdOf(network) !== undefined);
  const byName = ours.filter((network) => asSwarmNetwork(network).Name === input);
  const [match, other] = byName.length > 0 ? byName : ours.filter((network) => swarmIdOf(network)?.startsWith(input));
  // A list has no containers.
  const whole = match && !other ? await engineNetwork(call, match.Id) : undefined;
  return whole && "found" in whole ? whole.found : undefined;
}

/** The swarm's network as far as the engine shows it. A node without the managers' rows has nothing else. */
export function asSwarmNetwork(bridge: Network): Network {
  const id = swarmIdOf(bridge);
  if (id === undefined) return bridge;
  if (overlayIdOf(bridge) === undefined) {
    const { [nodeLocalLabel]: _, ...labels } = bridge.Labels ?? {};
    return { ...bridge, Name: withoutIdSuffix(bridge.Name, id), Id: id, Scope: "swarm", Labels: labels };
  }
  // The name of the bridge's interface ends with the network's VXLAN ID.
  const vxlanId = bridge.Options?.[bridgeOption]?.replace(/^\D+/, "") ?? "";
  const configs = bridge.IPAM.Config ?? [];
  return {
    ...bridge,
    Name: withoutIdSuffix(bridge.Name, id),
    Id: id,
    Scope: "swarm",
    Driver: "overlay",
    IPAM: { ...bridge.IPAM, Config: configs.map(({ Subnet = "", Gateway = "" }) => ({ Subnet, Gateway })) },
    Options: { [vxlanIdsOption]: vxlanId },
    Labels: {},
  };
}

export async function fetchFromEngine<T>(
  call: Call,
  method: string,
  path: string,
  query: string,
  limitMs = engineTimeoutMs,
): Promise<EngineResult<T>> {
  return withinEngineLimit(
    call.shared.modules,
    limitMs,
    async (signal) => {
      const { status, text } = await requestEngine(call, { method, path, query, signal });
      if (status === 200) return { found: JSON.parse(text) as T };
      return { refusal: errorResponse(status, errorMessageIn(text) ?? text), message: errorMessageIn(text) ?? text };
    },
    call.request.closed(),
  );
}

/** The engine's response to a change. The call continues when the client leaves, because it may have had its effect. */
export function relayToEngine(call: Call, method: string, path: string, json?: string): Promise<ApiResponse> {
  return within(call.shared.modules.clock, changeTimeoutMs, async (signal) => {
    const request = { method, path, query: call.request.query, signal, ...(json !== undefined && { json }) };
    const { status, text } = await requestEngine(call, request);
    return { status, headers: text === "" ? {} : jsonHeaders, body: textBody(text) };
  });
}
