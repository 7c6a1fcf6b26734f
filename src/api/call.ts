// One request on its way to a handler, and the modules that handlers share.

import type { ApiVersion } from "../docker/index.js";
import type { Control } from "../manager/control/index.js";
import type { Query } from "./decode/query.js";
import type { EngineProbe } from "./engine-probe.js";
import type { SwarmEvents } from "./events/log.js";
import type { ApiRequest, ApiResponse } from "./http.js";
import type { LeaderWatch } from "./leader-watch.js";
import type { ApiModules, ApiOptions, Insight } from "./modules.js";
import type { NetworkAliases } from "./network-aliases.js";
import type { Rows } from "./rows.js";

export interface Shared {
  readonly options: ApiOptions;
  readonly modules: ApiModules;
  readonly insight: () => Promise<Insight>;
  readonly rows: Rows;
  readonly probe: EngineProbe;
  readonly aliases: NetworkAliases;
  /** For calls that look for a leader, and `handedOn` for those that wait for a leader's answer. */
  readonly search: LeaderWatch;
  readonly handedOn: LeaderWatch;
  /** The events of one leadership, kept since the first request during it. */
  eventsOf(control: Control): SwarmEvents;
}

export interface Call {
  readonly request: ApiRequest;
  /** The version in the path; `versionDefault` if there is none. */
  readonly version: ApiVersion;
  /** The text in place of `{id}` in the route's path. */
  readonly id: string;
  readonly query: Query;
  readonly shared: Shared;
}

/** A call that reached the leader. */
export interface LeaderCall extends Call {
  readonly control: Control;
}

/** The engine answers the request. */
export interface PassOn {
  readonly passOn: true;
  /** Replaces the request's query. */
  readonly query?: string;
}

export const passOn: PassOn = { passOn: true };

export type Answer = ApiResponse | PassOn;

/** Where a request is answered: by this node, or by the leader. */
export type Handler =
  | {
      readonly where: "here";
      readonly handle: (call: Call) => Answer | Promise<Answer>;
      /** The handler reads the body itself, as a stream: `request.upload`. */
      readonly upload?: true;
    }
  | {
      readonly where: "leader";
      readonly handle: (call: LeaderCall) => Answer | Promise<Answer>;
      /** Adds facts that only this node's engine knows, before the request goes to the leader. */
      readonly prepare?: (call: Call) => Promise<Call>;
      /** Changes an answer on its way to the client, whichever node gave it. */
      readonly finish?: (answer: ApiResponse) => ApiResponse;
    };

export interface RouteSpec {
  readonly method: string;
  /** The segments of the path; `{id}` stands for any one segment. */
  readonly path: string;
  readonly handler: Handler;
}

export function here(method: string, path: string, handle: (call: Call) => Answer | Promise<Answer>): RouteSpec {
  return { method, path, handler: { where: "here", handle } };
}

export function takesUpload(method: string, path: string, handle: (call: Call) => Promise<Answer>): RouteSpec {
  return { method, path, handler: { where: "here", handle, upload: true } };
}

export function atLeader(
  method: string,
  path: string,
  handle: (call: LeaderCall) => Answer | Promise<Answer>,
): RouteSpec {
  return { method, path, handler: { where: "leader", handle } };
}

/** For a request that has an effect and a streamed answer. */
export function streamAtLeader(
  method: string,
  path: string,
  handle: (call: LeaderCall) => Answer | Promise<Answer>,
): RouteSpec {
  const prepare = async (call: Call): Promise<Call> => ({
    ...call,
    request: { ...call.request, needsOwnStream: true },
  });
  return { method, path, handler: { where: "leader", handle, prepare } };
}
