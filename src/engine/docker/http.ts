// One HTTP exchange with an engine over its socket. It always ends: by the caller's signal, by a bound, or by the
// liveness check. That check is for long calls, in case the engine falls silent.

import { Agent, type IncomingMessage, request } from "node:http";
import type { Socket } from "node:net";
import { type Clock, onAbort, readAll, SwarmError } from "../../base/index.ts";
import type { SocketAddress } from "../address.ts";
import { answerBytesMax } from "../bounds.ts";
import { connectDraining } from "./draining-socket.ts";
import { deadlineError, noResponseError, statusError, unreachable } from "./errors.ts";
import type { Liveness } from "./liveness.ts";

export type Query = Readonly<Record<string, string | number | undefined>>;

export interface Call {
  /** For errors: the action, and the container or image. */
  readonly what: string;
  readonly signal: AbortSignal;
  readonly query?: Query;
  /** Bytes are sent as they are, and other values as JSON. */
  readonly body?: unknown;
  /** Replaces `body`, and has any length. */
  readonly upload?: NodeJS.ReadableStream;
  readonly headers?: Readonly<Record<string, string>>;
  /** The bound for the whole exchange; absent: it may last as long as the engine lives. */
  readonly boundMs?: number;
  /**
   * True: after the bound the engine counts as silent. False: pings watch the engine, and only the call counts as
   * failed.
   */
  readonly quick: boolean;
}

export interface EngineResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
  readonly body: string;
}

/** A connection that carries raw bytes in both directions. */
export interface RawConnection {
  readonly socket: Socket;
  /** Aborts when the caller's signal or the engine's silence has closed the connection. */
  readonly ended: AbortSignal;
}

/** The maximum number of open connections: each stop under way and each stream needs one. */
const connectionsMax = 1024;

export class EngineHttp {
  readonly #address: SocketAddress;
  readonly #clock: Clock;
  readonly #watch: Liveness;
  /**
   * Each call has its own connection. Engines before 25 still answer on open connections while they shut down, and
   * tasks would count the end of their containers as their own failure.
   */
  readonly #agent = new Agent({ keepAlive: false, maxSockets: connectionsMax });

  constructor(address: SocketAddress, modules: { readonly clock: Clock; readonly watch: Liveness }) {
    this.#address = address;
    this.#clock = modules.clock;
    this.#watch = modules.watch;
  }

  /** Sends a request and reads the whole response; fails on 400 and above. */
  async send(method: string, path: string, call: Call): Promise<EngineResponse> {
    const exchange = this.#begin(method, path, call);
    try {
      const response = await exchange.response;
      const answer = { status: response.statusCode ?? 0, headers: response.headers, body: await readText(response) };
      // An abort drops the unread part of the body.
      call.signal.throwIfAborted();
      if (answer.status >= 400) throw statusError(answer.status, answer.body, call.what);
      return answer;
    } catch (error) {
      throw exchange.errorFor(error);
    } finally {
      exchange.close();
    }
  }

  /** Sends a request and yields the body as it comes. Fails on 400 and above, and when the stream breaks. */
  async *stream(method: string, path: string, call: Call): AsyncGenerator<Uint8Array, void, undefined> {
    const exchange = this.#begin(method, path, call);
    try {
      const response = await exchange.response;
      const status = response.statusCode ?? 0;
      if (status >= 400) throw statusError(status, await readText(response), call.what);
      for await (const chunk of response) yield chunk as Uint8Array;
    } catch (error) {
      throw exchange.errorFor(error);
    } finally {
      exchange.close();
    }
  }

  /** Posts a request after which the connection is raw. The call's bound counts only until then. */
  async upgrade(path: string, call: Call): Promise<RawConnection> {
    const exchange = this.#begin("POST", path, { ...call, headers: { Connection: "Upgrade", Upgrade: "tcp" } });
    try {
      const response = await exchange.response;
      const { statusCode = 0, socket } = response;
      if (statusCode !== 101) throw statusError(statusCode, await readText(response), call.what);
      exchange.clearDeadline();
      return { socket: socket.once("close", () => exchange.close()), ended: exchange.ended };
    } catch (error) {
      exchange.close();
      throw exchange.errorFor(error);
    }
  }

  close(): void {
    this.#agent.destroy();
  }

  #begin(method: string, path: string, call: Call): Exchange {
    call.signal.throwIfAborted();
    const wire = sendRequest(this.#address, this.#agent, method, path, call);
    const end = new AbortController();
    onAbort(end.signal, wire.destroy);
    const clearDeadline = this.#deadline(end, call);
    const unlisten = onAbort(call.signal, (reason) => end.abort(reason));
    const closers = [unlisten, clearDeadline, call.quick ? noop : this.#watch.watch(end), wire.destroy];
    return {
      response: wire.response,
      ended: end.signal,
      clearDeadline,
      errorFor: (error) => (end.signal.aborted ? end.signal.reason : this.#toSwarmError(error)),
      close: () => {
        for (const close of closers) close();
      },
    };
  }

  #deadline(end: AbortController, call: Call): () => void {
    const boundMs = call.boundMs;
    if (boundMs === undefined) return noop;
    const onTimeout = (): void =>
      end.abort(call.quick ? noResponseError(this.#address, call.what, boundMs) : deadlineError(call.what, boundMs));
    const timer = this.#clock.after(boundMs, onTimeout);
    return () => timer.cancel();
  }

  #toSwarmError(error: unknown): SwarmError {
    return error instanceof SwarmError ? error : unreachable(this.#address, error);
  }
}

interface Exchange {
  readonly response: Promise<IncomingMessage>;
  readonly ended: AbortSignal;
  clearDeadline(): void;
  /** The reason for the end: the signal, the bound, the engine's refusal, or a broken connection. */
  errorFor(error: unknown): unknown;
  close(): void;
}

function noop(): void {}

function jsonBytes(value: unknown): Uint8Array | undefined {
  return value === undefined ? undefined : Buffer.from(JSON.stringify(value));
}

function sendRequest(
  address: SocketAddress,
  agent: Agent,
  method: string,
  path: string,
  call: Call,
): { readonly response: Promise<IncomingMessage>; readonly destroy: () => void } {
  const body = call.body instanceof Uint8Array ? call.body : jsonBytes(call.body);
  const target = address.kind === "unix" ? { socketPath: address.path } : { host: address.host, port: address.port };
  // The engine may respond and close while bytes are still being sent.
  const raw = call.headers?.["Upgrade"] || call.upload ? connectDraining(target).on("error", noop) : undefined;
  const outgoing = request({
    ...target,
    ...(raw ? { createConnection: () => raw } : { agent }),
    method,
    path: path + queryText(call.query),
    headers: {
      Host: "docker",
      "User-Agent": "skep",
      ...(body ? { "Content-Type": "application/json", "Content-Length": body.length } : {}),
      ...call.headers,
    },
  });
  const destroy = (): void => {
    outgoing.destroy();
    raw?.destroy();
  };
  const response = new Promise<IncomingMessage>((resolve, reject) => {
    outgoing.on("response", resolve).on("error", reject);
    outgoing.on("upgrade", (upgraded, socket, head) => {
      socket.unshift(head);
      resolve(upgraded);
    });
  });
  // If the caller is aborted before it awaits this promise, its rejection must not count as unhandled.
  response.catch(noop);
  if (call.upload) call.upload.pipe(outgoing);
  else outgoing.end(body);
  return { response, destroy };
}

function queryText(query: Query | undefined): string {
  const search = new URLSearchParams();
  for (const [key, value] of Object.entries(query ?? {})) if (value !== undefined) search.set(key, String(value));
  return search.size === 0 ? "" : `?${search.toString()}`;
}

async function readText(response: IncomingMessage): Promise<string> {
  const tooLarge = () => new SwarmError("Unknown", `the engine's response exceeds ${answerBytesMax} bytes`);
  return (await readAll(response, answerBytesMax, tooLarge)).toString("utf8");
}

/** Builds a path and escapes every value in it, so that no name can reach another endpoint. */
export function path(parts: TemplateStringsArray, ...values: readonly string[]): string {
  return parts.reduce((built, part, at) => built + segment(values[at - 1] ?? "") + part);
}

function segment(value: string): string {
  try {
    if (value !== "" && value !== "." && value !== "..") return encodeURIComponent(value);
  } catch {
    // Half a surrogate pair cannot be escaped, so it is not a valid name either.
  }
  throw new SwarmError("InvalidArgument", `invalid container or image name: ${JSON.stringify(value)}`);
}
