// The endpoints and services of one overlay network, with a log of their recent changes, so that each node can be sent
// only what it lacks. A row is encoded once per change. Synchronous.

import { NetworkRow } from "../../../gen/skep/v1/dispatcher.ts";
import { networkDigest, networkRowHash } from "../../../model/index.ts";

/** Changes remembered. A node that is further behind gets the whole network. */
const changesMax = 10_000;

export interface EncodedRow {
  readonly bytes: Buffer;
  readonly hash: number;
  /** The task or node that has the address. */
  readonly ownerId: string;
}

interface Change {
  readonly key: string;
  /** Hash of the row before; 0: there was none. */
  readonly before: number;
}

/**
 * The change of one row since a node's last update. `row`: the current one; `before`: the hash of the row the node has.
 */
export interface RowDifference {
  readonly key: string;
  readonly row: EncodedRow | undefined;
  readonly before: number;
}

export class NetworkFeed {
  readonly #rows = new Map<string, EncodedRow>();
  /** Nodes that take part in the network. */
  readonly members = new Set<string>();
  #changes: Change[] = [];
  /** The number of changes that were dropped from the log. */
  #trimmedCount = 0;
  #digest = 0;

  /** Grows with each change. */
  get version(): number {
    return this.#trimmedCount + this.#changes.length;
  }

  get digest(): number {
    return this.#digest;
  }

  get(key: string): EncodedRow | undefined {
    return this.#rows.get(key);
  }

  rows(): Iterable<readonly [string, EncodedRow]> {
    return this.#rows;
  }

  /** Returns whether the row changed. */
  set(key: string, row: NetworkRow | undefined, ownerId = ""): boolean {
    const known = this.#rows.get(key);
    const bytes = row && Buffer.from(NetworkRow.encode(row).finish());
    const hash = bytes ? networkRowHash(bytes) : 0;
    if (hash === (known?.hash ?? 0)) return false;
    if (bytes) this.#rows.set(key, { bytes, hash, ownerId });
    else this.#rows.delete(key);
    this.#digest = networkDigest(this.#digest, hash, known?.hash);
    this.#changes.push({ key, before: known?.hash ?? 0 });
    if (this.#changes.length > 2 * changesMax) this.#trimLog();
    return true;
  }

  /**
   * Each row that changed since `version`, once. Undefined: the log does not reach back so far, or the whole network is
   * shorter.
   */
  since(version: number): readonly RowDifference[] | undefined {
    const from = version - this.#trimmedCount;
    if (from < 0 || this.#changes.length - from > changesMax) return undefined;
    const seen = new Map<string, RowDifference>();
    for (let at = from; at < this.#changes.length; at += 1) {
      const { key, before } = this.#changes[at] as Change;
      if (!seen.has(key)) seen.set(key, { key, before, row: this.#rows.get(key) });
    }
    return [...seen.values()].filter(({ before, row }) => before !== (row?.hash ?? 0));
  }

  #trimLog(): void {
    this.#trimmedCount += this.#changes.length - changesMax;
    this.#changes = this.#changes.slice(-changesMax);
  }
}
