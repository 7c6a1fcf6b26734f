// Turns a request into a response: decides who handles it and in which API version, and turns failures into responses.
//
// Each route says where it is served: `here` on this node, by the `leader`, or by this node's `engine`. A request
// arrives in one of three ways:
//
// - `handle`: a client's request for the cluster. It is authorized, audited, and answered here or through to-leader.ts.
// - `admit` and `passed`: a request for the engine. The server streams its bytes itself, so it asks before and reports
//   after.
// - `answer`: a request that another manager has forwarded. It is authorized again, for its original caller.
//
// The engine knows no roles. So for a caller who may not see the host, Skep makes the engine's reads itself, and
// redacts them.
//
// A `SwarmError` becomes a refusal with its status. Unless the client has aborted the request, any other error is a bug
// and becomes a 500. A broken invariant also ends the process.

import { type Histogram, InvariantError, messageOf, SwarmError } from "../base/index.ts";
import { checkVersionSupported, splitVersion, VersionTooOld, versionDefault } from "../docker/index.ts";
import type { Rights } from "../gen/skep/v1/access.ts";
import type { Control } from "../manager/control/index.ts";
import { hasPermission } from "../model/index.ts";
import { authorize, rightsOf } from "./access/authorize.ts";
import { requireRule } from "./access/confine.ts";
import { isBatch, storeBatch } from "./audit/outbox.ts";
import { type Asked, Recorder } from "./audit/recorder.ts";
import { inspectsImage, withComposeNameFirst } from "./build-tags.ts";
import { type Call, type HandlerResult, passToEngine, type SharedState } from "./call.ts";
import { type Caller, decodeCaller } from "./caller.ts";
import { logAction, withChangeLog } from "./changes.ts";
import { fetchText } from "./collect.ts";
import { changeHold, heldActions } from "./container-hold.ts";
import { findNamedContainer } from "./container-names.ts";
import { describesContainers, withSwarmNames } from "./container-networks.ts";
import { Recreations } from "./container-recreation.ts";
import { stateHandler } from "./container-state.ts";
import { Query } from "./decode/query.ts";
import { enginePath } from "./engine-path.ts";
import { type EngineFacts, EngineProbe } from "./engine-probe.ts";
import { SwarmEvents } from "./events/log.ts";
import {
  type ApiRequest,
  type ApiResponse,
  bytesOf,
  done,
  errorResponse,
  type ForwardedRequest,
  jsonText,
  refusal,
} from "./http.ts";
import { LeaderWatch } from "./leader-watch.ts";
import { limited, limitedSwarmOf, underLimit } from "./limited/limit.ts";
import type { ApiModules, ApiOptions, NotLeading } from "./modules.ts";
import { NetworkAliases } from "./network-aliases.ts";
import { readEngine } from "./redact/engine-reads.ts";
import { seesHost } from "./redact/sight.ts";
import { refuseHiddenValues } from "./redact/write-back.ts";
import { RegistryLookups } from "./registry-lookups.ts";
import { RemoteContainers, remoteExecPrefix } from "./remote-containers.ts";
import type { EngineRoute, LeaderRoute, LocalRoute, Route } from "./route.ts";
import { type Destination, Router } from "./router.ts";
import { routes } from "./routes/index.ts";
import { RowJsonCache } from "./rows.ts";
import { answerAsLeader, callLeader } from "./to-leader.ts";

/** Time between two checks for a leader while a call waits: short compared to an election. */
const leaderSearchPollMs = 5;
/**
 * Time between two checks for a new leader while a forwarded call waits. A lost leader usually shows up as a broken
 * connection.
 */
const forwardedPollMs = 50;

export class Api {
  readonly audit: Recorder;
  readonly #shared: SharedState;
  readonly #modules: ApiModules;
  readonly #remote = new RemoteContainers((request) => this.handle(request));
  readonly #router = new Router(routes);
  readonly #events = new WeakMap<Control, SwarmEvents>();
  readonly #requestDuration: Histogram;
  /** The headers of every response, kept until the engine's facts change. */
  #headers: Readonly<Record<string, string>> = {};
  #headersSource: EngineFacts | undefined;

  constructor(options: ApiOptions, modules: ApiModules) {
    const engineProbe = new EngineProbe(modules);
    this.#modules = modules;
    this.#requestDuration = modules.metrics.histogram(
      "skep_api_request_seconds",
      "Time to handle a cluster API request, excluding the time to send the response.",
      ["method", "status"],
    );
    const search = new LeaderWatch(leaderSearchPollMs, modules);
    const forwarded = new LeaderWatch(forwardedPollMs, modules);
    this.#shared = {
      options,
      modules,
      engineProbe,
      aliases: new NetworkAliases(modules),
      recreations: new Recreations(modules, (request, path) => this.#remote.ask(request, path)),
      registryLookups: new RegistryLookups(modules),
      search,
      forwarded,
      rows: new RowJsonCache(),
      redactedRows: new RowJsonCache(true),
      eventsOf: (control) => this.#eventLogFor(control),
    };
    this.audit = new Recorder(this.#shared);
    modules.node.onLeaderChange(() => this.#startEventLog());
  }

  /** Decides which side handles a request. The caller passes `engine` requests on, because it has their bytes. */
  destination(method: string, path: string): Destination | undefined {
    return this.#router.find(method, splitVersion(path).rest);
  }

  /**
   * For a path that may name a container of a Compose project: resolves with the path that the engine needs, or with a
   * handler if the request must go through the swarm. Undefined: the path names no container, or the caller has no role.
   */
  resolveName(
    method: string,
    path: string,
    caller: Caller,
  ): Promise<string | ((request: ApiRequest) => Promise<ApiResponse>)> | undefined {
    // For example, `/v1.47/containers/shop-db-1/stop`. The version and the action are optional.
    const [, version = "", kind, name = "", action = ""] =
      /^(\/v[\d.]+)?\/(containers|exec)\/(\w[\w.-]{0,254})(?:\/(\w+))?$/.exec(path) ?? [];
    if (kind === "exec" && name.startsWith(remoteExecPrefix))
      return Promise.resolve((request) => this.#remote.exec(request, name, action));
    const isCollectionRoute = /^(json|create|prune)$/.test(name);
    if (kind !== "containers" || isCollectionRoute || !this.#seesNames(caller)) return undefined;
    const changesState = method === "POST" && heldActions.includes(action);
    // A credential that is limited to some stacks finds names only in the part of the swarm that it may read.
    const { modules } = limitedSwarmOf(caller, this.#shared)?.shared ?? this.#shared;
    return findNamedContainer(name, modules, changesState).then((found) => {
      if (found === undefined) return path;
      if (found === "ambiguous")
        return async () =>
          errorResponse(409, `several services have the container name ${name}: use 'skep compose exec'`);
      // Services have this `container_name`, but their deployers are not entitled to it.
      if (found === "foreign")
        return async () =>
          errorResponse(
            404,
            `No such container: ${name}. A deployer's container name works only on a manager, and must start with the name of its stack: use 'skep compose exec'`,
          );
      const { task, isLocal, containerId } = found;
      const { node, clock } = this.#modules;
      // A start or a stop may have to change the container's service instead.
      const view = method === "POST" && (node.control() ?? node.localControl())?.view;
      const resolved = `${version}/containers/${containerId}${action && `/${action}`}`;
      const relay = isLocal
        ? (request: ApiRequest) => this.#relay({ ...request, path: resolved }, containerId, action)
        : undefined;
      const state = view && { view, clock, relay, ask: this.#remote.ask.bind(this.#remote) };
      const handler = state && stateHandler(action, found, state);
      if (handler) return handler;
      // The service has no container, so the engine gets the name unchanged.
      if (containerId === "") return path;
      // The container is on another node, or the exec comes from a client that is not on this node's own socket.
      const needsSwarm = !isLocal || (method === "POST" && action === "exec" && caller.kind !== "local");
      if (task && needsSwarm) return (request) => this.#remote.container(request, name, action, task.id);
      // A stop or a start of a local container must also tell this node whether to keep the container stopped.
      return changesState && relay && node.setHold ? relay : resolved;
    });
  }

  /** Every role may read the names. Any other caller gets the same refusal for each path. */
  #seesNames(caller: Caller): boolean {
    const { node, clock } = this.#modules;
    try {
      return hasPermission(rightsOf(caller, (node.control() ?? node.localControl())?.view, clock.now()), "view");
    } catch (error) {
      if (error instanceof SwarmError) return false;
      throw error;
    }
  }

  /** Stops or starts a task's container on this node, if the caller may. The node does not restart a stopped one. */
  async #relay(request: ApiRequest, containerId: string, action: string): Promise<ApiResponse> {
    const { method, path, query } = request;
    const destination = this.destination(method, path);
    const refused = destination ? this.admit(destination, request) : pageNotFound();
    if (refused) return refused;
    // `sent` replaces the action at the end of the path.
    const toEngine = async (sent: string): Promise<ApiResponse> => {
      const { status, text } = await fetchText(this.#modules.engine, {
        method,
        path: this.enginePath(path.replace(/\w+$/, sent)),
        query,
        signal: request.closed(),
      });
      return text.trim() === "" ? done(status) : jsonText(text.trim(), status);
    };
    try {
      const response = await changeHold({ action, containerId, request }, toEngine, this.#modules);
      this.passed(request, response.status);
      return response;
    } catch (error) {
      return this.#errorToResponse(request, error);
    }
  }

  /** Whether `handle` answers a request to the engine: a read by a caller that is not an admin. */
  redacts({ route }: Destination, caller: Caller): boolean {
    if (route.permission === "admin") return false;
    try {
      return !seesHost(this.#authorize(route, caller));
    } catch {
      // `handle` refuses the caller.
      return true;
    }
  }

  /** Checks and logs a request to the engine. Returns the refusal, or undefined if the request may pass. */
  admit({ route, id }: Destination, asked: Asked): ApiResponse | undefined {
    const { caller } = asked;
    try {
      this.#authorize(route, caller);
    } catch (error) {
      if (!(error instanceof SwarmError)) throw error;
      this.audit.failed(asked, { route, id }, refusal(error));
      return refusal(error);
    }
    logAction(route, { id }, caller, this.#shared);
    return undefined;
  }

  /** Records a request that the engine got. `status` is undefined if its response was not seen. */
  passed(asked: Asked, status: number | undefined): void {
    const destination = this.destination(asked.method, asked.path);
    if (destination) this.audit.passed(asked, destination, status);
  }

  enginePath(path: string): string {
    return enginePath(path, this.#shared.engineProbe.facts.apiVersion);
  }

  /** The change that the engine's response needs, if the engine answers with 200. */
  engineRewrite(method: string, path: string): ((text: string) => Promise<string>) | undefined {
    const { rest } = splitVersion(path);
    if (inspectsImage(method, rest)) return async (text) => withComposeNameFirst(text);
    if (!describesContainers(method, rest)) return undefined;
    return (text) => withSwarmNames(text, this.#shared);
  }

  /** The headers of every response except "page not found". */
  headers(): Readonly<Record<string, string>> {
    const { engineProbe, options } = this.#shared;
    const { facts } = engineProbe;
    if (facts !== this.#headersSource) {
      this.#headersSource = facts;
      this.#headers = { "Api-Version": engineProbe.advertised, "Skep-Version": options.version, ...facts.headers };
    }
    return this.#headers;
  }

  /** Answers a request of the cluster's API. Never rejects: a failure becomes a response. */
  async handle(request: ApiRequest): Promise<HandlerResult> {
    const { clock } = this.#modules;
    const startedAt = clock.monotonic();
    const answer = await this.#answer(request);
    if (!("passToEngine" in answer) && answer.status >= 400) {
      const destination = this.destination(request.method, request.path);
      if (destination) this.audit.failed(request, destination, answer);
    }
    const status = "passToEngine" in answer ? "passed" : String(answer.status);
    this.#requestDuration.observe((clock.monotonic() - startedAt) / 1000, { method: request.method, status });
    return answer;
  }

  /**
   * Answers a request that another manager forwarded, if this node leads. It is never forwarded again. Never rejects: a
   * refusal is a response. But if this node loses the leadership meanwhile, there is no response.
   */
  async answer(forwarded: ForwardedRequest): Promise<ApiResponse | NotLeading> {
    const request = { ...forwarded, caller: decodeCaller(forwarded.headers) };
    try {
      if (isBatch(forwarded, request.caller)) return await storeBatch(forwarded, this.#modules.node);
      const { call, route } = this.#route(request) ?? {};
      if (call === undefined || route?.where !== "leader") return pageNotFound();
      const answer = await answerAsLeader(call, route);
      return "passToEngine" in answer ? pageNotFound() : answer;
    } catch (error) {
      return this.#errorToResponse(request, error);
    }
  }

  async #answer(request: ApiRequest): Promise<HandlerResult> {
    try {
      this.#startEventLog();
      if (request.method === "OPTIONS") return done();
      const { call, route } = this.#route(request) ?? {};
      if (call === undefined || route === undefined) return pageNotFound();
      if (route.where === "engine") return await answerEngineRead(call, route);
      // The input of an exec or a restore is no object, and may contain any text.
      if (route.action !== "stream") refuseHiddenValues(request);
      return await this.audit.around(call, route, () =>
        route.where === "here" ? answerHere(call, route) : answerByLeader(call, route),
      );
    } catch (error) {
      return this.#errorToResponse(request, error);
    }
  }

  /** Refuses a caller without the route's permission. Undefined: there is no such route. */
  #route(request: ApiRequest): { readonly call: Call; readonly route: Route } | undefined {
    const { version = versionDefault, rest } = splitVersion(request.path);
    checkVersionSupported(version);
    const { route, id = "" } = this.#router.find(request.method, rest) ?? {};
    if (route === undefined) return undefined;
    const rights = this.#authorize(route, request.caller);
    // An admin gets more from some routes, such as the join tokens, so its request is audited as another action.
    const declared = route.forAdmins && seesHost(rights) ? { ...route, ...route.forAdmins } : route;
    return {
      route: declared,
      call: { request, rights, version, id, query: new Query(request.query), shared: this.#shared },
    };
  }

  #authorize(route: Route, caller: Caller): Rights {
    const { node, clock } = this.#modules;
    return authorize(route, caller, (node.control() ?? node.localControl())?.view, clock.now());
  }

  #errorToResponse(request: ApiRequest, error: unknown): ApiResponse {
    if (error instanceof VersionTooOld) {
      const body = { kind: "bytes", bytes: bytesOf(`${error.message}\n`) } as const;
      return { status: 400, headers: { "Content-Type": "text/plain; charset=utf-8" }, body };
    }
    if (error instanceof SwarmError) {
      this.#modules.log.debug("request refused", { method: request.method, path: request.path, error: error.message });
      return refusal(error);
    }
    // The client gave up: nothing is wrong, and nobody reads the response.
    if (error === request.closed().reason) {
      this.#modules.log.debug("request aborted", { method: request.method, path: request.path });
      return errorResponse(500, messageOf(error), "outcome-unknown");
    }
    // @log Bug.
    this.#modules.log.error("request failed", {
      method: request.method,
      path: request.path,
      error: messageOf(error),
    });
    if (error instanceof InvariantError) crash(error);
    return errorResponse(500, messageOf(error));
  }

  /** Keeps events as soon as this manager's store can be read: later clients may ask for earlier events. */
  #startEventLog(): void {
    const { node } = this.#modules;
    const control = node.localControl() ?? node.control();
    if (control !== undefined) this.#eventLogFor(control);
  }

  #eventLogFor(control: Control): SwarmEvents {
    const known = this.#events.get(control);
    if (known !== undefined) return known;
    const events = new SwarmEvents({ control, clock: this.#modules.clock, log: this.#modules.log });
    this.#events.set(control, events);
    return events;
  }
}

/** All other requests to the engine go through `admit`. */
function answerEngineRead(call: Call, route: EngineRoute): HandlerResult | Promise<HandlerResult> {
  if (route.redact === undefined) return pageNotFound();
  return seesHost(call.rights) ? passToEngine : readEngine(limited(call), route);
}

async function answerHere(call: Call, route: LocalRoute): Promise<HandlerResult> {
  // Apart from plain reads, a deployer may call only the routes that have a rule to confine it to its stacks.
  requireRule(route, call.rights);
  const handle = (): HandlerResult | Promise<HandlerResult> => underLimit(route, call, route.handle);
  // A route that delegates leaves the change, and so its log line, to the engine or the leader.
  const answer = await (route.delegates ? handle() : withChangeLog(route, call, undefined, handle));
  // The engine knows no roles, so only an admin's request may reach it.
  return "passToEngine" in answer && !seesHost(call.rights) ? readEngine(limited(call), route, answer.query) : answer;
}

async function answerByLeader(call: Call, route: LeaderRoute): Promise<HandlerResult> {
  const answer = await callLeader(route.prepare ? await route.prepare(call) : call, route);
  return route.finish === undefined || "passToEngine" in answer ? answer : route.finish(answer);
}

function pageNotFound(): ApiResponse {
  return errorResponse(404, "page not found", "unknown-route");
}

/** Throws outside of this call. A bug must not be caught: it leaves this call and ends the process. */
function crash(error: InvariantError): void {
  queueMicrotask(() => {
    throw error;
  });
}
