// Answers a task's socket on a worker. The task sees the swarm as on a manager, and the engine of its own node.

import { isKind, messageOf, within } from "../../base/index.ts";
import { type Info, type Network, toJson } from "../../docker/index.ts";
import { collect } from "../collect.ts";
import { type ApiRequest, type ApiResponse, errorResponse, jsonText } from "../http.ts";
import type { ApiModules, SwarmNode } from "../modules.ts";
import type { Route } from "../route.ts";

/** Sends a request to a manager in the name of the task. */
export type Relay = (request: ApiRequest) => Promise<ApiResponse>;

/** The headers that routes read. All others stay behind, so that a task cannot name another caller. */
const relayedHeaders = ["accept", "content-type", "skep-consistency", "x-registry-auth"] as const;
/** After this time `/info` answers without the swarm's part. */
const infoTimeoutMs = 3_000;

/** Undefined: the caller is no task, or this node answers for the swarm itself. */
export function relayFor({ caller }: ApiRequest, node: SwarmNode): Relay | undefined {
  if (caller.kind !== "task" || caller.via !== undefined) return undefined;
  const state = node.state();
  const send = node.relayTask?.bind(node);
  if (send === undefined || (state.local === "active" && state.manager === "ready")) return undefined;
  return (request) =>
    send(caller.taskId, { ...request, headers: routeHeaders(request) }).catch((error: unknown) => {
      if (isKind(error, "ResourceExhausted")) return errorResponse(429, messageOf(error));
      throw error;
    });
}

/** Whether another node sent the request for one of its tasks. That node adds the part of its own engine. */
export function isRelayed({ caller }: ApiRequest): boolean {
  return caller.kind === "task" && caller.via !== undefined;
}

export function routeHeaders({ headers }: Pick<ApiRequest, "headers">): ApiRequest["headers"] {
  return Object.fromEntries(relayedHeaders.map((name) => [name, headers[name]]));
}

/** Whether a route only reads the engine of the node that gets the request. */
export function readsOwnEngine({ where, permission, object, path }: Route): boolean {
  const isOfEngine = object === "engine" || object === "container" || object === "volume";
  return where !== "leader" && permission === "view" && isOfEngine && path !== "/info";
}

/**
 * `local` answers the request on this node with the role viewer. A request that the role does not permit is relayed
 * too, so that the audit trail has the refusal.
 */
export async function answerOnWorker(
  request: ApiRequest,
  route: Route,
  { relay, local, clock }: { relay: Relay; local: () => Promise<ApiResponse>; clock: ApiModules["clock"] },
): Promise<ApiResponse> {
  if (route.path === "/_ping") return asManager(await local());
  if (readsOwnEngine(route)) return local();
  switch (`${route.method} ${route.path}`) {
    case "GET /events":
      // The handler adds the swarm's events from a manager.
      return local();
    case "GET /info": {
      const ask = (signal: AbortSignal) => relay({ ...request, closed: () => signal }).then(jsonOf<Info>);
      const [own, managers] = await Promise.all([
        local(),
        within(clock, infoTimeoutMs, ask, request.closed()).catch(() => undefined),
      ]);
      return withSwarmOf(own, managers);
    }
    case "GET /networks":
      return withOwnNetworks(await relay(request), local);
    case "GET /networks/{id}":
      return swarmNetworkOrOwn(await relay(request), local);
    default:
      return relay(request);
  }
}

/** Marks a ping as a manager's. Clients offer the swarm's commands only if the daemon is a manager. */
function asManager(ping: ApiResponse): ApiResponse {
  return ping.status === 200 ? { ...ping, headers: { ...ping.headers, Swarm: "active/manager" } } : ping;
}

async function withSwarmOf(own: ApiResponse, managers: Info | undefined): Promise<ApiResponse> {
  const info = managers && (await jsonOf<Info>(own));
  if (!managers || !info) return own;
  const { NodeID, NodeAddr } = info.Swarm;
  return jsonText(toJson({ ...info, Swarm: { ...managers.Swarm, NodeID, NodeAddr } }));
}

/** Adds this engine's networks to the swarm's. Those are shown even if the engine is silent, as on a manager. */
async function withOwnNetworks(managers: ApiResponse, local: () => Promise<ApiResponse>): Promise<ApiResponse> {
  const all = await jsonOf<readonly Network[]>(managers);
  if (all === undefined) return managers;
  const own = await local()
    .then(jsonOf<readonly Network[]>)
    .catch(() => undefined);
  return jsonText(toJson([...all.filter(isOfSwarm), ...(own ?? []).filter((network) => !isOfSwarm(network))]));
}

async function swarmNetworkOrOwn(managers: ApiResponse, local: () => Promise<ApiResponse>): Promise<ApiResponse> {
  if (managers.status !== 200) return managers.status === 404 ? local() : managers;
  const text = await collect(managers.body);
  return isOfSwarm(JSON.parse(text) as Network) ? jsonText(text.trimEnd()) : local();
}

function isOfSwarm({ Scope }: Network): boolean {
  return Scope === "swarm";
}

/** Undefined: the response is an error, and its body was not read. */
async function jsonOf<T>({ status, body }: ApiResponse): Promise<T | undefined> {
  return status === 200 ? (JSON.parse(await collect(body)) as T) : undefined;
}
