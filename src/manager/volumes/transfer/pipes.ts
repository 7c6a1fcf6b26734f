// The leader's ends of the byte streams, or *pipes*, that carry a volume's data to and from nodes during one transfer.
//
// A pipe is a framed connection (ALPN `skep-pipe/1`). The leader accepts it only from the node that got the job, and
// only once. Each direction has at most 4 MiB that the reader has not taken.

import { type Clock, childController, orAborted, SwarmError, sleep, Wake } from "../../../base/index.ts";

export type Bytes = AsyncIterable<Uint8Array>;

/** Pipes that carry no byte for this long have stalled. */
const stallMs = 5 * 60_000;
const stallCheckMs = 10_000;
/** After one end has failed, the nodes have this long to give their own reasons. */
const errorGraceMs = 1_000;

/** The pipes end together. Call `close` after use. */
export class Pipes {
  readonly #closed: AbortController;
  readonly #clock: Clock;
  #lastByteAtMs: number;

  constructor(clock: Clock, signal: AbortSignal) {
    this.#closed = childController(signal);
    this.#clock = clock;
    this.#lastByteAtMs = clock.monotonic();
    this.#watch().catch(() => undefined);
  }

  get signal(): AbortSignal {
    return this.#closed.signal;
  }

  /** `toNode` is called when the node attaches. */
  open(toNode: () => Bytes, onBytes: (count: number) => void = () => {}): PipeEnd {
    const attached = new Wake();
    let source: Bytes | undefined;
    const { signal } = this;
    async function* fromNode(): Bytes {
      while (source === undefined) await attached.wait(signal);
      yield* source;
    }
    return {
      fromNode: this.#abortable(fromNode(), onBytes),
      attach: (bytes) => {
        if (source !== undefined) throw new SwarmError("FailedPrecondition", "the node lost its part of the transfer");
        source = bytes;
        attached.notify();
        return this.#abortable(toNode(), () => {});
      },
    };
  }

  fail(error: unknown): void {
    sleep(this.#clock, errorGraceMs, this.signal).then(
      () => this.close(error),
      () => undefined,
    );
  }

  close(reason: unknown = new SwarmError("Aborted", "the transfer has ended")): void {
    this.#closed.abort(reason);
  }

  /** Throws at the close, also while the source still waits. */
  async *#abortable(source: Bytes, onBytes: (count: number) => void): Bytes {
    const { signal } = this;
    const iterator = source[Symbol.asyncIterator]();
    for (;;) {
      signal.throwIfAborted();
      const step = await orAborted(iterator.next(), signal);
      if (step.done) return;
      this.#lastByteAtMs = this.#clock.monotonic();
      onBytes(step.value.length);
      yield step.value;
    }
  }

  async #watch(): Promise<void> {
    while (this.#clock.monotonic() - this.#lastByteAtMs < stallMs) await sleep(this.#clock, stallCheckMs, this.signal);
    this.close(
      new SwarmError(
        "DeadlineExceeded",
        `the transfer stalled: no data was transferred for ${stallMs / 60_000} minutes`,
      ),
    );
  }
}

export interface PipeEnd {
  /** Read once. */
  readonly fromNode: Bytes;
  /** Works once. Returns the bytes for the node. */
  attach(fromNode: Bytes): Bytes;
}
