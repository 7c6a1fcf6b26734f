// Reads the access log of one HAProxy process, from the oldest line that its ring still has.

import { connect, type Socket } from "node:net";
import { type AccessLog, ringName } from "../access-log.ts";

/** After a short chunk the reader rests. Lines then come in batches, and a request wakes no daemon. */
const restMs = 200;
const shortChunkBytes = 16_384;

/** Follows the ring until the socket ends. It skips the requests that ended by `afterMs`, which the log has already. */
export function followRing(controlPath: string, log: AccessLog, afterMs: number): Socket {
  let rest = "";
  const callback = (length: number, buffer: Uint8Array): boolean => {
    const lines = (rest + Buffer.from(buffer.buffer).toString("latin1", 0, length)).split("\n");
    rest = lines.pop() ?? "";
    log.add(lines, afterMs);
    if (length < shortChunkBytes) setTimeout(() => socket.resume(), restMs).unref();
    // Returning false pauses the socket.
    return length >= shortChunkBytes;
  };
  const socket = connect({ path: controlPath, onread: { buffer: new Uint8Array(4 * shortChunkBytes), callback } });
  socket.on("error", () => undefined).write(`set timeout cli 20d; show events ${ringName} -w\n`);
  return socket.unref();
}
