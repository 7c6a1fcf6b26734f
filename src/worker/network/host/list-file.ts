// Stores a list, such as the firewall's exceptions, as a JSON file in the data directory.

import { mkdir, readFile, rename, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { type Log, messageOf } from "../../../base/index.ts";
import type { StateFile } from "../state-file.ts";

export class ListFile<T> implements StateFile<T> {
  readonly #path: string;
  readonly #log: Log;
  #saved: string | undefined;
  #last: Promise<void> = Promise.resolve();

  constructor(path: string, log: Log) {
    this.#path = path;
    this.#log = log;
  }

  // Undefined: the file does not exist. One that cannot be read counts as an empty list.
  async load(): Promise<readonly T[] | undefined> {
    await this.#last;
    try {
      this.#saved = await readFile(this.#path, "utf8");
      return [...(JSON.parse(this.#saved) as readonly T[])];
    } catch (error) {
      this.#saved = undefined;
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      // @log The node's firewall makes no exception for what was open before an upgrade. Check the disk.
      this.#log.warn("cannot read the firewall's exceptions", { path: this.#path, error: messageOf(error) });
      return [];
    }
  }

  // Writes in the background. After a failure, the next call writes again, even if the list is unchanged.
  save(list: readonly T[]): void {
    const text = JSON.stringify(list);
    if (text === this.#saved) return;
    this.#saved = text;
    this.#last = this.#last
      .then(async () => {
        await mkdir(dirname(this.#path), { recursive: true, mode: 0o700 });
        await writeFile(`${this.#path}.new`, text, { mode: 0o600, flush: true });
        await rename(`${this.#path}.new`, this.#path);
      })
      .catch(() => {
        this.#saved = undefined;
      });
  }
}
