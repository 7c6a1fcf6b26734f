// Reads stored images from a manager. Consecutive requests share a connection, because a handshake costs more than a
// small layer.

import { type Clock, type Log, onAbort, type Timer } from "../../base/index.ts";
import { ImageRequest } from "../../gen/skep/v1/images.ts";
import type { ManagerTarget } from "../connection/credentials.ts";
import type { Binding } from "../server/binding.ts";
import { PipeClient, pipeBindingOf } from "./pipe.ts";

type Bytes = AsyncIterable<Uint8Array>;

const protocol = "skep-images/1";
const keepAliveMs = 500;

const idle = new Set<ManagerTarget & { readonly client: PipeClient; readonly expiry: Timer }>();

export function imagesBinding(answer: (nodeId: string, request: ImageRequest) => Bytes, log: Log): Binding {
  return pipeBindingOf(protocol, log, (nodeId, request) => answer(nodeId, ImageRequest.decode(request)), {
    keepsAlive: true,
  });
}

/** Streams a manager's response. The connection ends if the reader stops early. */
export async function* askForImage(
  target: ManagerTarget,
  request: ImageRequest,
  { clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal },
): Bytes {
  signal.throwIfAborted();
  const client = takeIdle(target) ?? new PipeClient({ ...target, protocol }, clock);
  const forget = onAbort(signal, () => client.close());
  let isComplete = false;
  try {
    yield* client.request(ImageRequest.encode(request).finish());
    isComplete = true;
  } finally {
    forget();
    if (isComplete && client.isReusable && !signal.aborted) keepIdle(target, client, clock);
    else client.close();
  }
}

function takeIdle({ addr, credentials }: ManagerTarget): PipeClient | undefined {
  const found = [...idle].find(
    (each) => each.addr === addr && each.credentials === credentials && each.client.isReusable,
  );
  if (found) idle.delete(found);
  found?.expiry.cancel();
  return found?.client;
}

function keepIdle(target: ManagerTarget, client: PipeClient, clock: Clock): void {
  const expiry = clock.after(keepAliveMs, () => {
    idle.delete(entry);
    client.close();
  });
  const entry = { ...target, client, expiry };
  idle.add(entry);
}
