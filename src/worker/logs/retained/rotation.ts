// Notices that the engine has rotated the beginning of a container's log away. No engine says so. But a log that has
// lost lines is full, and begins later than its container.

import type { Container, Engine, LogLine, LogOptions } from "../../../engine/index.ts";
import type { Span } from "./bounds.ts";

/** What the driver json-file adds to each line, and to one with the options `tag`, `labels` or `env`. */
const overheadBytes = { line: 71, details: 15 };
/** What it stores for each byte of a line. It escapes some. */
const storedBytes = Uint8Array.from({ length: 256 }, (_, byte) => {
  const character = String.fromCharCode(byte);
  return '"\\\r'.includes(character) ? 2 : character < " " || "<>&".includes(character) ? 6 : 1;
});
/** The share of a file that this count finds at least. */
const countedShare = 0.9;
/** A first line counts as the container's first if it came within this time, and this share of the time to fill the log. */
const start = { ms: 30_000, share: 0.01 };

/** Yields a container's lines, and a gap as soon as they show that the log has probably lost some. */
export async function* linesAndRotation(
  engine: Engine,
  { id, createdMs = 0, fullLogBytes = Number.POSITIVE_INFINITY }: Pick<Container, "id" | "createdMs" | "fullLogBytes">,
  options: LogOptions,
  nowMs: number,
  signal: AbortSignal,
): AsyncGenerator<LogLine | Span, void, void> {
  let lackingBytes = fullLogBytes * countedShare;
  for await (const read of engine.logs(id, options, signal)) {
    yield read;
    if (!Number.isFinite(lackingBytes)) continue;
    lackingBytes -= storedBytesOf(read);
    if (lackingBytes > 0) continue;
    lackingBytes = Number.POSITIVE_INFINITY;
    const fullMs = Date.parse(read.timestamp);
    // A follower has seen the lines that were written since it began.
    const toMs = options.follow && fullMs > nowMs ? 0 : await firstMsOf(engine, id, signal);
    if (toMs - createdMs > Math.min(start.ms, (fullMs - createdMs) * start.share))
      yield { fromMs: createdMs, toMs, loss: "rotated" };
  }
}

function storedBytesOf({ line, details }: LogLine): number {
  const added = overheadBytes.line + (details ? overheadBytes.details + details.replace(/%../g, "%").length : 0);
  return line.reduce((sum, byte) => sum + (storedBytes[byte] ?? 1), added);
}

async function firstMsOf(engine: Engine, id: string, signal: AbortSignal): Promise<number> {
  for await (const { timestamp } of engine.logs(id, { follow: false }, signal)) return Date.parse(timestamp);
  return 0;
}
