// Reads a whole body as text, for answers that this node uses itself.

import { readAll, SwarmError } from "../base/index.js";
import type { ApiBody } from "./http.js";
import type { EngineHttp, EngineRequest, EngineResponse } from "./modules.js";

/** Far more than any `/info`. */
const collectedBytesMax = 16 * 1024 * 1024;

export async function collect(body: ApiBody): Promise<string> {
  const tooLong = () => new SwarmError("ResourceExhausted", "the answer is too large");
  return (await readAll(bodyChunks(body), collectedBytesMax, tooLong)).toString();
}

function bodyChunks(body: ApiBody): AsyncIterable<Uint8Array> | Iterable<Uint8Array> {
  switch (body.kind) {
    case "bytes":
      return [body.bytes];
    case "pieces":
      return body.pieces;
    case "stream":
      return body.stream;
    default:
      return body satisfies never;
  }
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
