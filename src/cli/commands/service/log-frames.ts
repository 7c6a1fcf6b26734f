// Docker's stream of frames: an 8-byte header (stream, three zeros, length), then that many bytes.
import { readFrames } from "../../../base/index.ts";
import { CliError } from "../../errors.ts";

export interface LogFrame {
  readonly stream: "stdout" | "stderr";
  readonly payload: Uint8Array;
}

/** A longer frame means that the stream is broken. */
const frameBytesMax = 16 * 1024 * 1024;
const terminalError = /(?<=^|\n)Error grabbing logs: rpc error: .*\r\n$/;

/** @throws CliError when the daemon reports an error in the stream (stream 3), or the stream has no frames */
export async function* logFrames(body: AsyncIterable<Uint8Array>): AsyncGenerator<LogFrame> {
  for await (const { kind, payload } of rawFrames(body)) yield toFrame(kind, payload);
}

/** The whole lines of a service with a terminal. They have no frames, so an error of the daemon is their last line. */
export async function* terminalFrames(body: AsyncIterable<Uint8Array>): AsyncGenerator<LogFrame> {
  let rest = Buffer.alloc(0);
  for await (const chunk of body) {
    rest = Buffer.concat([rest, chunk]);
    const end = terminalError.exec(rest.toString("latin1"))?.index ?? rest.lastIndexOf("\n") + 1;
    if (end > 0) yield { stream: "stdout", payload: rest.subarray(0, end) };
    rest = rest.subarray(end);
  }
  if (rest.length > 0) yield toFrame(terminalError.test(rest.toString("latin1")) ? 3 : 1, rest);
}

export function rawFrames(body: AsyncIterable<Uint8Array>): ReturnType<typeof readFrames> {
  return readFrames(body, (_kind, length) => {
    if (length > frameBytesMax) throw new CliError(`the log stream is corrupt: invalid frame size of ${length} bytes`);
  });
}

function toFrame(kind: number, payload: Uint8Array): LogFrame {
  if (kind === 3) throw new CliError(`error from daemon in stream: ${Buffer.from(payload).toString("utf8").trim()}`);
  if (kind > 2) throw new CliError(`the log stream is corrupt: Unrecognized input header: ${kind}`);
  return { stream: kind === 2 ? "stderr" : "stdout", payload };
}
