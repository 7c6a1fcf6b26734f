// Reads streams of bytes: as a whole, or as the frames of Docker's streams.

import { free, own } from "./owned-bytes.ts";

/** All bytes of a stream. Throws the error of `tooLongError` as soon as there are more than `bytesMax`. */
export async function readAll(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  bytesMax: number,
  tooLongError: () => Error,
): Promise<Buffer> {
  const read: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of chunks) {
    length += chunk.length;
    if (length > bytesMax) throw tooLongError();
    read.push(chunk);
  }
  return Buffer.concat(read);
}

/** The same memory as a Buffer. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** A frame begins with its kind, three zeros, and its length. */
const headerBytes = 8;

/** Puts the header before the payload. An *owned* payload, whose memory nothing else uses, is freed at once. */
export function frameOf(kind: number, payload: Uint8Array): Uint8Array {
  const frame = Buffer.allocUnsafe(headerBytes + payload.length);
  frame.writeUInt32LE(kind, 0);
  frame.writeUInt32BE(payload.length, 4);
  frame.set(payload, headerBytes);
  free(payload);
  return own(frame);
}

/**
 * Frees owned chunks, and yields owned payloads. `check` sees each header before the payload is gathered, and throws if
 * the stream is broken.
 */
export async function* readFrames(
  chunks: AsyncIterable<Uint8Array>,
  check: (kind: number, length: number) => void,
): AsyncGenerator<{ readonly kind: number; readonly payload: Uint8Array }, void, undefined> {
  const header = Buffer.alloc(headerBytes);
  let target: Uint8Array = header;
  let filled = 0;
  for await (const chunk of chunks) {
    // Fills `target`, which is the header and the payload in turn. An empty payload is full without a further byte.
    for (let at = 0; at < chunk.length || filled === target.length;) {
      const part = chunk.subarray(at, at + target.length - filled);
      target.set(part, filled);
      at += part.length;
      filled += part.length;
      if (filled < target.length) break;
      filled = 0;
      if (target === header) {
        const length = header.readUInt32BE(4);
        check(header.readUInt8(0), length);
        const { buffer, byteOffset } = Buffer.allocUnsafe(length);
        target = own(new Uint8Array(buffer, byteOffset, length));
      } else {
        yield { kind: header.readUInt8(0), payload: target };
        target = header;
      }
    }
    free(chunk);
  }
}

/** A stream that has only these bytes. */
export async function* singleChunk(bytes: Uint8Array): AsyncGenerator<Uint8Array, void, void> {
  yield bytes;
}
