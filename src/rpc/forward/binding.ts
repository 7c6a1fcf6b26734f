// The server side of the Forward service. With `ask`, the leader answers an API request that another manager received.
// With `relay`, any manager answers one that a task sent to its node. Short requests to the leader share one connection
// of `requestsProtocol` instead.

import { setImmediate } from "node:timers/promises";
import type { ServerDuplexStream } from "@grpc/grpc-js";
import { type Log, SwarmError } from "../../base/index.ts";
import type { ForwardedAnswer, ForwardedRequest } from "../../gen/skep/v1/forward.ts";
import { ForwardService } from "../../gen/skep/v1/forward_service.ts";
import { SocketLoad } from "../../model/index.ts";
import { NotTheLeader } from "../connection/status.ts";
import { type StreamCall, serveStream } from "../connection/stream.ts";
import { managersOnly, members } from "../server/access.ts";
import { contextOf } from "../server/authorization.ts";
import { type Binding, defineBinding } from "../server/binding.ts";
import { type ForwardCalls, requireManager } from "./calls.ts";
import type { ForwardAnswer } from "./message.ts";
import { requestsProtocol } from "./multiplexer.ts";
import { serveMultiplexed } from "./multiplexer-binding.ts";
import { answerChunk, answerChunks, answerHead, readRequest } from "./pieces.ts";
import { receiveRelayed } from "./relay.ts";

export function forwardBinding(calls: ForwardCalls, log: Log): Binding {
  const load = new SocketLoad();
  return defineBinding(
    ForwardService,
    { ask: managersOnly, relay: members },
    {
      ask: (call: ServerDuplexStream<ForwardedRequest, ForwardedAnswer>) => {
        contextOf(call).widenWindow();
        void serveStream(call, (stream) => answer(stream, calls), log);
      },
      relay: (call: ServerDuplexStream<ForwardedRequest, ForwardedAnswer>) => {
        contextOf(call).widenWindow();
        void serveStream(call, (stream) => answerTask(stream, calls, load), log);
      },
    },
    {
      protocol: requestsProtocol,
      access: managersOnly,
      serve: (connection, context) => serveMultiplexed(connection, context, calls, log),
    },
  );
}

async function* answer(
  { peer, incoming, signal }: StreamCall<ForwardedRequest>,
  calls: ForwardCalls,
): AsyncGenerator<ForwardedAnswer, void, void> {
  requireManager(peer.node?.nodeId ?? "", calls);
  const answered = await calls.handle(await readRequest(incoming), signal);
  if ("notLeading" in answered) throw new NotTheLeader(calls.leaderAddr());
  yield* answerMessages(answered);
}

async function* answerTask(
  stream: StreamCall<ForwardedRequest>,
  { relay }: ForwardCalls,
  load: SocketLoad,
): AsyncGenerator<ForwardedAnswer, void, void> {
  if (relay === undefined) throw new SwarmError("Unavailable", "this manager does not serve API requests from tasks");
  yield* answerMessages(await relay(await receiveRelayed(stream, load), stream.signal));
}

async function* answerMessages({ status, headers, body }: ForwardAnswer): AsyncGenerator<ForwardedAnswer, void, void> {
  // A stream's status and headers are sent at once. Any other response sends them with its first chunk.
  const live = body.kind === "stream";
  let isFirst = true;
  if (live) {
    yield answerHead(status, headers, live);
    isFirst = false;
  }
  for await (const chunk of answerChunks(body, () => setImmediate(undefined))) {
    yield isFirst ? answerHead(status, headers, live, chunk) : answerChunk(chunk);
    isFirst = false;
  }
  if (isFirst) yield answerHead(status, headers, live);
}
