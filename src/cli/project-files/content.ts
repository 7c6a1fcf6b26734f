// The content of an entry. A very large path keeps only hashes in memory, and reads its files again to send them.

import { createHash, type Hash, hash as hashOnce } from "node:crypto";
import { closeSync, openSync, readSync } from "node:fs";
import { escapeControls } from "../../base/index.ts";
import type { IndexedFile } from "../../model/index.ts";
import { CliError } from "../errors.ts";
import { isLfsPointer } from "./placeholders.ts";

/** An `IndexedFile` is on the managers, in the image of the last deploy. */
export type Content = Buffer | LocalFile | IndexedFile;

const chunkBytes = 1024 * 1024;

/**
 * A buffer for reading many files. New buffers would start a full garbage collection every few megabytes, and each of
 * those visits all entries, so the time would grow with the square of the files.
 */
export const newScratch = (): Buffer => Buffer.allocUnsafe(chunkBytes);

export class LocalFile {
  readonly size: number;
  isLfsPointer = false;
  readonly #path: string;
  #hash: string | undefined;
  #bytes: Buffer | undefined;

  constructor(path: string, size: number) {
    this.#path = path;
    this.size = size;
  }

  get hash(): string {
    // Reading all chunks computes the hash.
    if (this.#hash === undefined) for (const _ of this.chunks());
    return this.#hash ?? "";
  }

  /** Reads the file into `space`, which has its size, so that it need not be read again. */
  keepIn(space: Buffer): void {
    let at = 0;
    for (const chunk of this.chunks(this.size <= chunkBytes ? space : undefined)) at += chunk.copy(space, at);
    this.#bytes = space;
  }

  /**
   * Yields the same bytes each time, or throws. What is appended to the file meanwhile, as to a log, is left out. With
   * `scratch`, each chunk overwrites the last.
   */
  *chunks(scratch?: Buffer): Generator<Buffer> {
    if (this.#bytes) return yield this.#bytes;
    let hash: Hash | undefined;
    let found: string | undefined;
    const fd = openSync(this.#path, "r");
    try {
      for (let at = 0; at < this.size;) {
        const length = Math.min(chunkBytes, this.size - at);
        const buffer = scratch ?? Buffer.allocUnsafe(length);
        const chunk = buffer.subarray(0, readSync(fd, buffer, 0, length, at));
        if (chunk.length === 0) throw this.#changed();
        // The whole file fits into one chunk, as any Git LFS pointer does.
        if (chunk.length === this.size) {
          this.isLfsPointer = isLfsPointer(chunk);
          found = hashOnce("sha256", chunk);
        } else hash = (hash ?? createHash("sha256")).update(chunk);
        at += chunk.length;
        yield chunk;
      }
    } finally {
      closeSync(fd);
    }
    found ??= hash?.digest("hex") ?? hashOnce("sha256", "");
    this.#hash ??= found;
    if (this.#hash !== found) throw this.#changed();
  }

  #changed(): CliError {
    return new CliError(`${escapeControls(this.#path)} changed while the deploy was reading it: deploy again`);
  }
}

export const sizeOf = (content: Content): number => (Buffer.isBuffer(content) ? content.length : content.size);

export const hashOf = (content: Content): string =>
  Buffer.isBuffer(content) ? hashOnce("sha256", content) : content.hash;

export const isStored = (content: Content): content is IndexedFile => "pack" in content;

export const holdsLfsPointer = (content: Content): boolean =>
  Buffer.isBuffer(content) ? isLfsPointer(content) : content.isLfsPointer === true;

export function isSameContent(a: Content | undefined, b: Content): boolean {
  if (a === undefined || sizeOf(a) !== sizeOf(b)) return false;
  return Buffer.isBuffer(a) && Buffer.isBuffer(b) ? a.equals(b) : hashOf(a) === hashOf(b);
}

export function chunksOf(content: Content, scratch?: Buffer): Iterable<Buffer> {
  if (isStored(content)) throw new Error(`the content of ${content.name} was not downloaded`);
  return Buffer.isBuffer(content) ? [content] : content.chunks(scratch);
}

export const bytesOf = (content: Content): Buffer =>
  Buffer.isBuffer(content) ? content : Buffer.concat([...chunksOf(content)]);
