// Notices that the engine has rotated the beginning of a container's log away. No engine says so.
//
// A log that has lost lines begins later than it did. If its driver leaves a known number of bytes, the log is then full,
// and begins later than its container. Of any other log, the node stores the time of the first line as an open gap.

import { asBuffer } from "../../../base/index.ts";
import type { Container, Engine, LogOptions } from "../../../engine/index.ts";
import type { LogLine } from "../../../gen/skep/v1/logs.ts";
import type { Span } from "./bounds.ts";

/** `beganMs`: the earliest time that the node has stored of the container's lines. */
export type ContainerLog = Pick<Container, "id" | "createdMs" | "fullLogBytes"> & { beganMs?: number | undefined };

/** What the driver json-file adds to each line, and to one with the options `tag`, `labels` or `env`. */
const overheadBytes = { line: 71, details: 15 };
/** What it stores for each byte of a line. It escapes some. */
const storedBytes = Uint8Array.from({ length: 256 }, (_, byte) => {
  const character = String.fromCharCode(byte);
  return '"\\\r'.includes(character) ? 2 : character < " " || "<>&".includes(character) ? 6 : 1;
});
/** The estimate of a log's size may be too low, so a log counts as full at this share of `fullLogBytes`. */
const countedShare = 0.9;
/** A first line counts as the container's first if it came within this time, and this share of the time to fill the log. */
const start = { ms: 30_000, share: 0.01 };

/** Yields a container's lines, and a gap as soon as they show that the log has probably lost some. */
export async function* linesAndRotation(
  engine: Engine,
  { id, createdMs = 0, fullLogBytes, beganMs }: ContainerLog,
  options: LogOptions,
  nowMs: number,
  signal: AbortSignal,
): AsyncGenerator<LogLine | Span, void, void> {
  // `fullLogBytes` is the least that a log holds once it has been rotated: 0 if that is unknown, and undefined if it is
  // never rotated. `toMs` is the time of its first line. It is read first, because the container may be removed later.
  const toMs = (fullLogBytes === undefined ? 0 : await firstMsOf(engine, id, false, signal)) ?? nowMs;
  if (fullLogBytes === 0 && toMs > (beganMs ?? Infinity)) yield { fromMs: beganMs ?? 0, toMs, loss: "rotated" };
  // Counts down the bytes that are read. At 0 the log counts as full, and is checked once.
  let lackingBytes = (fullLogBytes || Number.POSITIVE_INFINITY) * countedShare;
  for await (const { stream, timestamp, line, details = "" } of engine.logs(id, options, signal)) {
    const read = { taskId: "", timestamp, isStderr: stream === "stderr", data: asBuffer(line), details };
    yield read;
    if (!Number.isFinite(lackingBytes)) continue;
    lackingBytes -= storedBytesOf(read);
    if (lackingBytes > 0) continue;
    lackingBytes = Number.POSITIVE_INFINITY;
    const fullMs = Date.parse(read.timestamp);
    // A full log whose first line came long after the container's creation has probably lost its earlier lines.
    const isLate = toMs - createdMs > Math.min(start.ms, (fullMs - createdMs) * start.share);
    // A follower has seen the lines that were written since it began.
    if (isLate && !(options.follow && fullMs > nowMs)) yield { fromMs: createdMs, toMs, loss: "rotated" };
  }
}

/** Waits for the first line of a running container, and returns the time from which its log may have had lines. */
export async function beginningOf(
  engine: Engine,
  { id, createdMs = 0 }: Container,
  nowMs: number,
  signal: AbortSignal,
) {
  const firstMs = await firstMsOf(engine, id, true, signal);
  // A late line that was written while nobody watched may not be the first.
  return firstMs && firstMs < nowMs && firstMs - createdMs > start.ms ? createdMs : firstMs;
}

function storedBytesOf({ data, details }: LogLine): number {
  const added = overheadBytes.line + (details ? overheadBytes.details + details.replace(/%../g, "%").length : 0);
  return data.reduce((sum, byte) => sum + (storedBytes[byte] ?? 1), added);
}

async function firstMsOf(engine: Engine, id: string, follow: boolean, signal: AbortSignal) {
  for await (const { timestamp } of engine.logs(id, { follow }, signal)) return Date.parse(timestamp);
  return undefined;
}
