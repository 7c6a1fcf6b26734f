// Sends a response through Node's server: short ones in one piece, long ones in slices, and streams as they come.

import type { ServerResponse } from "node:http";
import { setImmediate } from "node:timers/promises";
import { asBuffer, drained, writeAndFree } from "../../base/index.ts";
import type { ApiResponse } from "../index.ts";

/** After this many bytes other work can run. Making them takes less than a millisecond. */
const sliceBytes = 64 * 1024;

/** Resolves when everything was passed to the kernel, or the client is gone. Rejects only if making the body failed. */
export async function respond(
  response: ServerResponse,
  answer: ApiResponse,
  headers: Readonly<Record<string, string>>,
): Promise<void> {
  const { status, body } = answer;
  const all = mergeHeaders(headers, answer.headers);
  switch (body.kind) {
    case "bytes":
      return sendWhole(response, status, all, body.bytes);
    case "pieces":
      if (isShort(body.pieces)) return sendWhole(response, status, all, Buffer.concat(body.pieces));
      return sendSlices(response, status, all, body.pieces);
    case "stream":
      return sendStream(response, status, all, body.stream);
    default:
      return body satisfies never;
  }
}

/** Names and values alternate, because Node takes them fastest that way. */
type Headers = readonly string[];

/** The last header object, as a list. Most responses share one. */
let cachedHeaders: { readonly headers: object; readonly list: Headers } = { headers: {}, list: [] };

function mergeHeaders(headers: Readonly<Record<string, string>>, own: Readonly<Record<string, string>>): Headers {
  if (cachedHeaders.headers !== headers) cachedHeaders = { headers, list: Object.entries(headers).flat() };
  const list = [...cachedHeaders.list];
  for (const name of Object.keys(own)) list.push(name, own[name] ?? "");
  return list;
}

/** Up to this size a response is sent as one string with its head. That makes one write instead of two. */
const stringBytesMax = 16 * 1024;

function sendWhole(response: ServerResponse, status: number, headers: Headers, bytes: Uint8Array): void {
  response.writeHead(status, [...headers, "Content-Length", String(bytes.length)]);
  if (bytes.length > stringBytesMax) response.end(bytes);
  // Each byte becomes the character with its number, so the same bytes are sent.
  else response.end(asBuffer(bytes).toString("latin1"), "latin1");
}

async function sendSlices(
  response: ServerResponse,
  status: number,
  headers: Headers,
  pieces: Iterable<Uint8Array>,
): Promise<void> {
  const iterator = pieces[Symbol.iterator]();
  const first = nextSlice(iterator);
  if (first.last) return sendWhole(response, status, headers, first.bytes);
  response.writeHead(status, [...headers]);
  for (let slice = first; ; slice = nextSlice(iterator)) {
    if (!(await write(response, slice.bytes)) || slice.last) break;
    await setImmediate();
  }
  response.end();
}

/** Whether the body is a short list of pieces. Most bodies are a single object. */
function isShort(pieces: Iterable<Uint8Array>): pieces is readonly Uint8Array[] {
  if (!Array.isArray(pieces)) return false;
  let bytesTotal = 0;
  for (const piece of pieces as readonly Uint8Array[]) bytesTotal += piece.length;
  return bytesTotal <= sliceBytes;
}

function nextSlice(iterator: Iterator<Uint8Array>): { readonly bytes: Uint8Array; readonly last: boolean } {
  const pieces: Uint8Array[] = [];
  let bytesTotal = 0;
  while (bytesTotal < sliceBytes) {
    const { value, done } = iterator.next();
    if (done) return { bytes: Buffer.concat(pieces, bytesTotal), last: true };
    pieces.push(value);
    bytesTotal += value.length;
  }
  return { bytes: Buffer.concat(pieces, bytesTotal), last: false };
}

async function sendStream(
  response: ServerResponse,
  status: number,
  headers: Headers,
  stream: AsyncIterable<Uint8Array>,
): Promise<void> {
  response.writeHead(status, [...headers]);
  response.flushHeaders();
  // A body that fails is not ended properly, so that half a response does not look complete.
  for await (const chunk of stream) if (!(await write(response, chunk))) return;
  response.end();
}

/** False when the client is gone. */
async function write(response: ServerResponse, bytes: Uint8Array): Promise<boolean> {
  if (response.destroyed) return false;
  if (!writeAndFree(response, bytes)) await drained(response);
  return !response.destroyed;
}
