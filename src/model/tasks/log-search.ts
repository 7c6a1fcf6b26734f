// Applies the filter of a request for logs.
// A filter has plain texts and no regular expressions, so that no request can keep a daemon busy with one line.

import { type Clock } from "../../base/index.ts";
import type { LogBatch, LogLine, LogReadOptions } from "../../gen/skep/v1/logs.ts";
import { logLineBytes } from "./logs.ts";

/** The total size of the lines that a node holds for `--tail` with a filter. */
const heldBytesMax = 8 * 1024 * 1024;
/** The size of a message; a single longer line travels alone. */
const batchBytes = 32 * 1024;
/** A search that finds nothing still shows this often that it is alive. */
const keepaliveMs = 500;
/** The last second of the year 9999. Later times do not sort as text. */
const secondsMax = 253_402_300_799;

/** The last matches of one task, as a ring. */
interface Tail {
  readonly lines: LogLine[];
  seen: number;
}

/** Filters batches that were read with the options of `withoutFilter`. The first batch always passes. */
export async function* searchLogs(
  batches: AsyncIterable<LogBatch>,
  read: LogReadOptions,
  clock: Clock,
): AsyncGenerator<LogBatch, void, void> {
  const matches = matcherOf(read);
  // With `--tail N` and without `--follow`, each task's last N matches are held back until all lines have been read.
  const length = read.follow ? undefined : read.tail;
  const tails = new Map<string, Tail>();
  let heldBytes = 0;
  let sentMs = Number.NEGATIVE_INFINITY;
  for await (const batch of batches) {
    const found = batch.lines.filter(matches);
    const lines = length === undefined ? found : [];
    if (length) for (const line of found) heldBytes += hold(line, tails, length);
    if (heldBytes > heldBytesMax) return yield { ...batch, lines, failures: [tooLong] };
    if (lines.length + batch.failures.length === 0 && clock.monotonic() - sentMs < keepaliveMs) continue;
    sentMs = clock.monotonic();
    yield { ...batch, lines };
  }
  yield* inLogBatches([...tails.values()].flatMap(oldestFirst).sort(byTimestamp));
}

/** Returns by how many bytes the tails have grown. */
function hold(line: LogLine, tails: Map<string, Tail>, length: number): number {
  const tail = tails.getOrInsertComputed(line.taskId, () => ({ lines: [], seen: 0 }));
  const at = tail.seen++ % length;
  const replaced = tail.lines[at];
  // The data may be a view that keeps a whole message in memory.
  tail.lines[at] = { ...line, data: Buffer.from(Uint8Array.from(line.data).buffer) };
  return logLineBytes(line) - (replaced ? logLineBytes(replaced) : 0);
}

/** Returns the options that read every line which the filter must see. */
export function withoutFilter(read: LogReadOptions): LogReadOptions {
  return read.filter ? { ...read, filter: undefined, tail: read.follow ? read.tail : undefined } : read;
}

export function byTimestamp(a: LogLine, b: LogLine): number {
  return a.timestamp < b.timestamp ? -1 : Number(a.timestamp > b.timestamp);
}

const tooLong = {
  taskId: "",
  message: `the last matching lines exceed ${heldBytesMax / 2 ** 20} MiB: use a smaller --tail, or omit it`,
};

function matcherOf({ since, stdout, stderr, filter }: LogReadOptions): (line: LogLine) => boolean {
  const first = timestampOf(since || "0");
  const last = timestampOf(filter?.until || `${secondsMax}`);
  const fold = (text: string): string => (filter?.ignoresCase ? text.toLowerCase() : text);
  const wanted = filter?.texts.map(fold) ?? [];
  return ({ timestamp, isStderr, data }) => {
    if (timestamp < first || timestamp > last || !(isStderr ? stderr : stdout)) return false;
    if (wanted.length === 0) return true;
    const text = fold(data.toString());
    return wanted.some((each) => text.includes(each));
  };
}

/** Writes seconds since 1970 as the timestamp of a line. */
export function timestampOf(seconds: string): string {
  const [whole, fraction = ""] = seconds.split(".");
  const time = new Date(1000 * Math.min(Number(whole), secondsMax));
  return `${time.toISOString().slice(0, 20)}${fraction.padEnd(9, "0")}Z`;
}

function oldestFirst({ lines, seen }: Tail): readonly LogLine[] {
  return [...lines.slice(seen % lines.length), ...lines.slice(0, seen % lines.length)];
}

export function* inLogBatches(lines: readonly LogLine[]): Generator<LogBatch, void, void> {
  for (let end = 0; end < lines.length;) {
    const start = end;
    let bytes = logLineBytes(lines[end++]);
    while (end < lines.length && (bytes += logLineBytes(lines[end])) <= batchBytes) end++;
    yield { subscriptionId: "", lines: lines.slice(start, end), failures: [] };
  }
}
