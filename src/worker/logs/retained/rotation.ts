// Notices that the engine has rotated the beginning of a container's log away. No engine says so.
//
// A log that has lost lines begins later than it did. If its driver leaves a known number of bytes, the log is then full,
// and begins later than its container. Of any other log, the node stores the time of the first line as an open gap.

import type { Container, Engine, LogLine, LogOptions } from "../../../engine/index.ts";
import type { Span } from "./bounds.ts";
import type { RetainedFiles } from "./files.ts";
import type { Origin } from "./segment.ts";

export type ContainerLog = Pick<Container, "id" | "createdMs" | "fullLogBytes"> & {
  readonly beganMs?: number | undefined;
};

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
  { id, createdMs = 0, fullLogBytes, beganMs }: ContainerLog,
  options: LogOptions,
  nowMs: number,
  signal: AbortSignal,
): AsyncGenerator<LogLine | Span, void, void> {
  if (fullLogBytes === 0 && beganMs !== undefined) {
    const toMs = (await firstMsOf(engine, id, false, signal)) ?? nowMs;
    if (toMs > beganMs) yield { fromMs: beganMs, toMs, loss: "rotated" };
  }
  let lackingBytes = (fullLogBytes || Number.POSITIVE_INFINITY) * countedShare;
  for await (const read of engine.logs(id, options, signal)) {
    yield read;
    if (!Number.isFinite(lackingBytes)) continue;
    lackingBytes -= storedBytesOf(read);
    if (lackingBytes > 0) continue;
    lackingBytes = Number.POSITIVE_INFINITY;
    const fullMs = Date.parse(read.timestamp);
    // A follower has seen the lines that were written since it began.
    const toMs = options.follow && fullMs > nowMs ? 0 : ((await firstMsOf(engine, id, false, signal)) ?? 0);
    if (toMs - createdMs > Math.min(start.ms, (fullMs - createdMs) * start.share))
      yield { fromMs: createdMs, toMs, loss: "rotated" };
  }
}

/** Waits for the first line of a running container, and stores its time. */
export async function noteBeginning(
  files: RetainedFiles,
  engine: Engine,
  origin: Origin,
  createdMs: number,
  nowMs: number,
  signal: AbortSignal,
): Promise<void> {
  if (!files.isOn || (await beganMsOf(files, origin.source)) !== undefined) return;
  const firstMs = await firstMsOf(engine, origin.source, true, signal);
  if (firstMs === undefined) return;
  // A late line that was written while nobody watched may not be the first.
  const isFirst = firstMs >= nowMs || firstMs - createdMs <= start.ms;
  await files.addGap({ ...origin, taskId: "" }, isFirst ? firstMs : createdMs, 0, "rotated");
}

/** The earliest time that the files know of a container's lines. Never rejects. */
export async function beganMsOf(files: RetainedFiles, id: string): Promise<number | undefined> {
  const all = await files.list().catch(() => []);
  const known = all.filter(({ source, fromMs, lines, loss }) => source === id && fromMs > 0 && (loss || lines > 0));
  return known.length > 0 ? Math.min(...known.map(({ fromMs }) => fromMs)) : undefined;
}

function storedBytesOf({ line, details }: LogLine): number {
  const added = overheadBytes.line + (details ? overheadBytes.details + details.replace(/%../g, "%").length : 0);
  return line.reduce((sum, byte) => sum + (storedBytes[byte] ?? 1), added);
}

async function firstMsOf(engine: Engine, id: string, follow: boolean, signal: AbortSignal) {
  for await (const { timestamp } of engine.logs(id, { follow }, signal)) return Date.parse(timestamp);
  return undefined;
}
