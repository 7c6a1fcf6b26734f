// Reads bytes that arrive in chunks of any size, in chunks of the size the caller asks for.

export class ByteReader {
  readonly #source: AsyncIterator<Uint8Array>;
  /** Bytes that were read from the source and not taken yet. */
  #chunks: Uint8Array[] = [];
  #bufferedBytes = 0;
  /** Bytes taken so far. */
  position = 0;

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#source = source[Symbol.asyncIterator]();
  }

  /** Exactly `count` bytes; undefined when the source ends before. */
  async take(count: number): Promise<Uint8Array | undefined> {
    while (this.#bufferedBytes < count) if (!(await this.#fill())) return undefined;
    const all = Buffer.concat(this.#chunks);
    this.#chunks = [all.subarray(count)];
    this.#bufferedBytes -= count;
    this.position += count;
    return all.subarray(0, count);
  }

  /** Everything up to and including the first `byte`; undefined when the next `countMax` bytes do not contain it. */
  async takeThrough(byte: number, countMax: number): Promise<Uint8Array | undefined> {
    for (;;) {
      const at = Buffer.concat(this.#chunks).indexOf(byte);
      if (at >= 0) return at < countMax ? this.take(at + 1) : undefined;
      if (this.#bufferedBytes >= countMax || !(await this.#fill())) return undefined;
    }
  }

  async isAtEnd(): Promise<boolean> {
    while (this.#bufferedBytes === 0) if (!(await this.#fill())) return true;
    return false;
  }

  async #fill(): Promise<boolean> {
    const { done, value } = await this.#source.next();
    if (done) return false;
    this.#chunks.push(value);
    this.#bufferedBytes += value.length;
    return true;
  }
}
