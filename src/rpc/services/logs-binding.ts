// The Logs service: a node publishes the lines of one subscription, with a stream for each.

import type { ServerDuplexStream } from "@grpc/grpc-js";
import { asError, invariant, type Log, Queue } from "../../base/index.ts";
import type { LogBatch, LogPublished } from "../../gen/skep/v1/logs.ts";
import { LogsService } from "../../gen/skep/v1/logs_service.ts";
import { type StreamCall, serveStream } from "../connection/stream.ts";
import { members } from "../server/access.ts";
import { contextOf } from "../server/authorization.ts";
import { type Binding, defineBinding } from "../server/binding.ts";
import { type ManagerCalls, requireLeader } from "./manager-calls.ts";

/** The maximum number of batches that a node may send without a response: one is read while the other is sent. */
export const batchesInFlightMax = 2;
/** A link with high latency needs more batches in flight. A *wide* stream gets the extra responses in advance. */
export const wideBatchesMax = 32;
/** Log streams from nodes with a 1 MiB window; further streams get 64 KiB. */
export const wideStreamsMax = 32;
/** The maximum number of responses that may wait for a node that does not read them. It gets one per batch. */
const answersMax = 100;

export function logsBinding(manager: ManagerCalls, log: Log): Binding {
  let wideStreams = 0;
  const publish = async (call: ServerDuplexStream<LogBatch, LogPublished>): Promise<void> => {
    const isWide = wideStreams < wideStreamsMax;
    if (isWide) contextOf(call).widenWindow();
    wideStreams += Number(isWide);
    await serveStream(call, (stream) => answer(stream, manager, isWide), log);
    wideStreams -= Number(isWide);
  };
  const handlers = { publish: (call: ServerDuplexStream<LogBatch, LogPublished>) => void publish(call) };
  return defineBinding(LogsService, { publish: members }, handlers);
}

async function* answer(
  stream: StreamCall<LogBatch>,
  manager: ManagerCalls,
  isWide: boolean,
): AsyncGenerator<LogPublished, void, void> {
  const { node } = stream.peer;
  invariant(node !== undefined, "a publisher is a member (R1)");
  const leader = requireLeader(manager);
  const answers = new Queue<LogPublished>("answers to a node that publishes logs", answersMax);
  // Each empty response lets the node send one more batch.
  for (let allowed = batchesInFlightMax; isWide && allowed < wideBatchesMax; allowed++) answers.push({});
  // When the reader asks for the next batch, it has finished the one before.
  async function* acknowledging() {
    for await (const batch of stream.incoming) {
      yield batch;
      answers.push({});
    }
  }
  leader.logs.publish(node.nodeId, acknowledging(), stream.signal).then(
    () => answers.end(),
    (error: unknown) => answers.end(asError(error)),
  );
  yield* answers;
}
