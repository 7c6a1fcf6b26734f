// Puts lines of several sources into the order of time, without long waits. Pure: the caller passes in the time. A line
// goes out once every open source has a later one, or has been silent for the window. A line that comes too late for
// its place goes out at once.

import TinyQueue from "tinyqueue";

export interface Timestamped {
  /** It has a fixed width, so sorting it as text sorts by time. */
  readonly timestamp: string;
}

export interface TimeMergeOptions<Line> {
  /** How long a line waits for a source that is silent. */
  readonly windowMs: number;
  /** How long an expected source is waited for. */
  readonly expectMs: number;
  readonly bytesOf: (line: Line) => number;
}

interface Source<Line> {
  /** The deadline for the source's first line. */
  expectedUntilMs: number | undefined;
  /** The lines that came and have not gone out, oldest first. */
  readonly batches: { readonly lines: readonly Line[]; readonly arrivedMs: number }[];
  /** The position in the first batch. */
  next: number;
  bufferedBytes: number;
  /** The time at which the source ran out of lines, if it has none. */
  idleSinceMs: number;
}

export interface TakeResult<Line> {
  readonly lines: readonly Line[];
  /** When to call `take` again if nothing happens before; undefined: only after something happens. */
  readonly waitMs: number | undefined;
}

export class TimeMerge<Line extends Timestamped> {
  readonly #options: TimeMergeOptions<Line>;
  readonly #sources = new Map<string, Source<Line>>();
  /** Sources with waiting lines, as a heap sorted by the time of their next line. */
  readonly #heap = new TinyQueue<Source<Line>>([], (a, b) =>
    nextTimestamp(a) < nextTimestamp(b) ? -1 : Number(nextTimestamp(a) > nextTimestamp(b)),
  );

  constructor(options: TimeMergeOptions<Line>) {
    this.#options = options;
  }

  /** The number of open sources. */
  get size(): number {
    return this.#sources.size;
  }

  /** Whether no line waits, and none can come. */
  get isDone(): boolean {
    return this.#sources.size === 0 && this.#heap.length === 0;
  }

  /** A source that has not begun yet. */
  expect(name: string, nowMs: number): void {
    this.open(name, nowMs);
    const source = this.#sources.get(name);
    if (source) source.expectedUntilMs = nowMs + this.#options.expectMs;
  }

  /** A source that is being read. An expected one counts as such until its first line. */
  open(name: string, nowMs: number): void {
    if (this.#sources.has(name)) return;
    const idle = { batches: [], next: 0, bufferedBytes: 0, idleSinceMs: nowMs };
    this.#sources.set(name, { expectedUntilMs: undefined, ...idle });
  }

  push(name: string, lines: readonly Line[], nowMs: number): void {
    const source = this.#sources.get(name);
    if (!source || lines.length === 0) return;
    source.expectedUntilMs = undefined;
    source.batches.push({ lines, arrivedMs: nowMs });
    for (const line of lines) source.bufferedBytes += this.#options.bytesOf(line);
    if (source.batches.length === 1) this.#heap.push(source);
  }

  /** Ends a source. Its waiting lines still go out. */
  end(name: string): void {
    this.#sources.delete(name);
  }

  /** Bytes of the lines of an open source that came and have not gone out. */
  bufferedBytesFor(name: string): number {
    return this.#sources.get(name)?.bufferedBytes ?? 0;
  }

  /** The lines that may go out now, in order; at most `max`. */
  take(nowMs: number, max: number): TakeResult<Line> {
    const lines: Line[] = [];
    let dueMs = this.#dueMs(nowMs);
    while (lines.length < max && dueMs !== undefined && dueMs <= nowMs) {
      const source = this.#heap.pop();
      const batch = source?.batches[0];
      const line = batch?.lines[source?.next ?? 0];
      if (!source || !batch || !line) break;
      lines.push(line);
      source.next += 1;
      source.bufferedBytes -= this.#options.bytesOf(line);
      const isBatchDone = source.next === batch.lines.length;
      if (isBatchDone) {
        source.batches.shift();
        source.next = 0;
        source.idleSinceMs = nowMs;
      }
      if (source.batches.length > 0) this.#heap.push(source);
      // The next batch has another age, and one more source may be silent. So the due time is computed again.
      if (isBatchDone) dueMs = this.#dueMs(nowMs);
    }
    return { lines, waitMs: dueMs === undefined ? undefined : Math.max(0, dueMs - nowMs) };
  }

  /** When the next line may go out; undefined when there is none. */
  #dueMs(nowMs: number): number | undefined {
    if (this.#heap.length === 0) return undefined;
    const { windowMs } = this.#options;
    let dueMs = nowMs;
    for (const source of this.#sources.values()) {
      if (source.batches.length > 0) continue;
      // This source has no line, but may yet send an earlier one. So the next line waits until the oldest waiting line
      // and this source's silence have both lasted for the window, and until an expected source's deadline.
      dueMs = Math.max(dueMs, this.#oldestMs + windowMs, source.idleSinceMs + windowMs, source.expectedUntilMs ?? 0);
    }
    return dueMs;
  }

  /** The earliest arrival time among the sources' next lines. */
  get #oldestMs(): number {
    let oldestMs = Number.POSITIVE_INFINITY;
    for (const { batches } of this.#heap.data) oldestMs = Math.min(oldestMs, batches[0]?.arrivedMs ?? oldestMs);
    return oldestMs;
  }
}

function nextTimestamp({ batches, next }: Source<Timestamped>): string {
  return batches[0]?.lines[next]?.timestamp ?? "";
}

/** One nanosecond after a timestamp, as seconds since 1970 with a fraction. An engine continues there with `since`. */
export function secondsAfter(timestamp: string): string {
  // Splits `2026-11-20T16:30:26.9Z` into the time in whole seconds and the fraction.
  const match = /^(.{19})(?:\.(\d{1,9}))?/.exec(timestamp);
  const seconds = Date.parse(`${match?.[1] ?? ""}Z`) / 1000;
  if (Number.isNaN(seconds)) return "";
  const nanos = Number((match?.[2] ?? "").padEnd(9, "0")) + 1;
  return nanos < 1e9 ? `${seconds}.${String(nanos).padStart(9, "0")}` : `${seconds + 1}.000000000`;
}
