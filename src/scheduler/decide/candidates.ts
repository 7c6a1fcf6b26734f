// The nodes that may take a group's next task, best first. After each placement the node that was used comes back with
// its new counts.

import { spreadPath } from "../../model/index.js";
import { NodeHeap, type Order } from "./heap.js";
import type { LazyHeap } from "./lazy-heap.js";
import { pathSeparator } from "./node-index.js";
import type { NodeInfo } from "./node-info.js";
import type { IndexAsk, NodeSet } from "./node-set.js";

export interface Candidates {
  peek(): NodeInfo | undefined;
  /** Takes out the best node. */
  take(): NodeInfo | undefined;
  /** Returns a node that took a task and still passes the filters. */
  giveBack(info: NodeInfo): void;
}

export interface Ask extends IndexAsk {
  readonly nowMs: number;
  readonly among?: ReadonlySet<NodeInfo> | undefined;
}

export function passesAll(info: NodeInfo, ask: Pick<Ask, "needs" | "serviceId" | "filters">): boolean {
  for (const filter of ask.filters) if (!filter.passes(info, ask)) return false;
  return true;
}

/**
 * Orders nodes, best first: fewer failures where there were many, fewer tasks of this service, fewer
 * tasks in all. Then Skep adds: more free resources, then the lower id, so that the order is deterministic.
 */
export function preference(serviceId: string, penalties: ReadonlyMap<NodeInfo, number>): Order {
  const byCounts: Order = (a, b) =>
    a.countOf(serviceId) - b.countOf(serviceId) ||
    a.total - b.total ||
    b.freeScore - a.freeScore ||
    (a.id < b.id ? -1 : 1);
  if (penalties.size === 0) return byCounts;
  return (a, b) => (penalties.get(a) ?? 0) - (penalties.get(b) ?? 0) || byCounts(a, b);
}

/**
 * All candidates of a group, by their place in the tree of its placement preferences. Without preferences that place is
 * "".
 */
export interface Leaves {
  readonly order: Order;
  readonly byPath: ReadonlyMap<string, Leaf>;
  /** Returns to the indexes the nodes that were taken from them. */
  close(): void;
}

/**
 * Finds the candidates without a look at all nodes. If few nodes can match, each is checked. Otherwise only nodes with
 * tasks or failures of the service are checked, and the others come from the index as needed.
 */
export function openLeaves(set: NodeSet, ask: Ask): Leaves {
  while (!set.prepare(ask, Number.POSITIVE_INFINITY));
  const penalties = set.failures.penalties(ask.key, ask.nowMs);
  const order = preference(ask.serviceId, penalties);
  const few = ask.among ?? set.few(ask.needs);
  const index = few === undefined ? set.index(ask) : undefined;
  const special = few ?? specialNodes(set, ask, penalties);
  const looked = lookAt(special, ask);
  const byPath = new Map<string, Leaf>();
  for (const path of new Set([...(index?.leaves.keys() ?? []), ...looked.keys()])) {
    byPath.set(path, new Leaf(order, looked.get(path) ?? none, index?.leaves.get(path), special));
  }
  return { order, byPath, close: () => byPath.forEach((leaf) => leaf.close()) };
}

const none: readonly NodeInfo[] = [];
const nobody: ReadonlySet<NodeInfo> = new Set();

/**
 * Nodes whose rank for these tasks differs from their rank in the index. It is a copy: placing tasks adds to the set's
 * own.
 */
function specialNodes(set: NodeSet, ask: Ask, penalties: ReadonlyMap<NodeInfo, number>): ReadonlySet<NodeInfo> {
  const holders = set.ownsIndex(ask.serviceId) ? nobody : set.holders(ask.serviceId);
  if (penalties.size === 0) return holders.size === 0 ? nobody : new Set(holders);
  return new Set([...holders, ...penalties.keys()]);
}

/** The nodes that pass the filters, by their place in the tree. */
function lookAt(infos: ReadonlySet<NodeInfo>, ask: Ask): ReadonlyMap<string, readonly NodeInfo[]> {
  const byPath = new Map<string, NodeInfo[]>();
  for (const info of infos) {
    if (!passesAll(info, ask)) continue;
    const path = spreadPath(info.node, ask.needs.spread).join(pathSeparator);
    const nodes = byPath.get(path);
    if (nodes) nodes.push(info);
    else byPath.set(path, [info]);
  }
  return byPath;
}

/** The candidates at one place of the tree: some are sorted here, the others come from an index. */
export class Leaf implements Candidates {
  readonly #order: Order;
  readonly #sorted: NodeHeap;
  readonly #indexed: LazyHeap | undefined;
  /** Nodes that are sorted here, so they are skipped in the index. */
  readonly #special: ReadonlySet<NodeInfo>;
  /** Nodes that were taken from the index: from then on they are sorted here too. */
  #taken: Set<NodeInfo> | undefined;
  /** Nodes that are removed from the index until `close`. */
  #aside: NodeInfo[] | undefined;

  constructor(
    order: Order,
    sorted: readonly NodeInfo[],
    indexed: LazyHeap | undefined,
    special: ReadonlySet<NodeInfo>,
  ) {
    this.#order = order;
    this.#sorted = new NodeHeap(order, sorted);
    this.#indexed = indexed;
    this.#special = special;
  }

  peek(): NodeInfo | undefined {
    const used = this.#sorted.peek();
    const next = this.#nextIndexed();
    if (used === undefined || next === undefined) return used ?? next;
    return this.#order(used, next) < 0 ? used : next;
  }

  take(): NodeInfo | undefined {
    const best = this.peek();
    if (best === undefined) return undefined;
    if (best === this.#sorted.peek()) this.#sorted.pop();
    else this.#taken = (this.#taken ?? new Set<NodeInfo>()).add(best);
    return best;
  }

  giveBack(info: NodeInfo): void {
    this.#sorted.push(info);
  }

  close(): void {
    for (const info of this.#aside ?? none) this.#indexed?.update(info);
  }

  /** A node that took a task sinks in the index. Only if it stays on top must it be put aside. */
  #nextIndexed(): NodeInfo | undefined {
    for (;;) {
      const next = this.#indexed?.peek();
      if (next === undefined || !(this.#special.has(next) || this.#taken?.has(next))) return next;
      this.#indexed?.remove(next);
      this.#aside ??= [];
      this.#aside.push(next);
    }
  }
}
