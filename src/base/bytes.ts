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
  // The parts are joined once for each frame, because a long frame comes in many.
  let parts: Uint8Array[] = [];
  let partsBytes = 0;
  let neededBytes = headerBytes;
  for await (const chunk of chunks) {
    parts.push(chunk);
    partsBytes += chunk.length;
    if (partsBytes < neededBytes) continue;
    let rest = parts.length === 1 ? asBuffer(chunk) : Buffer.concat(parts, partsBytes);
    for (neededBytes = headerBytes; rest.length >= headerBytes; neededBytes = headerBytes) {
      const kind = rest.readUInt8(0);
      const length = rest.readUInt32BE(4);
      check(kind, length);
      neededBytes = headerBytes + length;
      if (rest.length < neededBytes) break;
      yield { kind, payload: new Uint8Array(rest.buffer, rest.byteOffset + headerBytes, length) };
      rest = rest.subarray(neededBytes);
    }
    [parts, partsBytes] = [rest.length > 0 ? [rest] : [], rest.length];
  }
}

/** A stream that has only these bytes. */
export async function* singleChunk(bytes: Uint8Array): AsyncGenerator<Uint8Array, void, void> {
  yield bytes;
}
