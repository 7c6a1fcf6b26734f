// Passes a request to an engine that is a part of this process.

import type { IncomingMessage, ServerResponse } from "node:http";
import { messageOf } from "../../base/index.ts";
import { errorResponse } from "../index.ts";
import { type EngineAddress, engineHttp } from "./engine.ts";
import type { Target } from "./request.ts";
import { respond } from "./respond.ts";

export async function answerFromHandler(
  message: IncomingMessage,
  response: ServerResponse,
  engine: EngineAddress,
  { path, query }: Target,
): Promise<void> {
  const disconnected = new AbortController();
  response.once("close", () => disconnected.abort(new Error("the client disconnected")));
  // The engine does not need the body, but it must be read before the response can be sent.
  message.resume();
  const answer = await engineHttp(engine)
    .fetch({ method: message.method ?? "GET", path, query, signal: disconnected.signal })
    .catch((error: unknown) => messageOf(error));
  if (typeof answer === "string") return respond(response, errorResponse(503, answer), {});
  const headers = { "content-type": "application/json", ...answer.headers };
  await respond(response, { status: answer.status, headers, body: { kind: "stream", stream: answer.body } }, {});
}
