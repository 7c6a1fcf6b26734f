// A durable flag that says that the worker's stored state is out of date. It can be set even on a full disk, because it
// is the name of an empty file, and a rename needs no block and no inode.

import { open, readdir, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";

const names = { set: "state-is-outdated", clear: "state-is-current" };

export class OutdatedMark {
  readonly #directory: string;

  private constructor(directory: string) {
    this.#directory = directory;
  }

  /** Makes the file, if there is room. Otherwise `set` tries that again. */
  static async open(directory: string): Promise<OutdatedMark> {
    const mark = new OutdatedMark(directory);
    if (!(await mark.isSet()))
      await writeFile(join(directory, names.clear), "", { mode: 0o600 }).catch(() => undefined);
    return mark;
  }

  async isSet(): Promise<boolean> {
    return (await readdir(this.#directory)).includes(names.set);
  }

  /** Once this resolves, the mark survives a power cut. */
  async set(isSet: boolean): Promise<void> {
    const from = join(this.#directory, isSet ? names.clear : names.set);
    const to = join(this.#directory, isSet ? names.set : names.clear);
    await rename(from, to).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "ENOENT") throw error;
      return writeFile(to, "", { mode: 0o600 });
    });
    const directory = await open(this.#directory, "r");
    try {
      await directory.sync();
    } finally {
      await directory.close();
    }
  }
}
