// Reads stored images from a manager. Each request has a pipe of its own.

import { type Clock, childController, type Log } from "../../base/index.js";
import { ImageRequest } from "../../gen/skep/v1/images.js";
import type { ManagerTarget } from "../connection/credentials.js";
import type { Binding } from "../server/binding.js";
import { dialPipe, pipeBindingOf } from "./pipe.js";

type Bytes = AsyncIterable<Uint8Array>;

const protocol = "skep-images/1";

export function imagesBinding(answer: (nodeId: string, request: ImageRequest) => Bytes, log: Log): Binding {
  return pipeBindingOf(protocol, log, (nodeId, request) => answer(nodeId, ImageRequest.decode(request)));
}

/** Streams a manager's answer. The connection ends when the reader stops. */
export async function* askForImage(
  target: ManagerTarget,
  request: ImageRequest,
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
): Bytes {
  const stop = childController(signal);
  try {
    const message = ImageRequest.encode(request).finish();
    yield* dialPipe({ ...target, protocol }, { request: message }, { clock, signal: stop.signal });
  } finally {
    stop.abort();
  }
}
