// Reads a peer's first bytes before its handshake begins, so that a closed connection is noticed at once. Then it puts
// them back.

import type net from "node:net";

/** The longest first message of a TLS client; Node's own is below 2 kB. */
const helloBytesMax = 16 * 1024;
/** The head of a TLS record: its kind, the version and the length. */
const headerBytes = 5;
const handshakeKind = 0x16;
/** The fields of fixed length at the start of a hello: its kind and length, the version and the random number. */
const fixedBytes = 38;
const alpnExtension = 16;
export const http1 = "http/1.1";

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

  /** Whether the peer offers a protocol. */
  offers(protocol: string): boolean {
    return offeredProtocols(this.#bytes)?.includes(protocol) ?? false;
  }

  /** Whether it is no node. A client of the API offers HTTP/1.1 or no protocol at all. A node never does either. */
  get isApiClient(): boolean {
    const offered = offeredProtocols(this.#bytes);
    return offered !== undefined && (offered.length === 0 || offered.includes(http1));
  }

  /** Puts the bytes back, as if nothing had been read. */
  unshift(): void {
    this.#socket.off("data", this.#onData).off("end", this.#onEnd).pause();
    this.#socket.unshift(this.#bytes);
  }
}

/** The names in the ALPN extension of a hello (RFC 8446 §4.1.2, RFC 7301 §3.1). Undefined: it is not a whole hello. */
export function offeredProtocols(record: Buffer): readonly string[] | undefined {
  if (record[0] !== handshakeKind) return undefined;
  // The session id, the cipher suites and the compression methods come before the extensions.
  let rest: Buffer | undefined = record.subarray(headerBytes + fixedBytes);
  for (const lengthBytes of [1, 2, 1]) rest = rest && splitVector(rest, lengthBytes)?.rest;
  let extensions = rest && splitVector(rest, 2)?.content;
  while (extensions !== undefined && extensions.length > 0) {
    const extension = splitVector(extensions.subarray(2), 2);
    if (extension && extensions.readUInt16BE(0) === alpnExtension) return protocolNames(extension.content.subarray(2));
    extensions = extension?.rest;
  }
  return extensions && [];
}

function protocolNames(list: Buffer): readonly string[] {
  const names: string[] = [];
  for (let name = splitVector(list, 1); name; name = splitVector(name.rest, 1))
    names.push(name.content.toString("latin1"));
  return names;
}

/** Splits off a vector. A vector is its length, followed by its content. Undefined: the bytes end too early. */
function splitVector(bytes: Buffer, lengthBytes: number): { content: Buffer; rest: Buffer } | undefined {
  if (bytes.length < lengthBytes) return undefined;
  const end = lengthBytes + bytes.readUIntBE(0, lengthBytes);
  return end > bytes.length ? undefined : { content: bytes.subarray(lengthBytes, end), rest: bytes.subarray(end) };
}

function isCompleteRecord(bytes: Buffer): boolean {
  if (bytes[0] !== handshakeKind) return true;
  return bytes.length >= headerBytes && bytes.length >= headerBytes + bytes.readUInt16BE(3);
}
