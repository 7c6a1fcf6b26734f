// A file that a client sends in pieces. It holds one piece, and takes the next when its reader has that one.

import { atMost, orAborted } from "./async.ts";
import type { Clock } from "./clock.ts";
import { SwarmError } from "./errors.ts";
import { narrow } from "./owned-bytes.ts";
import { Wake } from "./wake.ts";

/** A request waits this long for room. It is shorter than the time in which a forwarded request must be answered. */
const backpressureWaitMs = 10_000;
/** Enough for the headers of an archive without files. */
const headBytes = 16 * 1024;

export interface UploadPiece {
  readonly offset: number;
  readonly bytes: Uint8Array;
  /** The bytes before the offset may still be on their way. */
  readonly mayBeEarly?: boolean;
}

export class Upload {
  readonly #clock: Clock;
  readonly #arrived = new Wake();
  #changed = Promise.withResolvers<"moved" | "closed">();
  #piece: Uint8Array | undefined;
  #head = Buffer.alloc(0);
  #length = 0;
  #isEnded = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The first bytes of the archive. */
  get head(): Buffer {
    return this.#head;
  }

  /**
   * Adds a piece at this offset, and resolves with the number of bytes taken so far. If the reader is too slow, the
   * piece is not taken, and the client sends it again. A repeated request adds nothing. The reader may free the bytes.
   */
  async write({ offset, bytes, mayBeEarly }: UploadPiece, signal: AbortSignal): Promise<number> {
    const clock = this.#clock;
    if (offset > this.#length && !mayBeEarly) throw this.#offsetError(offset);
    const mustWait = (): boolean => this.#piece !== undefined || offset > this.#length;
    for (const endMs = clock.monotonic() + backpressureWaitMs; mustWait() && clock.monotonic() < endMs;) {
      const change = await orAborted(atMost(clock, endMs - clock.monotonic(), this.#changed.promise), signal);
      if (change !== "moved") break;
    }
    // Skips the bytes that an earlier request has already brought.
    const fresh = bytes.subarray(this.#length - offset);
    if (mustWait() || this.#isEnded || fresh.length === 0) return this.#length;
    this.#piece = narrow(bytes, fresh);
    if (this.#length < headBytes) this.#head = Buffer.concat([this.#head, fresh.subarray(0, headBytes - this.#length)]);
    this.#length += fresh.length;
    this.#arrived.notify();
    return this.#length;
  }

  end(length: number): void {
    if (length !== this.#length) throw this.#offsetError(length);
    this.#isEnded = true;
    this.#arrived.notify();
  }

  /** Lets the waiting requests return. */
  close(): void {
    this.#wakeWrites("closed");
  }

  async *read(onRead: (length: number) => void, signal: AbortSignal): AsyncIterable<Uint8Array> {
    for (;;) {
      const piece = this.#piece;
      if (piece === undefined) {
        if (this.#isEnded) return;
        await this.#arrived.wait(signal);
        continue;
      }
      this.#piece = undefined;
      this.#wakeWrites("moved");
      onRead(this.#length);
      yield piece;
    }
  }

  #wakeWrites(change: "moved" | "closed"): void {
    this.#changed.resolve(change);
    this.#changed = Promise.withResolvers();
  }

  #offsetError(offset: number): SwarmError {
    return new SwarmError("InvalidArgument", `invalid offset ${offset}: the upload has ${this.#length} bytes`);
  }
}
