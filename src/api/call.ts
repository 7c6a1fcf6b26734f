// One request on its way to a handler, and the modules that handlers share.

import type { ApiVersion } from "../docker/index.ts";
import type { Rights } from "../gen/skep/v1/access.ts";
import type { Control } from "../manager/control/index.ts";
import { type Recreations } from "./container-recreation.ts";
import type { Query } from "./decode/query.ts";
import type { EngineProbe } from "./engine-probe.ts";
import type { SwarmEvents } from "./events/log.ts";
import type { ApiRequest, ApiResponse } from "./http.ts";
import type { LeaderWatch } from "./leader-watch.ts";
import type { ApiModules, ApiOptions } from "./modules.ts";
import type { NetworkAliases } from "./network-aliases.ts";
import type { RegistryLookups } from "./registry-lookups.ts";
import type { RowJsonCache } from "./rows.ts";

export interface SharedState {
  readonly options: ApiOptions;
  readonly modules: ApiModules;
  readonly rows: RowJsonCache;
  /** The same rows without the values that may be secret. */
  readonly redactedRows: RowJsonCache;
  readonly engineProbe: EngineProbe;
  readonly aliases: NetworkAliases;
  readonly recreations: Recreations;
  readonly registryLookups: RegistryLookups;
  /** For calls that look for a leader, and `forwarded` for those that wait for a leader's response. */
  readonly search: LeaderWatch;
  readonly forwarded: LeaderWatch;
  /** The modules show only what a limited credential may read. See limited/limit.ts. */
  readonly isLimited?: true;
  /** The events of one leadership, kept since this manager noticed it or first served a request in it. */
  eventsOf(control: Control): Pick<SwarmEvents, "read">;
}

export interface Call {
  readonly request: ApiRequest;
  /** The caller's rights. They include the route's permission. */
  readonly rights: Rights;
  /** The version in the path; `versionDefault` if there is none. */
  readonly version: ApiVersion;
  /** The text in place of `{id}` in the route's path. */
  readonly id: string;
  readonly query: Query;
  readonly shared: SharedState;
}

/** A call that reached the leader. */
export interface LeaderCall extends Call {
  readonly control: Control;
}

/** The engine answers the request. */
export interface PassToEngine {
  readonly passToEngine: true;
  /** Replaces the request's query. */
  readonly query?: string;
}

export const passToEngine: PassToEngine = { passToEngine: true };

export type HandlerResult = ApiResponse | PassToEngine;
