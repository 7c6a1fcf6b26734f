// Passes a request to the engine and its response back. Any size and any stream works, with back-pressure on
// both sides.
//
// Each direction closes separately, because stdin may end while output continues.

import { request as httpRequest, type IncomingMessage, type ServerResponse } from "node:http";
import { pipeline } from "node:stream";
import { text as textOf } from "node:stream/consumers";
import { type Connection, connectDraining } from "../../engine/docker/index.ts";
import { errorResponse } from "../index.ts";
import { engineUnavailableError } from "./engine.ts";
import { respond } from "./respond.ts";

/** Headers that belong to a single connection, not to the request. */
const hopByHopHeaders: ReadonlySet<string> = new Set([
  "connection",
  "expect",
  "keep-alive",
  "proxy-connection",
  "te",
  "upgrade",
]);

export interface ProxyRequest {
  readonly connection: Connection;
  /** The engine's name in errors. */
  readonly engine: string;
  /** Path and query for the engine. */
  readonly url: string;
  /** Replaces the message's body if that has been read already. */
  readonly body?: Uint8Array;
  /** Changes the text of a response with status 200. Such a response is read completely first. */
  readonly rewrite?: ((text: string) => Promise<string>) | undefined;
}

/** Resolves when the response was sent, or either side is gone. */
export function passThrough(
  message: IncomingMessage,
  response: ServerResponse,
  proxyRequest: ProxyRequest,
): Promise<void> {
  return new Promise((resolve) => {
    const outgoing = httpRequest({
      createConnection: () => connectDraining(proxyRequest.connection),
      method: message.method,
      path: proxyRequest.url,
      headers: requestHeaders(message, proxyRequest),
    });
    const fail = (error: unknown): void => {
      if (response.headersSent || response.destroyed) response.destroy();
      else void respond(response, errorResponse(503, engineUnavailableError(proxyRequest.engine, error).message), {});
      resolve();
    };
    outgoing.on("response", (incoming) => {
      if (proxyRequest.rewrite && incoming.statusCode === 200) {
        return void sendRewritten(incoming, response, proxyRequest.rewrite).catch(fail).then(resolve);
      }
      response.writeHead(incoming.statusCode ?? 502, incoming.statusMessage, endToEndHeaders(incoming.rawHeaders));
      response.flushHeaders();
      pipeline(incoming, response, () => resolve());
    });
    // The engine may answer before it has read everything. But some clients read the response only after sending
    // everything. So the rest is read and dropped.
    outgoing.on("close", () => message.unpipe(outgoing).resume());
    outgoing.on("error", fail);
    response.on("close", () => {
      outgoing.destroy();
      resolve();
    });
    if (proxyRequest.body) outgoing.end(proxyRequest.body);
    else message.pipe(outgoing);
  });
}

async function sendRewritten(
  incoming: IncomingMessage,
  response: ServerResponse,
  rewrite: NonNullable<ProxyRequest["rewrite"]>,
): Promise<void> {
  const body = Buffer.from(await rewrite(await textOf(incoming)));
  const headers = withoutHeaders(endToEndHeaders(incoming.rawHeaders), ["content-length", "transfer-encoding"]);
  response.writeHead(200, [...headers, "Content-Length", String(body.length)]).end(body);
}

/** Names and values alternate, as in Node's raw headers. */
function endToEndHeaders(rawHeaders: readonly string[]): string[] {
  const kept: string[] = [];
  for (let at = 0; at + 1 < rawHeaders.length; at += 2) {
    const name = rawHeaders[at] ?? "";
    const value = rawHeaders[at + 1] ?? "";
    if (!hopByHopHeaders.has(name.toLowerCase())) kept.push(name, value);
  }
  return kept;
}

function requestHeaders(message: IncomingMessage, { body }: ProxyRequest): string[] {
  const headers = endToEndHeaders(message.rawHeaders);
  const isFramed =
    message.headers["content-length"] !== undefined || message.headers["transfer-encoding"] !== undefined;
  if (body === undefined) return isFramed ? headers : [...headers, "Content-Length", "0"];
  return [...withoutHeaders(headers, ["content-length", "transfer-encoding"]), "Content-Length", String(body.length)];
}

function withoutHeaders(headers: readonly string[], names: readonly string[]): string[] {
  // Names and values alternate, so each entry is judged by the name of its pair.
  return headers.filter((_, at) => !names.includes((headers[at - (at % 2)] ?? "").toLowerCase()));
}
