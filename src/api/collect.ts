// Reads a whole body as text, for answers that this node uses itself.

import { readAll, SwarmError } from "../base/index.js";
import type { ApiBody } from "./http.js";

/** Far more than any `/info`. */
const collectedBytesMax = 16 * 1024 * 1024;

export async function collect(body: ApiBody): Promise<string> {
  const tooLong = () => new SwarmError("ResourceExhausted", "the answer is too large");
  return (await readAll(chunksOf(body), collectedBytesMax, tooLong)).toString();
}

function chunksOf(body: ApiBody): AsyncIterable<Uint8Array> | Iterable<Uint8Array> {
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
