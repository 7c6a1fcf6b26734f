// Finds the node and the address of each member of the Raft cluster. It reads the node rows, and falls back to the
// managers given at the start.

import type { Node } from "../../gen/skep/v1/objects.ts";
import { anyManager, type Store } from "../../store/index.ts";

/** A member of the Raft cluster. */
export interface KnownManager {
  readonly raftId: number;
  readonly nodeId: string;
  /** The host:port at which the manager is reached. */
  readonly addr: string;
}

export class Directory {
  readonly #store: Store;
  readonly #self: KnownManager;
  #peers: readonly KnownManager[];

  /** `peers` come from the answer to Join: the store is empty until the leader's first message. */
  constructor(self: KnownManager, peers: readonly KnownManager[], store: Store) {
    this.#store = store;
    this.#self = self;
    this.#peers = peers;
  }

  setPeers(peers: readonly KnownManager[]): void {
    this.#peers = peers;
  }

  addressOf(raftId: number): string | undefined {
    return this.#rowOf(raftId)?.manager?.addr ?? this.#fallback(raftId)?.addr;
  }

  nodeIdOf(raftId: number): string | undefined {
    return this.#rowOf(raftId)?.id ?? this.#fallback(raftId)?.nodeId;
  }

  /** `node`: a node's id, or a manager's raft id. */
  hostnameOf(node: string | number): string | undefined {
    const row = typeof node === "number" ? this.#rowOf(node) : this.#store.table("node").get(node);
    return row?.description?.hostname;
  }

  /** This manager, and every node that is or will be a member according to the node rows. */
  all(): readonly KnownManager[] {
    const known: KnownManager[] = [];
    for (const { id, manager } of this.#store.table("node").by("manager", anyManager)) {
      if (manager) known.push({ raftId: manager.raftId, nodeId: id, addr: manager.addr });
    }
    const self = this.#fallback(this.#self.raftId);
    const isListed = known.some(({ nodeId }) => nodeId === this.#self.nodeId);
    return isListed || self === undefined ? known : [...known, self];
  }

  #rowOf(raftId: number): Node | undefined {
    for (const node of this.#store.table("node").by("raft", String(raftId))) return node;
    return undefined;
  }

  /** Finds a manager that has no row. A removed member is unknown again, whatever the answer to Join said. */
  #fallback(raftId: number): KnownManager | undefined {
    const known = [this.#self, ...this.#peers].find((each) => each.raftId === raftId);
    if (known === undefined || this.#store.cluster?.removedRaftIds.includes(raftId)) return undefined;
    return known;
  }
}
