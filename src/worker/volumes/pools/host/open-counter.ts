// A number in sysfs that is read several times a second. Opening the file costs four times as much as reading it, and
// the kernel recomputes the value for each read from offset 0. An open file does not prevent unmounting the pool.

import { closeSync, openSync, readSync } from "node:fs";

const buffer = Buffer.alloc(32);

export class OpenCounter {
  readonly #path: () => string;
  #file: number | undefined;

  constructor(path: () => string) {
    this.#path = path;
  }

  get value(): number {
    try {
      return this.#read();
    } catch {
      // The file of an earlier mount has no value any more.
      this.close();
      return this.#read();
    }
  }

  close(): void {
    if (this.#file !== undefined) closeSync(this.#file);
    this.#file = undefined;
  }

  #read(): number {
    this.#file ??= openSync(this.#path(), "r");
    return Number(buffer.toString("latin1", 0, readSync(this.#file, buffer, 0, buffer.length, 0)));
  }
}
