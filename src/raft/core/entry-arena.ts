// Keeps the data of log entries in memory. A small buffer is only a view of a larger one, from Node's pool or from a
// whole message. It would keep all of that in memory as long as the entry exists: 10,000 entries of 500 bytes took 80
// MB. So small data is copied into blocks.

/** Entries come and go in order. So a block can be freed soon after its first entry is gone. */
const blockBytes = 8 * 1024;

export class EntryArena {
  #block = new Uint8Array(0);
  #used = 0;

  /** The same bytes, in a buffer of which the log uses at least half. */
  keep(data: Buffer): Buffer {
    if (data.length === 0 || data.length * 2 >= data.buffer.byteLength) return data;
    if (data.length * 2 > blockBytes) return createView(new Uint8Array(data), 0, data.length);
    if (this.#used + data.length > this.#block.length) {
      this.#block = new Uint8Array(blockBytes);
      this.#used = 0;
    }
    const from = this.#used;
    this.#block.set(data, from);
    this.#used += data.length;
    return createView(this.#block, from, data.length);
  }
}

function createView(bytes: Uint8Array, from: number, length: number): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset + from, length);
}
