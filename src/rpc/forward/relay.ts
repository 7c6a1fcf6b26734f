// Receives a request that a node relays for one of its tasks. Any member may send it, so it is counted before it is read.

import { onAbort, orAborted, SwarmError } from "../../base/index.ts";
import type { ForwardedRequest } from "../../gen/skep/v1/forward.ts";
import type { SocketLoad } from "../../model/index.ts";
import type { StreamCall } from "../connection/stream.ts";
import type { ForwardRequest } from "./message.ts";
import { readRequest, requestBytes, requestFrom } from "./pieces.ts";

const taskHeader = "skep-task";
const lengthHeader = "content-length";
/** The node has the whole request before it sends the first message. */
const receiveTimeoutMs = 30_000;

/** The request as a node sends it. */
export function asRelayed(taskId: string, request: ForwardRequest): ForwardRequest {
  const headers = { ...request.headers, [taskHeader]: taskId, [lengthHeader]: String(request.body.length) };
  return { ...request, headers };
}

export interface Relayed {
  /** From the node's certificate (R2). */
  readonly nodeId: string;
  /** The node claims this id. */
  readonly taskId: string;
  readonly request: ForwardRequest;
}

/** The request counts in `load` until the call ends. */
export function receiveRelayed(call: StreamCall<ForwardedRequest>, load: SocketLoad): Promise<Relayed> {
  const late = new AbortController();
  const timer = setTimeout(
    () => late.abort(new SwarmError("DeadlineExceeded", `the request did not arrive within ${receiveTimeoutMs} ms`)),
    receiveTimeoutMs,
  );
  return orAborted(receive(call, load), late.signal).finally(() => clearTimeout(timer));
}

async function receive({ peer, incoming, signal }: StreamCall<ForwardedRequest>, load: SocketLoad): Promise<Relayed> {
  const nodeId = peer.node?.nodeId ?? "";
  const messages = incoming[Symbol.asyncIterator]();
  const first = (await messages.next()).value as ForwardedRequest;
  // Only the head is parsed, with an empty body. The declared length is counted against the limits of the node and the
  // task before the rest is read.
  const head = requestFrom(first, [new Uint8Array(0)]);
  const { [taskHeader]: taskId = "", [lengthHeader]: length = "" } = head.headers;
  if (!/^[\w-]{1,64}$/.test(taskId) || !/^\d{1,9}$/.test(length))
    throw new SwarmError("InvalidArgument", "a relayed request needs the id of a task and the length of its body");
  signal.throwIfAborted();
  const entry = load.enter(nodeId, taskId, head.id.length + requestBytes(head) + Number(length));
  if ("refusal" in entry) throw new SwarmError("ResourceExhausted", entry.refusal);
  onAbort(signal, () => entry.leave());
  return { nodeId, taskId, request: await readRequest(withinLength(first, messages, Number(length))) };
}

async function* withinLength(
  first: ForwardedRequest,
  rest: AsyncIterator<ForwardedRequest>,
  length: number,
): AsyncGenerator<ForwardedRequest, void, void> {
  let bytesTotal = 0;
  for (let next: IteratorResult<ForwardedRequest> = { value: first }; !next.done; next = await rest.next()) {
    bytesTotal += next.value.body.length;
    if (bytesTotal > length) throw new SwarmError("InvalidArgument", "a relayed request is longer than it declared");
    yield next.value;
  }
}
