// The client of the Logs service. Each subscription has a stream on its own connection, because a slow stream would
// hold up others on the same connection. Only a few batches are under way at a time.

import { type ClientDuplexStream, Metadata, type ServiceError } from "@grpc/grpc-js";
import { childController, orAborted, SwarmError, untilAborted, Wake } from "../../base/index.js";
import type { LogBatch, LogPublished } from "../../gen/skep/v1/logs.js";
import { LogsClient } from "../../gen/skep/v1/logs_service.js";
import type { ManagerTarget } from "../connection/credentials.js";
import { clientTo } from "../connection/dial.js";
import { dialError } from "../connection/dial-error.js";
import { write } from "../connection/stream.js";
import { batchesUnderWayMax } from "./logs-binding.js";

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
  const over = childController(signal);
  stream.on("error", (error: ServiceError) => over.abort(dialError(error, addr)));
  stream.once("end", () => over.abort(enough));
  try {
    await sendAll(stream, batches, over.signal);
  } catch (error) {
    if (error !== enough) throw error;
  } finally {
    over.abort();
    stream.cancel();
    client.close();
  }
}

/** The manager ended the stream. */
const enough = new SwarmError("Aborted", "the manager closed the log stream");

async function sendAll(
  stream: ClientDuplexStream<LogBatch, LogPublished>,
  batches: AsyncIterable<LogBatch>,
  over: AbortSignal,
): Promise<never> {
  const answered = new Wake();
  let underWay = 0;
  stream.on("data", () => {
    underWay -= 1;
    answered.notify();
  });
  const iterator = batches[Symbol.asyncIterator]();
  try {
    for (;;) {
      const step = await orAborted(iterator.next(), over);
      if (step.done) break;
      await write(stream, step.value, over);
      underWay += 1;
      while (underWay >= batchesUnderWayMax) await answered.wait(over);
    }
    stream.end();
    return await untilAborted(over);
  } finally {
    // The iterator may be waiting for a line that never comes, so its end is not awaited.
    void iterator.return?.().then(undefined, () => undefined);
  }
}
