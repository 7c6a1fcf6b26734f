// Reads a peer's first bytes before its handshake begins, so that a closed connection is noticed at once. Then it puts
// them back.

import type net from "node:net";

/** The longest first message of a TLS client; Node's own is below 2 kB. */
const helloBytesMax = 16 * 1024;
/** The head of a TLS record: its kind, the version and the length. */
const headerBytes = 5;
const handshakeKind = 0x16;

export class ClientHelloReader {
  readonly #socket: net.Socket;
  readonly #onData: (chunk: Buffer) => void;
  readonly #onEnd = (): void => void this.#socket.destroy();
  #bytes: Buffer = Buffer.alloc(0);
  #isComplete = false;

  /**
   * `onComplete` is called once the hello is complete, or turned out to be something else. A peer that leaves or sends
   * more than a hello is disconnected.
   */
  constructor(socket: net.Socket, onComplete: () => void) {
    this.#socket = socket;
    this.#onData = (chunk) => {
      this.#bytes = Buffer.concat([this.#bytes, chunk]);
      if (this.#bytes.length > helloBytesMax) socket.destroy();
      else if (!this.#isComplete && isCompleteRecord(this.#bytes)) {
        this.#isComplete = true;
        onComplete();
      }
    };
    socket.on("data", this.#onData).on("end", this.#onEnd);
  }

  /** Whether the peer offers a protocol (ALPN: each name follows its length). */
  offers(protocol: string): boolean {
    return this.#bytes.includes(`${String.fromCharCode(protocol.length)}${protocol}`, 0, "latin1");
  }

  /** Puts the bytes back, as if nothing had been read. */
  unshift(): void {
    this.#socket.off("data", this.#onData).off("end", this.#onEnd).pause();
    this.#socket.unshift(this.#bytes);
  }
}

function isCompleteRecord(bytes: Buffer): boolean {
  if (bytes[0] !== handshakeKind) return true;
  return bytes.length >= headerBytes && bytes.length >= headerBytes + bytes.readUInt16BE(3);
}
