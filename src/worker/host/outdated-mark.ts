// A mark that a node can set on a full disk. It is the name of an empty file, and a rename needs no block and no inode.

import { open, readdir, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";

const names = { set: "state-is-outdated", clear: "state-is-current" };

export class OutdatedMark {
  readonly #folder: string;

  private constructor(folder: string) {
    this.#folder = folder;
  }

  /** Makes the file, if there is room. Otherwise `set` tries that again. */
  static async open(folder: string): Promise<OutdatedMark> {
    const mark = new OutdatedMark(folder);
    if (!(await mark.isSet())) await writeFile(join(folder, names.clear), "", { mode: 0o600 }).catch(() => undefined);
    return mark;
  }

  async isSet(): Promise<boolean> {
    return (await readdir(this.#folder)).includes(names.set);
  }

  /** Once this resolves, the mark survives a power cut. */
  async set(isSet: boolean): Promise<void> {
    const from = join(this.#folder, isSet ? names.clear : names.set);
    const to = join(this.#folder, isSet ? names.set : names.clear);
    await rename(from, to).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "ENOENT") throw error;
      return writeFile(to, "", { mode: 0o600 });
    });
    const folder = await open(this.#folder, "r");
    try {
      await folder.sync();
    } finally {
      await folder.close();
    }
  }
}
