// Protects the clients of an old HAProxy that cannot run filter.ts, such as version 2.4. When a task dies, such a build
// ends an unfinished HTTP/2 response as if it were complete. Without uploads.ts, it also invites a retry of an upload.

import { type Build, lacksNeededFilter, relaysUploads } from "./build.ts";
import { has, isBuffered, refuse } from "./syntax.ts";

/** @limit Sites: time to buffer a request or response of a client that supports only HTTP/2, with HAProxy 2.4 */
const bufferingMs = 60_000;

/** These protocols must stream, and mark the end of each message themselves. */
const streamTypes = "application/grpc application/connect+ text/event-stream";

/** Returns lines of the frontend `sites`. */
export function unfilteredLines(build: Build): readonly string[] {
  if (!lacksNeededFilter(build)) return [];
  const isStream = (message: string): string => `{ ${message}.hdr(content-type) -m beg ${streamTypes} }`;
  // Unlike browsers, which get HTTP/1.1, HTTP/2 libraries check the length.
  const isSized = "{ res.hdr(content-length) -m found } !{ res.comp }";
  // Waits for the whole body, and responds with an error if it has not fully arrived in the buffer by then.
  const bufferOrRefuse = (status: number, text: string): readonly string[] => [
    `wait-for-body time ${bufferingMs}ms if ${has("buffers")}`,
    `${refuse(status, `${text} Use HTTP/1.1, or upgrade HAProxy on the server.`)} if ${has("buffers")} !${isBuffered}`,
  ];
  const request = [
    `set-var(txn.buffers) bool(1) if { fc_http_major eq 2 } !${isStream("req")} !{ req.fhdr(upgrade) -m found }`,
    ...(relaysUploads(build) ? [] : bufferOrRefuse(505, "The request is too large for HTTP/2.")),
  ];
  const response = [
    `unset-var(txn.buffers) if ${isSized} || ${isStream("res")}`,
    ...bufferOrRefuse(502, "The response is incomplete, or too large for HTTP/2."),
  ];
  return [
    // An HTTP/1 client retries only a request that failed on a reused connection.
    ...(relaysUploads(build) ? [] : ["option httpclose"]),
    ...request.map((rule) => `http-request ${rule}`),
    ...response.map((rule) => `http-response ${rule}`),
  ];
}
