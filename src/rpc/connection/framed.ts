// Sends messages of bytes over one TLS connection, each with its kind and length. Framed connections carry the
// consensus and the requests to the leader, because users wait for each of these messages. HTTP/2 took longer than the
// disk there (docs/internals/decisions.md).

import type { Duplex } from "node:stream";
import { status } from "@grpc/grpc-js";
import { type Clock, free, own, type SwarmError, type Timer, writeAndFree } from "../../base/index.ts";
import { LineEnd } from "../../gen/skep/v1/line.ts";
import { connectionError } from "./dial-error.ts";
import { type CallStatus, errorFromEndFrame, removedTrailer } from "./status.ts";

/** The head of a frame: one byte for its kind, and four for the length of its content, most significant first. */
const headerBytes = 5;
const frames = { message: 0, opened: 1, ended: 2, ping: 3, pong: 4 } as const;
type Frame = (typeof frames)[keyof typeof frames];

/** A longer message ends the connection. */
export const framedMessageBytesMax = 4 * 1024 * 1024;
/** When a connection ends, its last messages have this much time to arrive. */
const lingerMs = 500;

export interface FramedConnectionOptions {
  readonly socket: Duplex;
  /** The other end's address, for errors. */
  readonly addr: string;
  /** After this long without a message, the connection sends a ping. */
  readonly pingMs: number;
  /** If nothing comes for this long after the ping, the connection is broken. */
  readonly pongMs: number;
}

export interface FramedConnectionEvents {
  /** A long message has a buffer of its own (see `own`), which the receiver may `free` when it is done. */
  message(bytes: Uint8Array): void;
  /** The other side has accepted the connection. */
  opened?(): void;
  /** There is room again after a `write` that returned false. */
  drained?(): void;
  /** Called once when the connection is over. Without an error, one side ended it on purpose. */
  ended(error: SwarmError | undefined): void;
}

export class FramedConnection {
  readonly #options: FramedConnectionOptions;
  readonly #clock: Clock;
  #events: FramedConnectionEvents | undefined;
  /** The start of a header whose rest has not come yet. */
  #headerStart: Buffer | undefined;
  /** The frame whose content has not come in full yet. */
  #partial: { readonly kind: number | undefined; readonly payload: Buffer; filled: number } | undefined;
  #lastReceivedMs: number;
  #lastReassuredMs: number;
  #timer: Timer | undefined;
  #phase: "open" | "leaving" | "over" = "open";
  #failure: Error | undefined;

  constructor(options: FramedConnectionOptions, modules: { readonly clock: Clock }) {
    this.#options = options;
    this.#clock = modules.clock;
    this.#lastReceivedMs = modules.clock.monotonic();
    this.#lastReassuredMs = this.#lastReceivedMs;
  }

  /** Nothing is read before this call. */
  start(events: FramedConnectionEvents): void {
    const { socket } = this.#options;
    this.#events = events;
    socket.on("data", (chunk: Buffer) => this.#onData(chunk));
    socket.on("drain", () => this.#onDrain());
    socket.on("error", (error) => this.#fail(error));
    socket.once("close", () => this.#close(this.#phase === "leaving" ? undefined : this.#closeError()));
    if (this.#phase === "open") this.#schedulePing(this.#options.pingMs);
  }

  /** Accepts the connection, and tells the other side. */
  open(): void {
    this.#send(frames.opened, emptyPayload);
  }

  /**
   * False: there is no room until `drained`. `done`: called when the connection has taken the message, or never will.
   */
  write(message: Uint8Array, done?: () => void): boolean {
    return this.#send(frames.message, message, done);
  }

  /**
   * Sends `tag` and `rest` as one message, without copying `rest`. If `rest` was marked with `own`, it is freed
   * afterwards.
   */
  writeTagged(tag: readonly number[], rest: Uint8Array): boolean {
    if (this.#phase !== "open") return true;
    const { socket } = this.#options;
    const head = Buffer.allocUnsafe(headerBytes + tag.length);
    head[0] = frames.message;
    head.writeUInt32BE(tag.length + rest.length, 1);
    head.set(tag, headerBytes);
    socket.cork();
    socket.write(head);
    const hasRoom = writeAndFree(socket, rest);
    socket.uncork();
    return hasRoom;
  }

  /**
   * open → leaving → over. The other side learns the reason; by default the connection ends cleanly. Earlier messages
   * still have a short time to arrive.
   */
  end(reason: CallStatus = okStatus): void {
    if (this.#phase !== "open") return;
    const { code, details, metadata } = reason;
    const removed = metadata?.get(removedTrailer)[0] !== undefined;
    this.#send(frames.ended, LineEnd.encode({ code, details, removed }).finish());
    this.#phase = "leaving";
    this.#endSocket();
  }

  /** open → over, at once, with a failure. */
  destroy(error: Error): void {
    this.#fail(error);
    this.#options.socket.destroy();
  }

  #send(kind: Frame, payload: Uint8Array, done?: () => void): boolean {
    if (this.#phase !== "open") {
      done?.();
      return true;
    }
    const frame = Buffer.allocUnsafe(headerBytes + payload.length);
    frame[0] = kind;
    frame.writeUInt32BE(payload.length, 1);
    frame.set(payload, headerBytes);
    return this.#options.socket.write(frame, done && (() => done()));
  }

  /**
   * Counts a drained socket as a sign of life. Waiting messages were sent, so the other side still reads. With
   * megabytes on a slow connection, its response to a ping may come late.
   */
  #onDrain(): void {
    this.#lastReceivedMs = this.#clock.monotonic();
    this.#events?.drained?.();
  }

  /** Whether this side reads. A side that is ending the connection does not read any more. */
  get #isReading(): boolean {
    return this.#phase === "open" && !this.#options.socket.destroyed;
  }

  #onData(chunk: Buffer): void {
    if (!this.#isReading) return;
    this.#lastReceivedMs = this.#clock.monotonic();
    const bytes = this.#headerStart ? Buffer.concat([this.#headerStart, chunk]) : chunk;
    this.#headerStart = undefined;
    // Whether a handler got a view into the chunk. If none did, its memory is freed without waiting for the GC.
    let isViewed = false;
    let at = this.#fillPartial(bytes, 0);
    while (this.#isReading && at < bytes.length) {
      const start = at + headerBytes;
      if (start > bytes.length) {
        this.#headerStart = Buffer.from(bytes.subarray(at));
        break;
      }
      const kind = bytes[at];
      const length = bytes.readUInt32BE(at + 1);
      if (length > framedMessageBytesMax) return this.destroy(new Error(`a message of ${length} bytes is too long`));
      at = start + length;
      if (at <= bytes.length) {
        isViewed = true;
        this.#handleFrame(kind, bytes.subarray(start, at));
      } else {
        this.#partial = { kind, payload: own(Buffer.allocUnsafe(length)), filled: 0 };
        this.#fillPartial(bytes, start);
      }
    }
    if (!isViewed) free(own(chunk));
  }

  /** Copies what the incomplete frame still needs, and returns the offset after it. */
  #fillPartial(bytes: Buffer, at: number): number {
    const partial = this.#partial;
    if (partial === undefined) return at;
    const copied = bytes.copy(partial.payload, partial.filled, at);
    partial.filled += copied;
    if (partial.filled < partial.payload.length) this.#reassure();
    else {
      this.#partial = undefined;
      this.#handleFrame(partial.kind, partial.payload);
    }
    return at + copied;
  }

  /**
   * Sends an unasked pong while a long message arrives. On a slow link the sender's ping is stuck behind that message,
   * and it would otherwise take the connection for dead.
   */
  #reassure(): void {
    if (this.#lastReceivedMs - this.#lastReassuredMs < this.#options.pingMs) return;
    this.#lastReassuredMs = this.#lastReceivedMs;
    this.#answerPing();
  }

  #handleFrame(kind: number | undefined, payload: Buffer): void {
    switch (kind) {
      case frames.message:
        return this.#events?.message(payload);
      case frames.opened:
        return this.#events?.opened?.();
      case frames.ended:
        return this.#onEndFrame(payload);
      case frames.ping:
        return this.#answerPing();
      case frames.pong:
        return;
      default:
        this.destroy(new Error(`a frame of kind ${kind} is unknown to this version`));
    }
  }

  /**
   * Answers a ping unless the socket is full. A peer that sends pings and never reads gets no endless answers. The
   * unread messages already show that this side lives.
   */
  #answerPing(): void {
    if (!this.#options.socket.writableNeedDrain) this.#send(frames.pong, emptyPayload);
  }

  #onEndFrame(payload: Buffer): void {
    let end: LineEnd;
    try {
      end = LineEnd.decode(payload);
    } catch (error) {
      return this.destroy(error as Error);
    }
    this.#close(end.code === status.OK ? undefined : errorFromEndFrame(end));
    this.#endSocket();
  }

  /** open or leaving → over. */
  #close(error: SwarmError | undefined): void {
    if (this.#phase === "over") return;
    this.#phase = "over";
    this.#partial = undefined;
    this.#timer?.cancel();
    this.#events?.ended(error);
  }

  #endSocket(): void {
    const { socket } = this.#options;
    this.#timer?.cancel();
    this.#timer = this.#clock.after(lingerMs, () => socket.destroy());
    socket.once("close", () => this.#timer?.cancel());
    socket.end();
  }

  #fail(error: Error): void {
    this.#failure ??= error;
  }

  #closeError(): SwarmError {
    return connectionError(this.#failure, this.#options.addr);
  }

  /** After `ms`, checks whether a message came. */
  #schedulePing(ms: number): void {
    const { pingMs, pongMs } = this.#options;
    this.#timer = this.#clock.after(ms, () => {
      const idleMs = this.#clock.monotonic() - this.#lastReceivedMs;
      if (idleMs < pingMs) return this.#schedulePing(pingMs - idleMs);
      this.#send(frames.ping, emptyPayload);
      const pingSentMs = this.#clock.monotonic();
      this.#timer = this.#clock.after(pongMs, () => this.#checkPong(pingSentMs));
    });
  }

  /** After a stall of this process, the response may have come and still be unread. */
  #checkPong(pingSentMs: number): void {
    setImmediate(() => {
      if (this.#phase !== "open") return;
      if (this.#lastReceivedMs >= pingSentMs) return this.#schedulePing(this.#options.pingMs);
      this.destroy(new Error("ETIMEDOUT: the peer stopped responding"));
    });
  }
}

const emptyPayload = new Uint8Array(0);
const okStatus: CallStatus = { code: status.OK, details: "" };
