// Which ready nodes cannot reach each other in their overlay networks. A path is lost if either end says so.

import { NodeState } from "../../gen/skep/v1/objects.ts";
import { lostPeersOf, overlayHostOf } from "../../model/index.ts";
import type { NodeInfo } from "./node-info.ts";

export class LostPaths {
  readonly #ready: readonly NodeInfo[];
  readonly #peers = new Map<NodeInfo, Set<NodeInfo>>();

  constructor(nodes: Iterable<NodeInfo>) {
    this.#ready = [...nodes].filter(({ node }) => node.status?.state === NodeState.READY);
    const reporting = this.#ready.filter(({ node }) => lostPeersOf(node).length > 0);
    const byAddress = Map.groupBy(reporting.length > 0 ? this.#ready : [], ({ node }) => overlayHostOf(node));
    for (const info of reporting) {
      for (const peer of lostPeersOf(info.node).flatMap((address) => byAddress.get(address) ?? [])) {
        this.#peers.getOrInsertComputed(info, () => new Set()).add(peer);
        this.#peers.getOrInsertComputed(peer, () => new Set()).add(info);
      }
    }
  }

  get isEmpty(): boolean {
    return this.#peers.size === 0;
  }

  /**
   * The number of peers that the node cannot reach, so lower is better. If that is half of the swarm or more, a worker
   * gets half a point more, so that managers win a tie.
   */
  scoreOf(info: NodeInfo): number {
    const count = this.#peers.get(info)?.size ?? 0;
    return count + (2 * count >= this.#ready.length && !info.node.manager ? 0.5 : 0);
  }

  /**
   * The nodes that can take a task from `old` without losing a client: each node that reaches `old` reaches them too.
   */
  successorsOf(old: NodeInfo): ReadonlySet<NodeInfo> {
    const wasLost = (peer: NodeInfo): boolean => this.#peers.get(old)?.has(peer) ?? false;
    return new Set(this.#ready.filter((info) => [...(this.#peers.get(info) ?? [])].every(wasLost)));
  }
}
