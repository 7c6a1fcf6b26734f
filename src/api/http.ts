// A request and its response, independent of their transport. Node's HTTP server, forwarding and tests use these types.

import { type ErrorCode, httpStatusOf, type SwarmError } from "../base/index.ts";
import { type ForwardAnswer, type ForwardBody, type ForwardRequest } from "../model/index.ts";
import type { Caller } from "./caller.ts";

export interface ApiRequest extends ForwardedRequest {
  readonly caller: Caller;
}

/** A request of the cluster's API as managers exchange it. Its body was read completely, except for an upload. */
export interface ForwardedRequest extends ForwardRequest {
  /**
   * The body as a stream of any size, to be read once. Only on routes that take an upload. Throws when it breaks off.
   */
  readonly upload?: AsyncIterable<Uint8Array>;

  /** Aborts when the client is gone. */
  closed(): AbortSignal;
}

export interface ApiResponse extends ForwardAnswer {
  /** The fields of each line for the change log. Absent: one line that describes the object in the path. */
  readonly logFields?: readonly object[];
}

export type ApiBody = ForwardBody;

/** @limit Requests: size of a cluster request; engine requests are unlimited */
export const requestBytesMax = 4 * 1024 * 1024;

/** Exactly this value: with any other, the Docker CLI does not read the error's message. */
export const jsonHeaders: Readonly<Record<string, string>> = { "Content-Type": "application/json" };

const utf8 = new TextEncoder();

export function bytesOf(text: string): Uint8Array {
  return utf8.encode(text);
}

export function textBody(text: string): ApiBody {
  return { kind: "bytes", bytes: bytesOf(text) };
}

export const emptyBody: ApiBody = { kind: "bytes", bytes: new Uint8Array(0) };

/** A response without a body. */
export function done(status = 200): ApiResponse {
  return { status, headers: {}, body: emptyBody };
}

/** Text that is JSON already, with a newline at its end as in Docker. */
export function jsonText(text: string, status = 200): ApiResponse {
  return { status, headers: jsonHeaders, body: textBody(`${text}\n`) };
}

/** The longest message of an error: it need not repeat everything that a client sent. */
const messageLengthMax = 1_000;

/** `{"message": …}`: every Docker client shows this text. */
export function errorResponse(status: number, message: string, code?: ErrorCode): ApiResponse {
  const text = message.length > messageLengthMax ? `${message.slice(0, messageLengthMax - 1)}…` : message;
  const response = jsonText(JSON.stringify({ message: text }), status);
  return code ? { ...response, headers: { ...jsonHeaders, "Skep-Error": code } } : response;
}

export function refusal(error: SwarmError): ApiResponse {
  return errorResponse(httpStatusOf[error.kind], error.dockerMessage, error.code);
}
