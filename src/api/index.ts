/**
 * Docker's HTTP API for a node of the swarm. Requests about the cluster are decoded, passed to control, and their
 * results encoded. All other requests go to the engine unchanged (router.ts decides which).
 *
 * What must stay true:
 * A1  control gets only types of the model; Docker's field names are known only to the tables in docker/.
 * A2  every request gets an answer; a wrong body gets a 4xx that names the field.
 * A3  no secret is shown: registry credentials and CA keys never, join tokens only where a client asks for them.
 * A4  a row is encoded once; an answer of any length is made while it is sent.
 * A5  every route declares its action, its object and its permission. An unknown path of the cluster never reaches
 *     the engine.
 * A6  calls to the engine for an answer of the cluster have a bound: /info and /_ping answer without the engine, too.
 * A7  the node that gets a request checks the caller's rights, and the leader checks them again in its own store.
 * A8  a caller that does not manage an object reads it without values that may be secret (redact/). Only an admin's
 *     request passes to the engine as it is.
 *
 * Start at api.ts; host/ connects it to sockets and to the engine.
 */

export { Api } from "./api.js";
export type { Asked } from "./audit/recorder.js";
export type { Caller } from "./caller.js";
export type { ApiBody, ApiRequest, ApiResponse, ForwardedRequest } from "./http.js";
export { errorResponse, requestBytesMax } from "./http.js";
export type {
  ApiModules,
  ApiOptions,
  BackupRestores,
  EngineHttp,
  EngineRequest,
  EngineResponse,
  InitOptions,
  JoinOptions,
  LeaderParts,
  LeaderProxy,
  NetworkInterface,
  NotLeading,
  RestoreOptions,
  SwarmNode,
  SwarmNodeState,
} from "./modules.js";
export type { RelayedRequest } from "./relay/manager.js";
export { TaskApi } from "./relay/task-api.js";
export { joinTimeout, lockedText, managerStarting } from "./texts.js";
