// Makes an API request from a message that Node's server has read.

import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import type { TLSSocket } from "node:tls";
import { gathered } from "../../base/host/index.ts";
import { joinAndFree, own, SwarmError } from "../../base/index.ts";
import { type ApiRequest, type Caller, requestBytesMax } from "../index.ts";

export class BodyTooLarge extends Error {
  override readonly name = "BodyTooLarge";
  constructor() {
    super(`the request body is larger than ${requestBytesMax} bytes`);
  }
}

/** The longest time for a body. It has at most a few megabytes, so this is enough for the slowest connection. */
export const bodyTimeoutMs = 5 * 60_000;

export class BodyTimeout extends Error {
  override readonly name = "BodyTooLate";
  constructor(limitMs: number) {
    super(`the request body did not arrive within ${limitMs / 1000} s`);
  }
}

/** The path and the query of a request's target. */
export interface Target {
  readonly path: string;
  readonly query: string;
}

export function parseTarget({ url = "/" }: IncomingMessage): Target {
  // The absolute form is meant for proxies, but some clients always send it.
  const target = url.startsWith("/") ? url : url.replace(/^[a-z]+:\/\/[^/?]*/i, "");
  const at = target.indexOf("?");
  return at < 0 ? { path: target || "/", query: "" } : { path: target.slice(0, at), query: target.slice(at + 1) };
}

/** Converts Node's request. The abort signal is made only when it is needed, because most requests need none. */
export function apiRequest(
  newId: () => string,
  message: IncomingMessage,
  response: ServerResponse,
  target: Target,
  body: Uint8Array,
): ApiRequest {
  const { method = "GET" } = message;
  const headers = message.headers as Readonly<Record<string, string | undefined>>;
  const isRead = method === "GET" || method === "HEAD";
  let closed: AbortSignal | undefined;
  return {
    id: isRead ? readRequestId : newId(),
    method,
    path: target.path,
    query: target.query,
    headers,
    caller: identifyCaller(message.socket),
    body,
    closed: () => {
      closed ??= closeSignal(message, response);
      return closed;
    },
  };
}

/** Reading a certificate is slow, and a connection carries many requests. */
const callers = new WeakMap<Socket, Caller>();

/** The client of a connection that another part has accepted and authenticated. */
export interface AcceptedClient {
  readonly caller: Caller;
  /** Called before each request, which waits for the promise if there is one. A SwarmError refuses the request. */
  readonly confirm?: () => Promise<void> | undefined;
}

export const acceptedClients = new WeakMap<Duplex, AcceptedClient>();

export function identifyCaller(socket: Socket): Caller {
  // This comes first, because a closed socket has no address and would count as local.
  const accepted = acceptedClients.get(socket);
  if (accepted) return accepted.caller;
  if (socket.remoteAddress === undefined) return { kind: "local" };
  const known = callers.get(socket);
  if (known) return known;
  const { subject } = (socket as Partial<TLSSocket>).getPeerCertificate?.() ?? {};
  const name = typeof subject?.CN === "string" ? subject.CN.replace(/[^\x20-\x7e]/g, "?").slice(0, 64) : "";
  const caller = { kind: "remote", address: socket.remoteAddress, ...(name && { name }) } as const;
  callers.set(socket, caller);
  return caller;
}

/** All reads share one id: they change nothing, so they need not be told apart. */
const readRequestId = "read";

/** Aborts if the client leaves before the whole response was sent. */
function closeSignal(message: IncomingMessage, response: ServerResponse): AbortSignal {
  const controller = new AbortController();
  onClosed(message, response, () => {
    if (!response.writableFinished) controller.abort(new Error("the client disconnected"));
  });
  return controller.signal;
}

/** Calls `fn` once, when the response or its connection has ended. */
export function onClosed({ socket }: IncomingMessage, response: ServerResponse, fn: () => void): void {
  if (response.closed || socket.destroyed) return fn();
  const end = (): void => {
    response.off("close", end);
    socket.off("close", end);
    fn();
  };
  response.on("close", end);
  // A response that waits behind another response gets no event when its connection ends.
  if (response.socket === null) socket.setMaxListeners(0).on("close", end);
}

/** The most bytes that a request's body takes in memory. A longer body is refused, or streamed. */
export function bodyBytes({ headers }: IncomingMessage): number {
  if (headers["transfer-encoding"] !== undefined) return requestBytesMax;
  return Math.min(Number(headers["content-length"] ?? 0), requestBytesMax);
}

export const noBody = new Uint8Array(0);

/**
 * Resolves with the whole body. Rejects with BodyTooLarge or BodyTimeout, or when the client goes away before its end.
 */
export function receiveBody(message: IncomingMessage, limitMs: number): Promise<Uint8Array> | Uint8Array {
  const { headers } = message;
  const declared = Number(headers["content-length"] ?? 0);
  if (declared > requestBytesMax) return Promise.reject(new BodyTooLarge());
  if (declared === 0 && headers["transfer-encoding"] === undefined) return noBody;
  return readBody(message, limitMs);
}

/** The body as a stream, of any size. The rest that is not read is dropped once the response was sent. */
export async function* uploadStream(message: IncomingMessage): AsyncGenerator<Uint8Array, void, void> {
  try {
    // The plain iterator would also close the connection, and so lose the response.
    for await (const chunk of message.iterator({ destroyOnReturn: false })) yield chunk as Buffer;
  } catch (error) {
    throw brokenUpload(error);
  }
}

/** The same, but in fewer chunks, which are owned buffers. */
export async function* gatheredUpload(message: IncomingMessage): AsyncGenerator<Uint8Array, void, void> {
  try {
    yield* gathered(message);
  } catch (error) {
    throw brokenUpload(error);
  }
}

function brokenUpload(cause: unknown): SwarmError {
  return new SwarmError("Aborted", "the client disconnected before it sent the whole body", { cause });
}

/** Uses events, because an iterator takes twice as long as the work itself. */
function readBody(message: IncomingMessage, limitMs: number): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new BodyTimeout(limitMs)), limitMs);
    message.once("close", () => clearTimeout(timer));
    const chunks: Buffer[] = [];
    let bytesTotal = 0;
    message.on("data", (chunk: Buffer) => {
      bytesTotal += chunk.length;
      if (bytesTotal > requestBytesMax) {
        message.removeAllListeners("data").resume();
        reject(new BodyTooLarge());
      } else chunks.push(own(chunk));
    });
    message.once("end", () => clearTimeout(timer));
    message.once("end", () => resolve(chunks.length === 1 && chunks[0] ? chunks[0] : joinAndFree(chunks)));
    message.once("error", reject);
    message.once("close", () => {
      if (!message.complete) reject(new Error("the client disconnected before it sent the whole body"));
    });
  });
}
