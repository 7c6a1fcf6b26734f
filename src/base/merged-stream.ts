// Merges lines from sources that come and go into one stream in the order of time (time-merge.ts). A source is read
// only while few of its lines wait. So a slow reader slows down every source.

import type { Clock } from "./clock.ts";
import { TimeMerge, type TimeMergeOptions, type Timestamped } from "./time-merge.ts";
import { Wake } from "./wake.ts";

/** The maximum number of lines returned at once; afterwards other work can run. */
const linesMax = 500;

export interface MergedStreamOptions<Line> extends TimeMergeOptions<Line> {
  /**
   * The maximum number of bytes that wait, shared evenly between the sources. Each source may have one batch of any
   * size.
   */
  readonly bytesMax: number;
}

export class MergedStream<Line extends Timestamped> {
  readonly #options: MergedStreamOptions<Line>;
  readonly #clock: Clock;
  readonly #merge: TimeMerge<Line>;
  readonly #wake = new Wake();
  /** Sources that wait until they may be read further. */
  readonly #waiting = new Map<string, () => void>();
  readonly #readers = new Map<string, { isDone: boolean }>();
  #isFinished = false;

  constructor(options: MergedStreamOptions<Line>, clock: Clock) {
    this.#options = options;
    this.#clock = clock;
    this.#merge = new TimeMerge(options);
  }

  /** Announces a source, so that the stream waits for its older lines. */
  expect(name: string): void {
    this.#merge.expect(name, this.#clock.monotonic());
  }

  /** Reads a source, which replaces an earlier one of the same name. Resolves at its end, rejects with its error. */
  async attach(name: string, batches: AsyncIterable<readonly Line[]> | Iterable<readonly Line[]>): Promise<void> {
    const before = this.#readers.get(name);
    if (before) before.isDone = true;
    this.#release(name);
    const reader = { isDone: false };
    this.#readers.set(name, reader);
    this.#merge.open(name, this.#clock.monotonic());
    this.#wake.notify();
    try {
      for await (const lines of batches) {
        if (reader.isDone) return;
        this.#merge.push(name, lines, this.#clock.monotonic());
        this.#wake.notify();
        await this.#waitForBufferSpace(name);
        if (reader.isDone) return;
      }
    } finally {
      if (!reader.isDone) this.end(name);
    }
  }

  /** Ends a source. No more lines will come from this source. */
  end(name: string): void {
    const reader = this.#readers.get(name);
    if (reader) reader.isDone = true;
    this.#readers.delete(name);
    this.#release(name);
    this.#merge.end(name);
    this.#wake.notify();
  }

  /** Lets the stream end with the last present source. */
  finish(): void {
    this.#isFinished = true;
    this.#wake.notify();
  }

  /** Yields the merged lines. Read it once, to its end or until the reader stops. Then every source is released. */
  async *read(signal: AbortSignal): AsyncGenerator<readonly Line[], void, void> {
    try {
      for (;;) {
        const { lines, waitMs } = this.#merge.take(this.#clock.monotonic(), linesMax);
        if (lines.length > 0) {
          for (const name of [...this.#waiting.keys()]) if (this.#hasBufferSpace(name)) this.#release(name);
          yield lines;
        } else if (waitMs !== undefined) await this.#wake.waitAtMost(this.#clock, waitMs, signal);
        else if (this.#isFinished && this.#merge.isDone) return;
        else await this.#wake.wait(signal);
      }
    } finally {
      for (const name of [...this.#readers.keys()]) this.end(name);
    }
  }

  #hasBufferSpace(name: string): boolean {
    return this.#merge.bufferedBytesFor(name) < this.#options.bytesMax / this.#merge.size;
  }

  #waitForBufferSpace(name: string): Promise<void> {
    if (this.#hasBufferSpace(name)) return Promise.resolve();
    return new Promise((resolve) => this.#waiting.set(name, resolve));
  }

  #release(name: string): void {
    this.#waiting.get(name)?.();
    this.#waiting.delete(name);
  }
}
