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

/** Resolves when the manager has all batches, or wants no more. Rejects when the connection broke. */
export async function publishLogs(
  { addr, credentials }: ManagerTarget,
  batches: AsyncIterable<LogBatch>,
  signal: AbortSignal,
): Promise<void> {
  signal.throwIfAborted();
  const client = clientTo(LogsClient, addr, { as: credentials });
  const stream: ClientDuplexStream<LogBatch, LogPublished> = client.publish(new Metadata());
  const ended = childController(signal);
  const acknowledged = new Wake();
  let inFlight = 0;
  stream.on("error", (error: ServiceError) => ended.abort(dialError(error, addr)));
  stream.once("end", () => ended.abort(closedByManager));
  stream.on("data", () => {
    inFlight -= 1;
    acknowledged.notify();
  });
  const sendAll = async (): Promise<void> => {
    for await (const batch of batches) {
      await write(stream, batch, ended.signal);
      inFlight += 1;
      while (inFlight >= batchesInFlightMax) await acknowledged.wait(ended.signal);
    }
    stream.end();
  };
  try {
    // `batches` may be waiting for a line that never comes, so the end does not wait for it.
    await orAborted(sendAll(), ended.signal);
    await untilAborted(ended.signal);
  } catch (error) {
    if (error !== closedByManager) throw error;
  } finally {
    ended.abort();
    stream.cancel();
    client.close();
  }
}

const closedByManager = new SwarmError("Aborted", "the manager closed the log stream");
