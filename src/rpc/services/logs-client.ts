// The client of the Logs service. Each subscription has a stream on its own connection, because a slow stream would
// hold up others on the same connection. The leader's responses bound the batches that are under way.

import { type ClientDuplexStream, Metadata, type ServiceError } from "@grpc/grpc-js";
import { childController, orAborted, SwarmError, untilAborted, Wake } from "../../base/index.ts";
import type { LogBatch, LogPublished } from "../../gen/skep/v1/logs.ts";
import { LogsClient } from "../../gen/skep/v1/logs_service.ts";
import type { ManagerTarget } from "../connection/credentials.ts";
import { clientTo } from "../connection/dial.ts";
import { dialError } from "../connection/dial-error.ts";
import { write } from "../connection/stream.ts";
import { batchesInFlightMax } from "./logs-binding.ts";

/**
 * Resolves when the manager has all batches, or ended the stream because it wants no more. Rejects when the connection
 * broke.
 */
export async function publishLogs(
  { addr, credentials }: ManagerTarget,
  batches: AsyncIterable<LogBatch>,
  signal: AbortSignal,
): Promise<void> {
  signal.throwIfAborted();
  const client = clientTo(LogsClient, addr, { as: credentials });
  const stream: ClientDuplexStream<LogBatch, LogPublished> = client.publish(new Metadata());
  const abortController = childController(signal);
  stream.on("error", (error: ServiceError) => abortController.abort(dialError(error, addr)));
  stream.once("end", () => abortController.abort(closedByManager));
  try {
    await sendAll(stream, batches, abortController.signal);
  } catch (error) {
    if (error !== closedByManager) throw error;
  } finally {
    abortController.abort();
    stream.cancel();
    client.close();
  }
}

/** The manager ended the stream. */
const closedByManager = new SwarmError("Aborted", "the manager closed the log stream");

async function sendAll(
  stream: ClientDuplexStream<LogBatch, LogPublished>,
  batches: AsyncIterable<LogBatch>,
  signal: AbortSignal,
): Promise<never> {
  const acknowledged = new Wake();
  let inFlight = 0;
  stream.on("data", () => {
    inFlight -= 1;
    acknowledged.notify();
  });
  const iterator = batches[Symbol.asyncIterator]();
  try {
    for (;;) {
      const step = await orAborted(iterator.next(), signal);
      if (step.done) break;
      await write(stream, step.value, signal);
      inFlight += 1;
      while (inFlight >= batchesInFlightMax) await acknowledged.wait(signal);
    }
    stream.end();
    return await untilAborted(signal);
  } finally {
    // The iterator may be waiting for a line that never comes, so its end is not awaited.
    void iterator.return?.().then(undefined, () => undefined);
  }
}
