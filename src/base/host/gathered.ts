// Reads a socket as an async iterable, and joins its small chunks into larger ones.

import type { Readable } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { joinAndFree, own } from "../owned-bytes.ts";
import { Wake } from "../wake.ts";

/** A socket reads up to 64 KiB at a time, so a joined chunk has at most 256 KiB. */
const gatheredBytes = 192 * 1024;
/** Less than half a TLS record is the end of a burst, such as a query. Waiting for more would only delay it. */
const burstBytesMin = 8 * 1024;

/**
 * Reads a socket or an HTTP message from now on, as its only reader, and yields owned buffers. It joins the chunks of
 * one turn, because TLS delivers 16 KiB at a time, and each would cost a message. Throws if the stream breaks off, and
 * never destroys it.
 */
export function gathered(stream: Readable): AsyncGenerator<Uint8Array, void, void> {
  const chunks: Buffer[] = [];
  const wake = new Wake();
  let bytes = 0;
  const gather = (chunk: Buffer): void => {
    chunks.push(own(chunk));
    if ((bytes += chunk.length) >= gatheredBytes) stream.pause();
    wake.notify();
  };
  stream.on("data", gather);
  for (const event of ["end", "error", "close"]) stream.on(event, () => wake.notify());
  return read();

  async function* read(): AsyncGenerator<Uint8Array, void, void> {
    try {
      while (chunks.length > 0 || !stream.readableEnded) {
        if (chunks.length > 0) {
          if (bytes >= burstBytesMin && bytes < gatheredBytes) await setImmediate();
          const joined = (chunks.length === 1 && chunks.pop()) || joinAndFree(chunks.splice(0));
          bytes = 0;
          stream.resume();
          yield joined;
        } else if (stream.destroyed) throw stream.errored ?? new Error("the stream closed before its end");
        else await wake.next();
      }
    } finally {
      stream.off("data", gather);
    }
  }
}

/** The same, but like a stream's own iterator, it starts at the first read, and destroys the stream after the last. */
export async function* consumed(stream: Readable): AsyncGenerator<Uint8Array, void, void> {
  try {
    yield* gathered(stream);
  } finally {
    stream.destroy();
  }
}
