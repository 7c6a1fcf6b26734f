// The Forward service: the leader answers requests that other managers received.

import { setImmediate } from "node:timers/promises";
import type { ServerDuplexStream } from "@grpc/grpc-js";
import type { Log } from "../../base/index.js";
import type { ForwardedAnswer, ForwardedRequest } from "../../gen/skep/v1/forward.js";
import { ForwardService } from "../../gen/skep/v1/forward_service.js";
import { NotTheLeader } from "../connection/status.js";
import { type StreamCall, serveStream } from "../connection/stream.js";
import { managersOnly } from "../server/access.js";
import { type Binding, defineBinding } from "../server/binding.js";
import { type ForwardCalls, requireManager } from "./calls.js";
import { requestsProtocol } from "./multiplexer.js";
import { serveMultiplexed } from "./multiplexer-binding.js";
import { answerChunk, answerChunks, answerHead, readRequest } from "./pieces.js";

export function forwardBinding(calls: ForwardCalls, log: Log): Binding {
  return defineBinding(
    ForwardService,
    { ask: managersOnly },
    {
      ask: (call: ServerDuplexStream<ForwardedRequest, ForwardedAnswer>) => {
        void serveStream(call, (stream) => answer(stream, calls), log);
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
  const { status, headers, body } = answered;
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
