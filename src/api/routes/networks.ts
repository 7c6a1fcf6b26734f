// /networks: shows the swarm's networks and those of this node's engine in one list. For a single network, it asks the
// side to which the network belongs. On each engine, a *bridge* network with a label stands in for an overlay network.

import { SwarmError } from "../../base/index.ts";
import { decodeNetwork, isBelow, type Network, toJson } from "../../docker/index.ts";
import { hasPermission, nodeLocalLabel, permissionDenied } from "../../model/index.ts";
import { delegated } from "../access/deployer-rules.ts";
import { waitForDetachReports } from "../attach/departures.ts";
import { type Call, type HandlerResult, passToEngine } from "../call.ts";
import { collect } from "../collect.ts";
import { readBody } from "../decode/body.ts";
import { Query } from "../decode/query.ts";
import {
  asSwarmNetwork,
  engineNetwork,
  engineNetworks,
  findBridge,
  namedBridge,
  type PruneReport,
  pruneEngine,
  relayToEngine,
} from "../engine-networks.ts";
import { Filters, readFilters } from "../filters.ts";
import { type ApiResponse, jsonText } from "../http.ts";
import { createUnlessGlobal, mayBeLegacyPlugin, refuseLegacyPlugin } from "../legacy-plugins.ts";
import { limited } from "../limited/limit.ts";
import { swarmNameOf } from "../local-networks.ts";
import { matchesNetworkFilters, networkFilterKeys } from "../network-filters.ts";
import { forCaller } from "../redact/engine-reads.ts";
import { network as networkRule } from "../redact/engine-rules.ts";
import { delegating, here, type LeaderRoute, type Route } from "../route.ts";
import { overlayLabel, swarmIdOf } from "../swarm-ids.ts";
import { swarmNetwork } from "../swarm-network.ts";
import { invalid, notInSwarm } from "../texts.ts";
import { callLeader } from "../to-leader.ts";
import { swarmNetworks } from "./swarm-networks.ts";

export const networkRoutes: readonly Route[] = [
  here("GET", "/networks", ["read", "network", "view"], list),
  { ...here("GET", "/networks/{id}", ["read", "network", "view"], inspect), redact: networkRule },
  delegating("POST", "/networks/create", ["create", "network", "deploy", delegated], create),
  delegating("POST", "/networks/prune", ["prune", "network", "deploy", delegated], prune),
  delegating("DELETE", "/networks/{id}", ["remove", "network", "deploy", delegated], remove),
];

/** The swarm's networks come first, as in Docker. */
async function list(call: Call): Promise<HandlerResult> {
  const filters = Filters.parse(call.query.get("filters"), networkFilterKeys);
  const engines = await engineNetworks(call, call.request.query).catch((error: unknown) => {
    // On a manager the swarm's networks are shown even if the engine does not respond.
    if (isManager(call)) return { found: [] };
    throw error;
  });
  if ("refusal" in engines) return engines.refusal;
  const ofLeader = await listAtLeader(call);
  const own = engines.found.filter((network) => swarmIdOf(network) === undefined);
  const ofEngine = ofLeader ? own : [...(await localSwarmNetworks(call, filters)), ...own];
  const shown = ofEngine.map((network) => forCaller(call, networkRule, toJson(network)));
  return jsonText(`[${[...(ofLeader ?? []).map(toJson), ...shown].join(",")}]`);
}

/** Undefined if this node cannot ask the leader. Docker then lists the node's own networks, too. */
async function listAtLeader(call: Call): Promise<readonly Network[] | undefined> {
  if (!isManager(call)) return undefined;
  try {
    const { status, body } = await requestLeader(call, swarmNetworks.list, { query: call.request.query });
    return status === 200 ? (JSON.parse(await collect(body)) as readonly Network[]) : [];
  } catch (error) {
    if (error instanceof SwarmError && error.kind === "Unavailable") return undefined;
    throw error;
  }
}

/** The swarm's networks that this node's engine has. */
async function localSwarmNetworks(call: Call, filters: Filters): Promise<readonly Network[]> {
  const all = await engineNetworks(call, "");
  if ("refusal" in all) return [];
  return all.found
    .filter((network) => swarmIdOf(network) !== undefined)
    .map(asSwarmNetwork)
    .filter(({ Id: id, Name: name, Driver: driver, Labels: labels }) =>
      matchesNetworkFilters({ id, name, driver, labels: labels ?? {}, isUsed: () => true }, filters),
    );
}

async function inspect(call: Call): Promise<HandlerResult> {
  const scope = call.query.get("scope");
  const isVerbose = call.query.flag("verbose");
  if (scope === "swarm") {
    return inspectAtLeader(call, (await swarmNameOf(call.shared, call.id)) ?? call.id, isVerbose);
  }
  const { id, bridge } = await findOwner(call);
  if (id === undefined) return passToEngine;
  // The network belongs to the swarm, but the client has asked for another scope, such as `local`.
  if (scope !== "") throw new SwarmError("NotFound", `network ${call.id} not found`);
  return isManager(call) || bridge === undefined
    ? inspectAtLeader(call, id, isVerbose)
    : jsonText(forCaller(call, networkRule, toJson(asSwarmNetwork(bridge))));
}

/** Adds the containers that this node's engine has in the network. */
async function inspectAtLeader(call: Call, id: string, isVerbose: boolean): Promise<ApiResponse> {
  const state = call.shared.modules.node.state();
  const nodeId = "nodeId" in state ? state.nodeId : "";
  const query = `node=${nodeId}&verbose=${isVerbose}&status=${!isBelow(call.version, "1.52")}`;
  const answer = await requestLeader(call, swarmNetworks.inspect, { id, query });
  if (answer.status !== 200) return answer;
  const network = JSON.parse(await collect(answer.body)) as Network;
  const label = network.Driver === "overlay" ? overlayLabel : nodeLocalLabel;
  const bridge = await findBridge(call, network.Id, label).catch(() => undefined);
  // The node's own endpoint ends a moment after its last container. Compose would keep a network that lists it.
  const isUsed = network.Ingress || Object.keys(bridge?.Containers ?? {}).length > 0;
  const hasList = Boolean(bridge || network.Containers);
  const all = hasList ? { ...bridge?.Containers, ...(isUsed && network.Containers) } : null;
  return {
    ...jsonText(toJson({ ...network, Containers: all })),
    headers: answer.headers,
  };
}

async function create(call: Call): Promise<HandlerResult> {
  const { name, driver, scope, spec, configOnly } = decodeNetwork(readBody(call.request, "CreateRequest"));
  const isOverlay = driver === "overlay";
  const isSwarmScoped = isOverlay || scope === "swarm" || spec.ingress;
  if (configOnly || !isSwarmScoped) {
    // The engine does not know all networks of the swarm.
    if (swarmNetwork(call, name)?.name === name) throw nameConflictError(name);
    if (!hasPermission(call.rights, "admin"))
      throw permissionDenied(
        "creating a local network needs the role admin: use the overlay driver",
        "needs-role-admin",
      );
    // A legacy plugin's driver may have global scope, which shows only once the engine has created the network.
    const mayBeGlobal = !configOnly && isInSwarm(call) && (await mayBeLegacyPlugin(call, driver));
    return mayBeGlobal ? createUnlessGlobal(call, driver) : passToEngine;
  }
  if (isOverlay && scope === "local") {
    throw new SwarmError("PermissionDenied", "cannot downgrade network scope for overlay networks");
  }
  // Docker responds with 403 here, unlike in the other calls that need a manager.
  if (!isManager(call)) throw new SwarmError("PermissionDenied", notInSwarm);
  await refuseLegacyPlugin(call, driver);
  const taken = await engineNetwork(call, name).catch(() => undefined);
  const namesake = taken && "found" in taken ? taken.found : undefined;
  if (namesake?.Name === name && swarmIdOf(namesake) === undefined) throw nameConflictError(name);
  return requestLeader(call, swarmNetworks.create);
}

async function remove(call: Call): Promise<HandlerResult> {
  const { id, bridge } = await findOwner(limited(call));
  // The network remained when the node left its swarm.
  if (bridge && !isInSwarm(call) && hasPermission(call.rights, "admin"))
    return relayToEngine(call, "DELETE", `/networks/${bridge.Id}`);
  if (id === undefined) return passToEngine;
  const here = await findBridge(call, id).catch(() => undefined);
  if (here) await waitForDetachReports(call, here);
  return requestLeader(call, swarmNetworks.remove, { id });
}

interface Owner {
  /** The id of the swarm's network; undefined: the network is the engine's, or does not exist. */
  readonly id: string | undefined;
  /** The network's bridge on this node's engine. */
  readonly bridge?: Network;
}

/** Finds a network in the swarm or the engine. Full ids and names take precedence over id prefixes, on both sides. */
async function findOwner(call: Call): Promise<Owner> {
  const { id: input } = call;
  const known = swarmNetwork(call, input);
  const engineResult = await engineNetwork(call, input).catch(() => undefined);
  const found = engineResult && "found" in engineResult ? engineResult.found : undefined;
  const swarmId = found && swarmIdOf(found);
  // The engine has a network of its own with the same name.
  if (found && !swarmId && found.Name === known?.name) throw ambiguous(call);
  if (known) return { id: known.id };
  if (found) return swarmId ? { id: swarmId, bridge: found } : { id: undefined };
  const isUnknown = engineResult !== undefined && "refusal" in engineResult && engineResult.refusal.status === 404;
  if (!isUnknown) return { id: undefined };
  // The engine does not know the input, so the leader looks it up, and reports a miss.
  if (isManager(call)) return { id: input };
  const bridge = await namedBridge(call, input);
  return bridge ? { id: swarmIdOf(bridge), bridge } : { id: undefined };
}

/** Removes the swarm's unused networks, then the engine's. */
async function prune(call: Call): Promise<HandlerResult> {
  const { query } = call.request;
  const filters = readFilters(call.query.get("filters") || "{}");
  const names: string[] = [];
  if (isManager(call)) {
    const { status, body } = await requestLeader(call, swarmNetworks.prune, { query });
    if (status === 200) names.push(...((JSON.parse(await collect(body)) as PruneReport).NetworksDeleted ?? []));
  }
  if (!hasPermission(call.rights, "admin"))
    return jsonText(toJson({ NetworksDeleted: names.length > 0 ? names : null }));
  // Keeps bridges of overlay networks, even without containers. Several values of `label!` exclude a network only if it
  // has all of them.
  const others =
    "label!" in filters || !isInSwarm(call) ? query : queryWith(query, { ...filters, "label!": [overlayLabel] });
  const engines = await pruneEngine(call, others);
  if ("refusal" in engines && names.length === 0) return engines.refusal;
  const local = "found" in engines ? engines.found.NetworksDeleted : undefined;
  const all = [...names, ...(local ?? [])];
  return jsonText(toJson({ NetworksDeleted: all.length > 0 ? all : null }));
}

function queryWith(query: string, filters: Readonly<Record<string, readonly string[]>>): string {
  const changed = new URLSearchParams(query);
  changed.set("filters", JSON.stringify(filters));
  return changed.toString();
}

function isInSwarm({ shared }: Call): boolean {
  return shared.modules.node.state().local !== "inactive";
}

function isManager({ shared }: Call): boolean {
  const state = shared.modules.node.state();
  return state.local === "active" && state.manager !== "no";
}

async function requestLeader(call: Call, route: LeaderRoute, { id = "", query = "" } = {}): Promise<ApiResponse> {
  const request = { ...call.request, path: route.path.replace("{id}", encodeURIComponent(id)), query };
  const answer = await callLeader({ ...call, id, query: new Query(query), request }, route);
  if ("passToEngine" in answer) throw new SwarmError("Internal", "the leader does not forward requests to its engine");
  // The leader has recorded the change.
  return { ...answer, logFields: [] };
}

function nameConflictError(name: string): SwarmError {
  return new SwarmError("AlreadyExists", `network with name ${name} already exists`);
}

function ambiguous({ id, request }: Call): SwarmError {
  const matches = "2 matches found based on name";
  const text = `network ${id} is ambiguous`;
  return invalid(request.method === "GET" ? `${matches}: ${text}` : `${text} (${matches})`);
}
