// Reads requests and writes answers for the dashboard's server.

import type { IncomingMessage, ServerResponse } from "node:http";
import { json } from "node:stream/consumers";
import { CliError } from "../errors.ts";
import { displayJson } from "./display-json.ts";

const bodyBytesMax = 16 * 1024;
/** A browser that is this far behind loses its stream. It connects again and gets the current state. */
const backlogBytesMax = 64 * 1024 * 1024;

/** The pages load only their own files, and no other page can embed them. */
export function setSecurityHeaders(response: ServerResponse): void {
  response
    .setHeader(
      "Content-Security-Policy",
      "default-src 'self'; object-src 'none'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
    )
    .setHeader("Cross-Origin-Opener-Policy", "same-origin")
    .setHeader("Cross-Origin-Resource-Policy", "same-origin")
    .setHeader("Referrer-Policy", "same-origin")
    .setHeader("X-Content-Type-Options", "nosniff")
    .setHeader("Cache-Control", "no-store");
}

export function sendText(response: ServerResponse, status: number, text: string): void {
  response.writeHead(status, { "Content-Type": "text/plain; charset=utf-8" }).end(`${text}\n`);
}

export function sendJson(response: ServerResponse, value: unknown): void {
  response.writeHead(200, { "Content-Type": "application/json" }).end(displayJson(value));
}

/** Starts a stream of server-sent events. Returns the function that sends an event. */
export function openEvents<T>(response: ServerResponse): (value: T) => void {
  response.writeHead(200, { "Content-Type": "text/event-stream" }).write("retry: 2000\n\n");
  return (value) => {
    if (response.writableLength > backlogBytesMax) response.destroy();
    else response.write(`data: ${displayJson(value)}\n\n`);
  };
}

export async function readJson(request: IncomingMessage): Promise<unknown> {
  if (Number(request.headers["content-length"]) <= bodyBytesMax) return json(request);
  throw new CliError(`the request needs a Content-Length of at most ${bodyBytesMax} bytes`);
}
