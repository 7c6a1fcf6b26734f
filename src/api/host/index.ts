/**
 * The API on real sockets, with Node's HTTP server and the engine. Start at server.ts; pass.ts and upgrade.ts pass
 * requests on.
 *
 * Must stay true: every request is either answered by `Api`, or goes to the engine byte for byte. Its size does not
 * matter, and there is back-pressure in both directions. Nothing here knows what a request means.
 */
export { type EngineAddress } from "./engine.js";
export { systemInterfaces } from "./interfaces.js";
export { type ListenAddress, type TlsFiles } from "./listen.js";
export type { AcceptedClient } from "./request.js";
export { type ApiServer, type ApiServerModules, type ApiServerOptions, createApiServer } from "./server.js";
