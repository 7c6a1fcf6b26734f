/**
 * The Docker Engine API of a swarm node. Cluster requests are decoded and passed to control, and their results are
 * encoded. All other requests are proxied to the engine unchanged (router.ts decides).
 *
 * Invariants:
 * A1  The control API receives only model types. Docker's field names appear only in the tables in docker/.
 * A2  Every request gets a response. An invalid body gets a 4xx that names the field.
 * A3  Registry credentials and CA keys are never returned, and join tokens only where a client requests them.
 * A4  Each row is encoded once, and responses of any length are generated as they are sent.
 * A5  Every route declares its action, object and permission. An unknown cluster path never reaches the engine.
 * A6  Engine calls made for a cluster response have a timeout, so /info and /_ping work while the engine is down.
 * A7  The receiving node authorizes a request, and the leader authorizes it again against its own store.
 * A8  Potentially secret values are redacted for callers that do not manage the object (redact/). Only admin requests
 *     are proxied to the engine unmodified.
 *
 * Start at api.ts; host/ connects it to sockets and to the engine.
 */

export { Api } from "./api.ts";
export type { Asked } from "./audit/recorder.ts";
export type { Caller } from "./caller.ts";
export type { ApiBody, ApiRequest, ApiResponse, ForwardedRequest } from "./http.ts";
export { errorResponse, requestBytesMax } from "./http.ts";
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
} from "./modules.ts";
export { quorumAdvice, refusalText } from "./no-leader.ts";
export type { RelayedRequest } from "./relay/manager.ts";
export { TaskApi } from "./relay/task-api.ts";
export { remoteExecPrefix } from "./remote-containers.ts";
export { joinTimeout, lockedText, managerStarting } from "./texts.ts";
