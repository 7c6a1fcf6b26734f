// Does the job of filter.ts in HAProxy 2.4, which has Lua actions but no Lua filters.
//
// If a write fails during an upload, HAProxy's analyser of the request body closes the client's connection without a
// response, which invites a retry. An action that returns ABORT removes the analysers of its message. HAProxy then
// relays that message unchanged, and responds with 502 if that fails. This is not documented, so only 2.4 relies on it.

import { headBytesMax, hopSilence } from "./limits.ts";
import { has, isBuffered } from "./syntax.ts";

/** Lines of the frontend `sites`. They must come last, because no rule runs after `allow` or `relay`. */
export const uploadLines = [
  // An HTTP/1 client retries only on a reused connection. No HTTP/2 request counts as the first.
  `http-request allow if ${isBuffered} || { http_first_req } || METH_CONNECT || { req.hdr(upgrade) -i websocket }`,
  `http-request wait-for-body time ${hopSilence} if { req.hdr_val(content-length) le ${headBytesMax} } !{ req.hdr(expect) -m found }`,
  `http-request set-var(txn.relayed) bool(1) if !${isBuffered}`,
  // Without its analysers, HAProxy misses the end of the exchange, so an HTTP/1 client must close the connection.
  `http-response set-header connection close if ${has("relayed")} !{ status 101 }`,
  `http-response lua.relay if ${has("relayed")}`,
  `use_backend uploads if ${has("relayed")}`,
];

/** The last lines of the backend `uploads`. Any filter, here or in the frontend, would stall a relayed message. */
export const relayLines = [`timeout tunnel ${hopSilence}`, "http-request lua.relay"];
