// Remembers included files. A file that two files include would otherwise double the work at each level (Y3).
import { refuse } from "../messages.ts";
import type { Place, Tree } from "../tree.ts";
import type { Lookup } from "./interpolate.ts";

/**
 * A file counts again for each other directory or set of variables.
 * @limit Stacks: included files, counted again for other variables or directories
 */
export const includesMax = 2_000;

export class Includes {
  /** The documents of each file, by its path. */
  readonly parsed: Map<string, readonly Tree[]>;
  readonly #merged = new Map<Lookup, Map<string, Tree>>();
  #count = 0;

  constructor(parsed = new Map<string, readonly Tree[]>()) {
    this.parsed = parsed;
  }

  /**
   * Calls `read` once for each `key` (the paths and the directory) and `lookup` (the variables), and keeps the result.
   */
  async once(key: string, lookup: Lookup, place: Place, read: () => Promise<Tree>): Promise<Tree> {
    const known = this.#merged.getOrInsertComputed(lookup, () => new Map<string, Tree>());
    if (!known.has(key) && ++this.#count > includesMax)
      refuse(place, `the stack includes files more than ${includesMax} times`);
    const tree = known.get(key) ?? (await read());
    known.set(key, tree);
    return tree;
  }
}
