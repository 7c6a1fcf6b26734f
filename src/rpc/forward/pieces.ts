// Cuts requests and answers into messages, and puts them together again. Pure.

import { asBuffer, SwarmError } from "../../base/index.ts";
import type { ForwardedAnswer, ForwardedHeader, ForwardedRequest } from "../../gen/skep/v1/forward.ts";
import { chunkBytesMax, type ForwardBody, type ForwardRequest, forwardedBytesMax } from "./message.ts";

const noBytes = new Uint8Array(0);

/**
 * Short requests and answers share one connection, and longer ones have a stream of their own. For a request the size
 * is `requestBytes`, for a response that of its body.
 */
export const shortRequestBytesMax = 64 * 1024;
export const shortAnswerBytesMax = 256 * 1024;
/** The maximum number of bytes of requests, or of responses' bodies, in one message of the connection. */
export const batchBytesMax = 1024 * 1024;
/** The maximum number of requests of one manager that wait on the connection. */
export const pendingRequestsMax = 1_000;
/** The maximum number of bytes of responses' bodies that wait there to be read. */
export const unreadBytesMax = 16 * 1024 * 1024;

/** A short request, in one piece. */
export function wholeRequest({ id, method, path, query, headers, body }: ForwardRequest): ForwardedRequest {
  return { requestId: id, method, path, query, headers: headerList(headers), body: asBuffer(body) };
}

/** The size of a request: the sum of all parts that can be long. A character of text has at most three bytes. */
export function requestBytes({ path, query, headers, body }: ForwardRequest): number {
  let bytes = path.length + query.length + body.length;
  for (const name in headers) bytes += name.length + (headers[name]?.length ?? 0);
  return bytes;
}

/** A short body as one array; undefined if it is too long, or is a stream. */
export function shortBody(body: ForwardBody, bytesMax: number): Uint8Array | undefined {
  if (body.kind === "stream") return undefined;
  if (body.kind === "bytes") return body.bytes.length <= bytesMax ? body.bytes : undefined;
  const pieces: Uint8Array[] = [];
  let bytesTotal = 0;
  for (const piece of body.pieces) {
    bytesTotal += piece.length;
    if (bytesTotal > bytesMax) return undefined;
    pieces.push(piece);
  }
  return Buffer.concat(pieces, bytesTotal);
}

/** The messages of a request. A short one has a single message. */
export function* requestMessages(request: ForwardRequest): Generator<ForwardedRequest, void, void> {
  const { body } = request;
  yield wholeRequest({ ...request, body: body.subarray(0, chunkBytesMax) });
  for (let at = chunkBytesMax; at < body.length; at += chunkBytesMax) {
    yield { ...continuationFields, body: asBuffer(body.subarray(at, at + chunkBytesMax)) };
  }
}

const continuationFields = { requestId: "", method: "", path: "", query: "", headers: [] };

/** Rejects with InvalidArgument if the messages are malformed. */
export async function readRequest(messages: AsyncIterable<ForwardedRequest>): Promise<ForwardRequest> {
  let first: ForwardedRequest | undefined;
  const chunks: Uint8Array[] = [];
  let bytesTotal = 0;
  for await (const message of messages) {
    first ??= message;
    bytesTotal += message.body.length;
    if (bytesTotal > forwardedBytesMax) {
      throw new SwarmError("ResourceExhausted", `a forwarded request may have at most ${forwardedBytesMax} bytes`);
    }
    if (message.body.length > 0) chunks.push(message.body);
  }
  return requestFrom(first, chunks);
}

/**
 * Makes a request from its first message and the chunks of its body. Without chunks the body is in the first message.
 */
export function requestFrom(first: ForwardedRequest | undefined, chunks: readonly Uint8Array[]): ForwardRequest {
  if (first === undefined || first.method === "" || !first.path.startsWith("/") || first.requestId === "") {
    throw new SwarmError("InvalidArgument", "a forwarded request needs an id, a method and a path");
  }
  const { requestId: id, method, path, query, headers } = first;
  const body = chunks.length === 0 ? first.body : concatChunks(chunks);
  return { id, method, path, query, headers: headerRecord(headers), body };
}

export function concatChunks(chunks: readonly Uint8Array[]): Uint8Array {
  return chunks.length === 1 && chunks[0] ? chunks[0] : Buffer.concat(chunks);
}

export function headerRecord(headers: readonly ForwardedHeader[]): Readonly<Record<string, string>> {
  const named: Record<string, string> = {};
  for (const { name, value } of headers) named[name] = value;
  return named;
}

export function headerList(headers: Readonly<Record<string, string | undefined>>): readonly ForwardedHeader[] {
  const list: ForwardedHeader[] = [];
  for (const name of Object.keys(headers)) {
    const value = headers[name];
    if (value !== undefined) list.push({ name, value });
  }
  return list;
}

/** The chunks of a response's body. `turn` gives other work its turn between two chunks of a long one. */
export async function* answerChunks(
  body: ForwardBody,
  turn: () => Promise<void>,
): AsyncGenerator<Uint8Array, void, void> {
  switch (body.kind) {
    case "bytes":
      yield* splitIntoChunks(body.bytes);
      return;
    case "pieces":
      yield* slices(body.pieces, turn);
      return;
    case "stream":
      for await (const bytes of body.stream) yield* splitIntoChunks(bytes);
      return;
    default:
      body satisfies never;
  }
}

function* splitIntoChunks(bytes: Uint8Array): Generator<Uint8Array, void, void> {
  for (let at = 0; at < bytes.length; at += chunkBytesMax) yield bytes.subarray(at, at + chunkBytesMax);
}

/** Bytes made in one go: less than a millisecond of work. */
const sliceBytes = 64 * 1024;

async function* slices(
  pieces: Iterable<Uint8Array>,
  turn: () => Promise<void>,
): AsyncGenerator<Uint8Array, void, void> {
  let slice: Uint8Array[] = [];
  let bytesTotal = 0;
  for (const piece of pieces) {
    slice.push(piece);
    bytesTotal += piece.length;
    if (bytesTotal < sliceBytes) continue;
    yield* splitIntoChunks(Buffer.concat(slice, bytesTotal));
    await turn();
    slice = [];
    bytesTotal = 0;
  }
  if (bytesTotal > 0) yield* splitIntoChunks(Buffer.concat(slice, bytesTotal));
}

export function answerHead(
  status: number,
  headers: Readonly<Record<string, string>>,
  live: boolean,
  body: Uint8Array = noBytes,
): ForwardedAnswer {
  return { status, headers: headerList(headers), live, body: asBuffer(body) };
}

export function answerChunk(body: Uint8Array): ForwardedAnswer {
  return { status: 0, headers: [], live: false, body: asBuffer(body) };
}
