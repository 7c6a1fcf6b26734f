// The rows of one overlay network on this node, and their digest.

import {
  EndpointState,
  type NetworkEndpoint,
  type NetworkHead,
  type NetworkPart,
  NetworkRow,
  type NetworkService,
} from "../../gen/skep/v1/dispatcher.ts";
import { networkDigest, networkRowHash, networkRowKey } from "../../model/index.ts";
import { EndpointIndex } from "./endpoint-index.ts";

/** The rows that a *part*, the leader's update for one network, has changed. They are encoded, for the node's disk. */
export interface RowsChange {
  readonly put: readonly (readonly [key: string, bytes: Uint8Array])[];
  readonly removed: readonly string[];
}

/** A network, as far as the kernel's tables depend on it. */
export interface KnownNetwork {
  readonly head: NetworkHead;
  readonly index: Omit<EndpointIndex, "replace" | "setUnreachable">;
  endpoints(): Iterable<NetworkEndpoint>;
  services(): Iterable<NetworkService>;
}

interface KnownRow {
  /** The row as the leader sent it. */
  readonly sent: NetworkRow;
  /** The row as this node uses it. */
  readonly row: NetworkRow;
  readonly hash: number;
}

/**
 * A *row* is one service or one endpoint of the network, and the *head* has the network's own settings. The digest is a
 * hash of all rows, by which the leader and the node notice that they differ.
 */
export class NetworkRows {
  readonly id: string;
  readonly index = new EndpointIndex();
  #head: NetworkHead;
  #digest = 0;
  /** False once the digest differed from the manager's: then all rows are needed again. */
  #matchesManager = true;
  readonly #rows = new Map<string, KnownRow>();
  readonly #services = new Map<string, NetworkService>();
  /** The number of each task's addresses in this network. */
  readonly #addresses = new Map<string, number>();
  readonly #idle: ReadonlySet<string>;
  #version = 0;

  /** `idle`: the tasks of this node that get no connections, whatever their rows say. */
  constructor(id: string, head: NetworkHead, idle: ReadonlySet<string> = new Set()) {
    this.#idle = idle;
    this.id = id;
    this.#head = head;
  }

  get head(): NetworkHead {
    return this.#head;
  }

  /** The digest that managers compare; 0 = unsure. */
  get digest(): number {
    return this.#matchesManager ? this.#digest : 0;
  }

  /** Grows with each change. */
  get version(): number {
    return this.#version;
  }

  /** The number of a task's addresses here. */
  endpointsOf(taskId: string): number {
    return this.#addresses.get(taskId) ?? 0;
  }

  endpointAt(ip: string): NetworkEndpoint | undefined {
    return endpointOf(this.#rows.get(ip));
  }

  services(): Iterable<NetworkService> {
    return this.#services.values();
  }

  *endpoints(): Generator<NetworkEndpoint, void, undefined> {
    for (const { row } of this.#rows.values()) if (row.row?.$case === "endpoint") yield row.row.value;
  }

  /** Applies a part. `isEqual`: the rows now equal the manager's. */
  apply(part: NetworkPart): RowsChange & { readonly isEqual: boolean } {
    this.#head = part.head ?? this.#head;
    const put = part.rows.map((bytes) => [this.put(bytes), bytes] as const);
    // A whole part replaces all rows, so any row that it lacks is removed.
    const kept = new Set(part.whole ? put.map(([key]) => key) : []);
    const removed = part.whole ? [...this.#rows.keys()].filter((key) => !kept.has(key)) : part.removed;
    for (const key of removed) this.#replace(key, undefined);
    this.#matchesManager = this.#digest === part.digest;
    return { put, removed, isEqual: this.#matchesManager };
  }

  /** Returns the row's key. */
  put(bytes: Uint8Array): string {
    const row = NetworkRow.decode(bytes);
    const key = networkRowKey(row);
    this.#replace(key, { sent: row, row: this.#used(row), hash: networkRowHash(bytes) });
    return key;
  }

  /** The task with this address entered or left the idle tasks. True if that changed its endpoint. */
  reconsider(ip: string): boolean {
    const known = this.#rows.get(ip);
    if (!known) return false;
    const after = { ...known, row: this.#used(known.sent) };
    if (endpointOf(after)?.state === endpointOf(known)?.state) return false;
    this.#replace(ip, after);
    return true;
  }

  /** The peers to which this node's packets are lost. True if they changed. */
  setUnreachable(hosts: ReadonlySet<string>, forLong?: ReadonlySet<string>): boolean {
    const isChanged = this.index.setUnreachable(hosts, forLong);
    if (isChanged) this.#version += 1;
    return isChanged;
  }

  /** The row as this node uses it. An idle task does not serve, even if the leader says that it does. */
  #used(sent: NetworkRow): NetworkRow {
    if (sent.row?.$case !== "endpoint") return sent;
    const endpoint = sent.row.value;
    if (endpoint.state !== EndpointState.SERVING || !this.#idle.has(endpoint.taskId)) return sent;
    return { row: { $case: "endpoint", value: { ...endpoint, state: EndpointState.IDLE } } };
  }

  get keys(): readonly string[] {
    return [...this.#rows.keys()];
  }

  #replace(key: string, after: KnownRow | undefined): void {
    const before = this.#rows.get(key);
    this.#version += 1;
    this.#digest = networkDigest(this.#digest, after?.hash ?? 0, before?.hash);
    if (after) this.#rows.set(key, after);
    else this.#rows.delete(key);
    if (after?.row.row?.$case === "service") this.#services.set(key, after.row.row.value);
    else this.#services.delete(key);
    this.index.replace(endpointOf(before), endpointOf(after));
    this.#count(endpointOf(before), -1);
    this.#count(endpointOf(after), 1);
  }

  #count(endpoint: NetworkEndpoint | undefined, by: number): void {
    if (!endpoint) return;
    const count = this.endpointsOf(endpoint.taskId) + by;
    if (count > 0) this.#addresses.set(endpoint.taskId, count);
    else this.#addresses.delete(endpoint.taskId);
  }
}

function endpointOf(known: KnownRow | undefined): NetworkEndpoint | undefined {
  return known?.row.row?.$case === "endpoint" ? known.row.row.value : undefined;
}
