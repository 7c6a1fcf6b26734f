// Connections that stop being HTTP: `docker run -it`, exec, attach, BuildKit. After the head both sides exchange raw
// bytes. Each direction ends by itself: the end of stdin must reach the container while its output still comes.

import type { IncomingMessage } from "node:http";
import { connect, type Socket } from "node:net";
import type { Duplex } from "node:stream";
import { pipeline } from "node:stream/promises";
import type { Connection } from "../../engine/docker/index.ts";
import { errorResponse } from "../index.ts";
import { engineUnavailableError } from "./engine.ts";
import type { ProxyRequest } from "./pass.ts";

/** Node parses the request's body, so `head` and `client` have only the raw bytes that follow it. */
export function proxyUpgrade(
  message: IncomingMessage,
  client: Duplex,
  { body, head }: { readonly body: Uint8Array; readonly head: Buffer },
  proxyRequest: Pick<ProxyRequest, "connection" | "engine" | "url">,
): void {
  const engine = connectTo(proxyRequest.connection);
  let isConnected = false;
  engine.once("connect", () => {
    isConnected = true;
    engine.write(Buffer.concat([Buffer.from(requestHead(message, proxyRequest.url, body.length)), body, head]));
    client.pipe(engine);
    engine.pipe(client);
  });
  engine.on("error", (error) => {
    if (isConnected) client.destroy();
    else client.end(rawErrorResponse(engineUnavailableError(proxyRequest.engine, error).message));
  });
  client.on("error", () => engine.destroy());
  client.on("close", () => engine.destroy());
  engine.on("close", () => client.end());
}

/** The client's raw bytes, which follow the request's body. */
export async function* rawInput(client: Duplex, head: Buffer): AsyncGenerator<Uint8Array> {
  if (head.length > 0) yield head;
  yield* client.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>;
}

/** Accepts the upgrade in the engine's place, and closes the connection after the output. */
export async function sendUpgraded(client: Duplex, type: string, output: AsyncIterable<Uint8Array>): Promise<void> {
  client.write(`HTTP/1.1 101 UPGRADED\r\nContent-Type: ${type}\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n`);
  await pipeline(output, client);
  // Closing with unread input would reset the connection, and drop the end of the output.
  const timer = setTimeout(() => client.destroy(), lingerMs).unref();
  client.once("close", () => clearTimeout(timer)).resume();
}

const lingerMs = 60_000;

function connectTo(connection: Connection): Socket {
  const target = "socketPath" in connection ? { path: connection.socketPath } : connection;
  return connect({ ...target, allowHalfOpen: true, noDelay: true });
}

/** The body may have come in chunks, but it is passed on in one piece. */
function requestHead(message: IncomingMessage, url: string, bodyBytes: number): string {
  let text = `${message.method} ${url} HTTP/${message.httpVersion}\r\n`;
  for (let at = 0; at + 1 < message.rawHeaders.length; at += 2) {
    const name = message.rawHeaders[at] ?? "";
    if (!/^(content-length|transfer-encoding)$/i.test(name)) text += `${name}: ${message.rawHeaders[at + 1]}\r\n`;
  }
  return `${text}Content-Length: ${bodyBytes}\r\n\r\n`;
}

/** A 503 as raw HTTP. The connection is raw by now, so the response is written without Node's server. */
export function rawErrorResponse(text: string, status = "503 Service Unavailable"): string {
  const { body } = errorResponse(503, text);
  const json = body.kind === "bytes" ? Buffer.from(body.bytes).toString() : "";
  return `HTTP/1.1 ${status}\r\nContent-Type: application/json\r\nContent-Length: ${Buffer.byteLength(json)}\r\nConnection: close\r\n\r\n${json}`;
}
