// The connection to the engine's HTTP API: a socket, or the handler of an engine in this process.

import { request as httpRequest, type IncomingMessage } from "node:http";
import { messageOf, SwarmError, singleChunk } from "../../base/index.ts";
import { type Connection, connectDraining } from "../../engine/docker/index.ts";
import type { EmbeddedRequest, EmbeddedResponse } from "../../engine/index.ts";
import type { EngineHttp, EngineRequest, EngineResponse } from "../index.ts";

export type EngineAddress =
  | { readonly kind: "socket"; readonly path: string }
  | { readonly kind: "tcp"; readonly host: string; readonly port: number }
  | { readonly kind: "handler"; readonly address: string; readonly handle: EngineHandler };

export type EngineHandler = (request: EmbeddedRequest) => Promise<EmbeddedResponse>;

export function connectionTo(address: EngineAddress): Connection | undefined {
  if (address.kind === "socket") return { socketPath: address.path };
  return address.kind === "tcp" ? { host: address.host, port: address.port } : undefined;
}

export function engineDisplayName(address: EngineAddress): string {
  if (address.kind === "socket") return `unix://${address.path}`;
  return address.kind === "tcp" ? `tcp://${address.host}:${address.port}` : address.address;
}

/** The error for clients when the engine is gone. */
export function engineUnavailableError(address: string, error: unknown): SwarmError {
  return new SwarmError(
    "Unavailable",
    `Cannot connect to the Docker Engine at ${address}. Is the docker daemon running? (${messageOf(error)})`,
  );
}

/** For calls whose responses are merged with the cluster's. */
export function engineHttp(address: EngineAddress): EngineHttp {
  const name = engineDisplayName(address);
  const connection = connectionTo(address);
  if (address.kind === "handler" || connection === undefined) {
    const { handle } = address as EngineAddress & { readonly kind: "handler" };
    return { address: name, fetch: async (request) => fromHandlerResponse(await handle(request)) };
  }
  return { address: name, fetch: (request) => fetchFrom(connection, name, request) };
}

function fetchFrom(connection: Connection, name: string, asked: EngineRequest): Promise<EngineResponse> {
  return new Promise((resolve, reject) => {
    const { method, path, query, json, registryAuth, signal } = asked;
    const outgoing = httpRequest({
      createConnection: () => connectDraining(connection),
      method,
      path: query === "" ? path : `${path}?${query}`,
      headers: {
        Host: "docker",
        ...(json !== undefined && { "Content-Type": "application/json" }),
        ...(registryAuth && { "X-Registry-Auth": registryAuth }),
      },
      signal,
    });
    outgoing.on("response", (incoming) => resolve(toEngineResponse(incoming)));
    outgoing.on("error", (error) => reject(engineUnavailableError(name, error)));
    outgoing.end(json);
  });
}

function toEngineResponse(incoming: IncomingMessage): EngineResponse {
  const headers = Object.entries(incoming.headers).map(([key, value]) => [key, String(value)] as const);
  return { status: incoming.statusCode ?? 502, headers: Object.fromEntries(headers), body: incoming };
}

function fromHandlerResponse({ status, headers, body }: EmbeddedResponse): EngineResponse {
  const lower = Object.entries(headers).map(([key, value]) => [key.toLowerCase(), value] as const);
  return {
    status,
    headers: Object.fromEntries(lower),
    body: typeof body === "string" ? singleChunk(Buffer.from(body)) : body,
  };
}
