// A deadline for each of many keys, in one heap.

import TinyQueue from "tinyqueue";

interface Entry<K> {
  readonly key: K;
  readonly atMs: number;
}

export class Deadlines<K> {
  /** An entry of the heap that is not in this map is outdated. */
  readonly #entries = new Map<K, Entry<K>>();
  #heap = heapOf<K>([]);

  /** Replaces the key's deadline. Undefined removes it. */
  set(key: K, atMs: number | undefined): void {
    if (atMs === undefined) return void this.#entries.delete(key);
    const entry = { key, atMs };
    this.#entries.set(key, entry);
    this.#heap.push(entry);
    if (this.#heap.length > 2 * this.#entries.size) this.#heap = heapOf([...this.#entries.values()]);
  }

  keys(): Iterable<K> {
    return this.#entries.keys();
  }

  /** The earliest deadline. */
  get firstMs(): number | undefined {
    return this.#first()?.atMs;
  }

  /** Removes the deadlines up to `nowMs`, and returns their keys. */
  takeDue(nowMs: number): readonly K[] {
    const due: K[] = [];
    for (let entry = this.#first(); entry !== undefined && entry.atMs <= nowMs; entry = this.#first()) {
      this.#entries.delete(entry.key);
      due.push(entry.key);
    }
    return due;
  }

  #first(): Entry<K> | undefined {
    for (let entry = this.#heap.peek(); entry !== undefined; entry = this.#heap.peek()) {
      if (this.#entries.get(entry.key) === entry) return entry;
      this.#heap.pop();
    }
    return undefined;
  }
}

function heapOf<K>(entries: Entry<K>[]): TinyQueue<Entry<K>> {
  return new TinyQueue(entries, (a, b) => a.atMs - b.atMs);
}
