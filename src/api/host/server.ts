// Serves one API on any number of sockets: each request goes to `Api` or to the engine.

import { createServer, type IncomingMessage, type Server, type ServerOptions, ServerResponse } from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { Duplex } from "node:stream";
import { httpStatusOf, type Log, messageOf, SwarmError } from "../../base/index.ts";
import type { Connection } from "../../engine/docker/index.ts";
import { SocketLoad } from "../../model/index.ts";
import {
  Api,
  type ApiModules,
  type ApiOptions,
  type ApiResponse,
  type Asked,
  errorResponse,
  type ForwardedRequest,
  type NotLeading,
  type RelayedRequest,
  remoteExecPrefix,
  TaskApi,
} from "../index.ts";
import { ClientLoad } from "./client-load.ts";
import { connectionTo, type EngineAddress, engineDisplayName, engineHttp } from "./engine.ts";
import { answerFromHandler } from "./handler.ts";
import { systemInterfaces } from "./interfaces.ts";
import { type ListenAddress, listenOn, type TlsFiles } from "./listen.ts";
import { passThrough } from "./pass.ts";
import {
  type AcceptedClient,
  acceptedClients,
  apiRequest,
  BodyTimeout,
  BodyTooLarge,
  bodyTimeoutMs,
  gatheredUpload,
  identifyCaller,
  noBody,
  parseTarget,
  receiveBody,
  type Target,
  uploadStream,
} from "./request.ts";
import { respond } from "./respond.ts";
import { type SocketTask, taskServer } from "./task-server.ts";
import { proxyUpgrade, rawErrorResponse, rawInput, sendUpgraded } from "./upgrade.ts";

/** Go's limit for request line and headers. Some clients repeat a whole service spec there. */
const headerBytesMax = 1 << 20;
/** @limit Requests: API connections */
const connectionsMax = 10_000;
/**
 * Clients keep connections open for their next call. A request's head must also come within this time.
 * @limit Requests: idle timeout of an API connection
 */
const idleMs = 10 * 60_000;
/** Time between two checks for connections that have timed out. */
const timeoutCheckMs = 30_000;

export interface ApiServerOptions extends ApiOptions {
  readonly listen: readonly ListenAddress[];
  /** Shorter times, for tests. */
  readonly waits?: { readonly idleMs: number; readonly bodyMs: number };
}

export interface ApiServerModules extends Omit<ApiModules, "engine" | "interfaces"> {
  readonly engine: EngineAddress;
  /** Requests wait until this resolves. */
  readonly opened?: Promise<void>;
  /** When absent, the interfaces of this machine. */
  readonly interfaces?: ApiModules["interfaces"];
}

export interface ApiServer {
  /** The server for the socket of one task. The caller makes it listen, and closes it. */
  taskServer(task: SocketTask): Server;
  /** Answers a request that another node relayed for one of its tasks. */
  answerTask(relayed: RelayedRequest): Promise<ApiResponse>;
  /** Opens all sockets, or none if one of them fails. Resolves with their addresses as clients write them. */
  listen(): Promise<readonly string[]>;
  /** Answers a request that another manager forwarded; see `Api.answer`. Works before `listen`, too. */
  answer(request: ForwardedRequest): Promise<ApiResponse | NotLeading>;
  /** Serves a connection whose client is known. The caller bounds the number of such connections, and ends them. */
  accept(socket: Duplex, client: AcceptedClient): void;
  /** Records a connection that another listener has refused; see `Recorder.refusedConnection`. */
  refused(address: string, words: string, name?: string): void;
  /** Closes the sockets and every connection. */
  close(): Promise<void>;
}

export function createApiServer(options: ApiServerOptions, modules: ApiServerModules): ApiServer {
  const engine = engineHttp(modules.engine);
  const api = new Api(options, { ...modules, engine, interfaces: modules.interfaces ?? systemInterfaces });
  const { waits = { idleMs, bodyMs: bodyTimeoutMs } } = options;
  const dispatcher = new RequestDispatcher({ engine: modules.engine, waits }, { api, ...modules });
  const forTasks = { ...modules, tasks: new TaskApi(api, modules), load: new SocketLoad() };
  const servers: Server[] = [];
  const serverFor = (tls: TlsFiles | undefined): Server => {
    const server = dispatcher.serverFor(tls);
    servers.push(server);
    return server;
  };
  const close = async (): Promise<void> => {
    await Promise.all(servers.map(closeServer));
    unbound?.close();
    await api.audit.close();
  };
  // Serves the connections from `accept`. It listens on no socket of its own.
  let unbound: Server | undefined;
  return {
    close,
    refused: (...what) => api.audit.refusedConnection(...what),
    accept: (socket, client) => {
      acceptedClients.set(socket, client);
      if (unbound === undefined) {
        unbound = dispatcher.serverFor(undefined);
        // Node starts to time out slow clients at this event.
        unbound.emit("listening");
      }
      unbound.emit("connection", socket);
    },
    answer: (request) => api.answer(request),
    taskServer: (task) => taskServer(task, forTasks),
    answerTask: (relayed) => forTasks.tasks.answerRelayed(relayed),
    listen: async () => {
      try {
        const addresses: string[] = [];
        for (const address of options.listen) addresses.push(await listenOn(serverFor, address));
        return addresses;
      } catch (error) {
        await close();
        throw error;
      }
    },
  };
}

function closeServer(server: Server): Promise<void> {
  return new Promise((resolve) => {
    if (!server.listening) return resolve();
    server.close(() => resolve());
    server.closeAllConnections();
  });
}

class RequestDispatcher {
  readonly #engine: EngineAddress;
  readonly #timeouts: NonNullable<ApiServerOptions["waits"]>;
  readonly #api: Api;
  readonly #log: Log;
  readonly #newId: () => string;
  readonly #load = new ClientLoad();
  /** Undefined once requests are answered. */
  #opened: Promise<void> | undefined;

  constructor(
    options: { readonly engine: EngineAddress; readonly waits: NonNullable<ApiServerOptions["waits"]> },
    modules: { readonly api: Api; readonly log: Log; readonly newId: () => string; readonly opened?: Promise<void> },
  ) {
    this.#engine = options.engine;
    this.#timeouts = options.waits;
    this.#api = modules.api;
    this.#log = modules.log;
    this.#newId = modules.newId;
    this.#opened = modules.opened?.then(() => {
      this.#opened = undefined;
    });
  }

  serverFor(tls: TlsFiles | undefined): Server {
    const options: ServerOptions = {
      maxHeaderSize: headerBytesMax,
      keepAliveTimeout: this.#timeouts.idleMs,
      headersTimeout: this.#timeouts.idleMs,
      // A request to the engine may take any time.
      requestTimeout: 0,
      connectionsCheckingInterval: Math.min(timeoutCheckMs, this.#timeouts.idleMs),
    };
    const server = tls
      ? createTlsServer({ ...options, ...tls, requestCert: true, rejectUnauthorized: true, minVersion: "TLSv1.2" })
      : createServer(options);
    server.maxConnections = connectionsMax;
    // A client that has vanished must not keep its `service run` for hours.
    server.on("connection", (socket) => socket.setKeepAlive?.(true, 60_000));
    server.on("request", (message: IncomingMessage, response: ServerResponse) => {
      const entry = this.#load.enter(message, response, () => this.#isEndless(message));
      // The client has sent too many requests on this connection without waiting for their responses.
      if (entry === "pipelined") return void message.socket.destroy();
      if (entry !== "counted")
        return void respond(response, errorResponse(429, entry.refusal), connectionCloseHeader).catch(() => undefined);
      whenConfirmed(
        message,
        () => this.#onRequest(message, response),
        () => response,
      );
    });
    // The end of stdin must not end the output. Only a TLS socket needs this, and the stream that wraps it if the
    // request's body is still on its way.
    server.on("upgrade", (message: IncomingMessage, socket: Duplex) => {
      message.socket.allowHalfOpen = socket.allowHalfOpen = true;
    });
    server.on("upgrade", (message: IncomingMessage, socket: Duplex, head: Buffer) =>
      whenConfirmed(
        message,
        () => this.#onUpgrade(message, socket, head),
        () => lastResponse(message, socket),
      ),
    );
    return server;
  }

  /** Whether the request's body is a stream that may stay open for any time, such as the input of an exec. */
  #isEndless(message: IncomingMessage): boolean {
    const { route } = this.#api.destination(message.method ?? "GET", parseTarget(message).path) ?? {};
    return route?.where === "here" && route.upload === "endless";
  }

  #onRequest(message: IncomingMessage, response: ServerResponse): void {
    this.#serve(message, response).catch((error: unknown) => {
      const fields = { url: message.url?.slice(0, 200), error: messageOf(error) };
      // A client that left is not an error. Nor is a leader that went away during a long response.
      if (response.destroyed) this.#log.debug("client disconnected before the response ended", fields);
      else if (error instanceof SwarmError) this.#log.info("response interrupted", fields);
      // @log Bug.
      else this.#log.error("writing a response failed", fields);
      response.destroy();
    });
  }

  async #serve(message: IncomingMessage, response: ServerResponse): Promise<void> {
    if (this.#opened) await this.#opened;
    const given = parseTarget(message);
    // A Compose container's name resolves to a path with its ID, or to a handler if the swarm must serve the request.
    const resolving = this.#api.resolveName(message.method ?? "GET", given.path, identifyCaller(message.socket));
    const resolved = resolving ? await resolving : given.path;
    const target = typeof resolved === "string" ? { ...given, path: resolved } : given;
    const destination = this.#api.destination(message.method ?? "GET", target.path);
    const route = destination?.route;
    // A request for the engine passes as bytes, unless Skep must redact the response for a caller that is not an admin.
    const isForEngine = destination && route?.where === "engine" && message.method !== "OPTIONS";
    if (
      isForEngine &&
      typeof resolved === "string" &&
      !this.#api.redacts(destination, identifyCaller(message.socket))
    ) {
      const refusal = this.#api.admit(destination, askedIn(message, target));
      if (refusal) return respond(response, refusal, connectionCloseHeader);
      return this.#proxyToEngine(message, response, target);
    }
    if (route?.where === "here" && route.upload) return this.#handleUpload(message, response, target, route.upload);
    let body: Uint8Array;
    try {
      body = await receiveBody(message, this.#timeouts.bodyMs);
    } catch (error) {
      return refuseBody(response, error);
    }
    const request = apiRequest(this.#newId, message, response, target, body);
    const answer = await (typeof resolved === "string" ? this.#api.handle(request) : resolved(request));
    if ("passToEngine" in answer) {
      return this.#proxyToEngine(message, response, { ...target, query: answer.query ?? target.query }, body);
    }
    await respond(response, answer, route ? this.#api.headers() : {});
  }

  async #handleUpload(message: IncomingMessage, response: ServerResponse, target: Target, kind: true | "endless") {
    const request = apiRequest(this.#newId, message, response, target, noBody);
    // The body may take long, but must not stop for this time.
    if (kind !== "endless") message.setTimeout(this.#timeouts.bodyMs, () => message.destroy());
    const upload = kind === "endless" ? gatheredUpload(message) : uploadStream(message);
    const answer = await this.#api.handle({ ...request, upload });
    // Some clients read the response only after sending everything.
    message.resume();
    if (!("passToEngine" in answer)) await respond(response, answer, this.#api.headers());
  }

  async #proxyToEngine(message: IncomingMessage, response: ServerResponse, target: Target, body?: Uint8Array) {
    const asked = { ...askedIn(message, target), ...(body && { body }) };
    try {
      await this.#passOn(message, response, target, body);
    } finally {
      this.#api.passed(asked, response.headersSent ? response.statusCode : undefined);
    }
  }

  #passOn(message: IncomingMessage, response: ServerResponse, target: Target, body?: Uint8Array): Promise<void> {
    const connection = connectionTo(this.#engine);
    const path = this.#api.enginePath(target.path);
    if (connection === undefined) {
      return answerFromHandler(message, response, this.#engine, { path, query: target.query });
    }
    return passThrough(message, response, {
      connection,
      engine: engineDisplayName(this.#engine),
      url: engineUrl(path, target.query),
      rewrite: this.#api.engineRewrite(message.method ?? "GET", target.path),
      ...(body && { body }),
    });
  }

  /** Serves the streams of a `docker exec` whose command runs through the swarm, as on another node. */
  async #serveExec(message: IncomingMessage, socket: Duplex, head: Buffer): Promise<void> {
    const ended = new AbortController();
    socket.on("error", () => socket.destroy()).once("close", () => ended.abort(new Error("the client disconnected")));
    const { caller, method, path } = askedIn(message, parseTarget(message));
    const handle = await this.#api.resolveName(method, path, caller);
    const request = {
      id: this.#newId(),
      caller,
      method,
      path,
      query: "",
      headers: {},
      body: noBody,
      closed: () => ended.signal,
    };
    const answer =
      typeof handle === "function"
        ? await handle({ ...request, upload: rawInput(socket, head) })
        : errorResponse(404, "page not found");
    if (answer.status !== 200 || answer.body.kind !== "stream")
      return respond(lastResponse(message, socket), answer, {});
    await sendUpgraded(socket, answer.headers["Content-Type"] ?? "", answer.body.stream);
  }

  #onUpgrade(message: IncomingMessage, socket: Duplex, head: Buffer): void {
    if (this.#opened) {
      socket.on("error", () => socket.destroy());
      return void this.#opened.then(() => this.#onUpgrade(message, socket, head));
    }
    const target = parseTarget(message);
    const destination = this.#api.destination(message.method ?? "GET", target.path);
    const connection = connectionTo(this.#engine);
    // curl offers HTTP/2 with every request. The response ignores the offer.
    if (destination?.route.where !== "engine") return this.#onRequest(message, lastResponse(message, socket));
    if (target.path.includes(`/exec/${remoteExecPrefix}`))
      return void this.#serveExec(message, socket, head).catch(() => socket.destroy());
    // An upgraded connection carries any request to the engine, whatever its first request was.
    const route = { ...destination.route, permission: "admin" } as const;
    const refusal = this.#api.admit({ ...destination, route }, askedIn(message, target));
    if (refusal) return void respond(lastResponse(message, socket), refusal, {}).catch(() => socket.destroy());
    if (connection === undefined) {
      socket.end(rawErrorResponse("the embedded engine does not support TTYs", "501 Not Implemented"));
      return;
    }
    this.#passUpgrade(message, socket, head, connection).catch(() => socket.destroy());
  }

  async #passUpgrade(message: IncomingMessage, socket: Duplex, head: Buffer, connection: Connection): Promise<void> {
    socket.on("error", () => socket.destroy());
    let body: Uint8Array;
    try {
      body = await receiveBody(message, this.#timeouts.bodyMs);
    } catch (error) {
      return refuseBody(lastResponse(message, socket), error);
    }
    if (socket.destroyed) return;
    const target = parseTarget(message);
    const url = engineUrl(this.#api.enginePath(target.path), target.query);
    this.#api.passed(askedIn(message, target), undefined);
    proxyUpgrade(message, socket, { body, head }, { connection, engine: engineDisplayName(this.#engine), url });
  }
}

/** Serves the request now, unless its client has to be confirmed first. `responseOf` takes a refusal. */
function whenConfirmed({ socket }: IncomingMessage, serve: () => void, responseOf: () => ServerResponse): void {
  const confirmed = acceptedClients.get(socket)?.confirm?.();
  if (confirmed === undefined) return serve();
  const refuse = ({ kind, message, code }: SwarmError): Promise<void> =>
    respond(responseOf(), errorResponse(httpStatusOf[kind], message, code), connectionCloseHeader);
  confirmed.then(() => (socket.destroyed ? undefined : serve()), refuse).catch(() => socket.destroy());
}

/** A plain response to a request that asked for an upgrade. The connection ends with it. */
function lastResponse(message: IncomingMessage, socket: Duplex): ServerResponse {
  const response = new ServerResponse(message);
  response.shouldKeepAlive = false;
  response.assignSocket(socket as Parameters<ServerResponse["assignSocket"]>[0]);
  response.on("finish", () => socket.end());
  socket.on("error", () => response.destroy());
  return response;
}

function askedIn({ socket, method = "GET" }: IncomingMessage, { path }: Target): Asked {
  return { caller: identifyCaller(socket), method, path };
}

function engineUrl(path: string, query: string): string {
  return query === "" ? path : `${path}?${query}`;
}

const connectionCloseHeader = { Connection: "close" } as const;

function refuseBody(response: ServerResponse, error: unknown): Promise<void> {
  if (error instanceof BodyTooLarge) return respond(response, errorResponse(413, error.message), connectionCloseHeader);
  if (error instanceof BodyTimeout) return respond(response, errorResponse(408, error.message), connectionCloseHeader);
  response.destroy();
  return Promise.resolve();
}
