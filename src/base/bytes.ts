// Reads streams of bytes: as a whole, or as the frames of Docker's streams.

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

export function frameOf(kind: number, payload: Uint8Array): Uint8Array {
  const header = Buffer.alloc(headerBytes);
  header[0] = kind;
  header.writeUInt32BE(payload.length, 4);
  return Buffer.concat([header, payload]);
}

/** `check` sees each header before the payload is gathered, and throws if the stream is broken. */
export async function* readFrames(
  chunks: AsyncIterable<Uint8Array>,
  check: (kind: number, length: number) => void,
): AsyncGenerator<{ readonly kind: number; readonly payload: Uint8Array }, void, undefined> {
  let buffered: Buffer = Buffer.alloc(0);
  for await (const chunk of chunks) {
    buffered = buffered.length === 0 ? asBuffer(chunk) : Buffer.concat([buffered, chunk]);
    while (buffered.length >= headerBytes) {
      const [kind, length] = [buffered.readUInt8(0), buffered.readUInt32BE(4)];
      check(kind, length);
      if (buffered.length < headerBytes + length) break;
      yield { kind, payload: new Uint8Array(buffered.buffer, buffered.byteOffset + headerBytes, length) };
      buffered = buffered.subarray(headerBytes + length);
    }
  }
}

/** A stream that has only these bytes. */
export async function* singleChunk(bytes: Uint8Array): AsyncGenerator<Uint8Array, void, void> {
  yield bytes;
}
