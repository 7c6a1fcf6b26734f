// Reads a whole body as text, for responses that this node uses itself.

import { readAll, SwarmError, within } from "../base/index.ts";
import type { ApiBody } from "./http.ts";
import type { ApiModules, EngineHttp, EngineRequest, EngineResponse } from "./modules.ts";

/** Far more than any `/info`. */
const collectedBytesMax = 16 * 1024 * 1024;

export async function collect(body: ApiBody): Promise<string> {
  const tooLong = () => new SwarmError("ResourceExhausted", "the response is too large");
  return (await readAll(bodyChunks(body), collectedBytesMax, tooLong)).toString();
}

export function bodyChunks(body: ApiBody): AsyncIterable<Uint8Array> | Iterable<Uint8Array> {
  if (body.kind === "bytes") return [body.bytes];
  return body.kind === "pieces" ? body.pieces : body.stream;
}

export interface EngineText {
  readonly status: number;
  readonly text: string;
}

/** Sends the path as it is. */
export async function fetchText(engine: EngineHttp, request: EngineRequest): Promise<EngineText> {
  return withText(await engine.fetch(request));
}

export async function withText({ status, body }: EngineResponse): Promise<EngineText> {
  return { status, text: await collect({ kind: "stream", stream: body }) };
}

/** Reads the JSON at a path of the engine, within a time limit. `send` makes the request. */
export function readEngineJson<T>(
  modules: EngineTiming,
  limitMs: number,
  path: string,
  send: (request: EngineRequest) => Promise<EngineText>,
): Promise<T> {
  return withinEngineLimit(modules, limitMs, async (signal) => {
    const { status, text } = await send({ method: "GET", path, query: "", signal });
    if (status !== 200) throw new SwarmError("Unavailable", `the engine returned status ${status} for ${path}`);
    return JSON.parse(text) as T;
  });
}

type EngineTiming = Pick<ApiModules, "clock" | "engineSlackMs">;

/** Bounds a wait for the engine by `limitMs` and the node's slack. */
export function withinEngineLimit<T>(
  { clock, engineSlackMs }: EngineTiming,
  limitMs: number,
  work: (signal: AbortSignal) => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  return within(clock, limitMs + (engineSlackMs?.() ?? 0), work, signal);
}
