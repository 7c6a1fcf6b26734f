// The rows of all overlay networks of this node. It applies the leader's changes and saves them in the journal.

import type { Gauge, Metrics } from "../../base/index.ts";
import type { KnownNetwork, NetworkPart, TaskAssignment } from "../../gen/skep/v1/dispatcher.ts";
import type { Journal } from "../journal.ts";
import type { LocalNetwork } from "../state.ts";
import { NetworkRows } from "./rows.ts";

export class NetworkSet {
  readonly #journal: Journal;
  readonly #count: Gauge;
  readonly #networks = new Map<string, NetworkRows>();
  /** The IDs of this node's *idle* tasks, which get no connections, whatever the leader's rows say. */
  readonly #idle = new Set<string>();

  constructor({ journal, metrics }: { readonly journal: Journal; readonly metrics: Metrics }) {
    this.#journal = journal;
    this.#count = metrics.gauge("skep_worker_networks", "Overlay networks this node takes part in.");
  }

  get byId(): ReadonlyMap<string, NetworkRows> {
    return this.#networks;
  }

  get digests(): readonly KnownNetwork[] {
    return [...this.#networks.values()].map(({ id, digest }) => ({ id, digest }));
  }

  load(saved: readonly LocalNetwork[]): void {
    for (const { id, head, rows } of saved) {
      const network = new NetworkRows(id, head, this.#idle);
      for (const bytes of rows) network.put(bytes);
      this.#networks.set(id, network);
    }
    this.#count.set(this.#networks.size);
  }

  /** Returns the ids of the networks whose rows differ from the manager's afterwards. */
  apply(parts: readonly NetworkPart[]): readonly string[] {
    const unequal = parts.filter((part) => !this.#applyPart(part)).map(({ networkId }) => networkId);
    this.#count.set(this.#networks.size);
    return unequal;
  }

  /** Takes a task out of load balancing, or puts it back. True if that changed one of its endpoints. */
  setIdle({ id, addresses }: TaskAssignment, isIdle: boolean): boolean {
    if (isIdle) this.#idle.add(id);
    else this.#idle.delete(id);
    return addresses.filter(({ networkId, ip }) => this.#networks.get(networkId)?.reconsider(ip)).length > 0;
  }

  clear(): void {
    for (const network of this.#networks.values()) this.#remove(network);
  }

  /** False when the rows differ from the manager's. */
  #applyPart(part: NetworkPart): boolean {
    const { networkId: id, head } = part;
    const known = this.#networks.get(id);
    if (part.gone) {
      if (known) this.#remove(known);
      return true;
    }
    // The *head* has the network's own settings, and each *row* is a service or an endpoint. An unknown network needs a
    // head.
    const network = known ?? (head && new NetworkRows(id, head, this.#idle));
    if (!network) return false;
    this.#networks.set(id, network);
    const { put, removed, isEqual } = network.apply(part);
    this.#journal.write({ kind: "network", id, head: network.head, put, removed });
    return isEqual;
  }

  #remove(network: NetworkRows): void {
    this.#networks.delete(network.id);
    this.#journal.write({ kind: "network", id: network.id, head: undefined, put: [], removed: network.keys });
  }
}
