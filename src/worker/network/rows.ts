// The rows of one overlay network on this node, and their digest.

import {
  type NetworkEndpoint,
  type NetworkHead,
  type NetworkPart,
  NetworkRow,
  type NetworkService,
} from "../../gen/skep/v1/dispatcher.js";
import { networkDigest, networkRowHash, networkRowKey } from "../../model/index.js";

/** The rows that a part changed, for the node's memory: keys and encoded rows. */
export interface RowsChange {
  readonly put: readonly (readonly [key: string, bytes: Uint8Array])[];
  readonly removed: readonly string[];
}

/** A network, as far as the kernel's tables depend on it. */
export interface KnownNetwork {
  readonly head: NetworkHead;
  endpoints(): Iterable<NetworkEndpoint>;
  services(): Iterable<NetworkService>;
}

interface HeldRow {
  readonly row: NetworkRow;
  readonly hash: number;
}

export class NetworkRows {
  readonly id: string;
  #head: NetworkHead;
  #digest = 0;
  /** False once the digest differed from the manager's: then all rows are needed again. */
  #isSure = true;
  readonly #rows = new Map<string, HeldRow>();
  /** The number of each task's addresses in this network. */
  readonly #addresses = new Map<string, number>();
  #version = 0;

  constructor(id: string, head: NetworkHead) {
    this.id = id;
    this.#head = head;
  }

  get head(): NetworkHead {
    return this.#head;
  }

  /** The digest that managers compare; 0 = unsure. */
  get digest(): number {
    return this.#isSure ? this.#digest : 0;
  }

  /** Grows with each change. */
  get version(): number {
    return this.#version;
  }

  /** The number of a task's addresses here. */
  endpointsOf(taskId: string): number {
    return this.#addresses.get(taskId) ?? 0;
  }

  *services(): Generator<NetworkService, void, undefined> {
    for (const { row } of this.#rows.values()) if (row.row?.$case === "service") yield row.row.value;
  }

  *endpoints(): Generator<NetworkEndpoint, void, undefined> {
    for (const { row } of this.#rows.values()) if (row.row?.$case === "endpoint") yield row.row.value;
  }

  /** Applies a part. `isEqual`: the rows now equal the manager's. */
  apply(part: NetworkPart): RowsChange & { readonly isEqual: boolean } {
    this.#head = part.head ?? this.#head;
    const put = part.rows.map((bytes) => [this.put(bytes), bytes] as const);
    const kept = new Set(part.whole ? put.map(([key]) => key) : []);
    const removed = part.whole ? [...this.#rows.keys()].filter((key) => !kept.has(key)) : part.removed;
    for (const key of removed) this.#remove(key);
    this.#isSure = this.#digest === part.digest;
    return { put, removed, isEqual: this.#isSure };
  }

  /** Returns the row's key. */
  put(bytes: Uint8Array): string {
    const row = NetworkRow.decode(bytes);
    const key = networkRowKey(row);
    const hash = networkRowHash(bytes);
    this.#digest = networkDigest(this.#digest, hash, this.#rows.get(key)?.hash);
    this.#count(this.#rows.get(key)?.row, -1);
    this.#rows.set(key, { row, hash });
    this.#count(row, 1);
    return key;
  }

  get keys(): readonly string[] {
    return [...this.#rows.keys()];
  }

  #count(row: NetworkRow | undefined, by: number): void {
    this.#version += 1;
    if (row?.row?.$case !== "endpoint") return;
    const { taskId } = row.row.value;
    const count = this.endpointsOf(taskId) + by;
    if (count > 0) this.#addresses.set(taskId, count);
    else this.#addresses.delete(taskId);
  }

  #remove(key: string): void {
    const held = this.#rows.get(key);
    if (!held) return;
    this.#digest = networkDigest(this.#digest, 0, held.hash);
    this.#rows.delete(key);
    this.#count(held.row, -1);
  }
}
