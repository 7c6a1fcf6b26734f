// All nodes with the tasks on them, kept up to date change by change, and the ways to find the best node for a task.

import type { Node } from "../../gen/skep/v1/objects.js";
import { Attributes } from "./attributes.js";
import { ChangeLog } from "./change-log.js";
import { Failures } from "./failures.js";
import type { Filter } from "./filters.js";
import type { Asked, Needs } from "./needs.js";
import { NodeIndex } from "./node-index.js";
import { NodeInfo, type Occupant } from "./node-info.js";

/**
 * The maximum number of nodes that all indexes together hold, per node of the cluster and in any case. The index unused
 * for longest goes first.
 */
const indexedPerNodeMax = 16;
const indexedMin = 200_000;
/** The limits between the ways of finding nodes. */
export interface NodeSetOptions {
  /** Up to this many nodes are checked one by one, without an index. */
  readonly fewMax: number;
  /** A service on more nodes than this has its own index, which sorts by the service's own tasks. */
  readonly holdersMax: number;
}
const defaults: NodeSetOptions = { fewMax: 32, holdersMax: 512 };

/**
 * The maximum number of equality constraints of one service that are looked up in an index. The others are only
 * checked.
 */
const lookedUpMax = 8;

/** What an index is chosen by: the needs of one revision of one service. */
export interface IndexAsk extends Asked {
  readonly key: string;
  readonly filters: readonly Filter[];
}

export class NodeSet {
  readonly failures = new Failures();
  readonly #options: NodeSetOptions;
  readonly #infos = new Map<string, NodeInfo>();
  readonly #changeLog = new ChangeLog();
  readonly #attributes = new Attributes(() => this.#infos.values());
  readonly #indexes = new Map<string, NodeIndex>();
  #uses = 0;
  /** The nodes with active tasks of each service. A single node is stored without a set. */
  readonly #holders = new Map<string, NodeInfo | Set<NodeInfo>>();
  /** The node of each task. */
  readonly #places = new Map<string, NodeInfo>();

  constructor(options: NodeSetOptions = defaults) {
    this.#options = options;
  }

  get size(): number {
    return this.#infos.size;
  }

  get(nodeId: string): NodeInfo | undefined {
    return this.#infos.get(nodeId);
  }

  all(): Iterable<NodeInfo> {
    return this.#infos.values();
  }

  /** The nodes with active tasks of a service. */
  holders(serviceId: string): ReadonlySet<NodeInfo> {
    const holders = this.#holders.get(serviceId);
    return holders instanceof NodeInfo ? new Set([holders]) : (holders ?? nobody);
  }

  /** Prepares the data for `few`, `ownsIndex` and `index`, reading at most `budget` nodes; true once it is complete. */
  prepare(ask: IndexAsk, budget: number): boolean {
    for (const { key } of lookedUp(ask.needs)) if (!this.#attributes.prepare(key, budget)) return false;
    return this.few(ask.needs) !== undefined || this.index(ask).prepare(budget);
  }

  /** All nodes that could satisfy the constraints, if they are few. */
  few(needs: Needs): ReadonlySet<NodeInfo> | undefined {
    const nodes = this.#fewest(needs);
    return nodes !== undefined && nodes.size <= this.#options.fewMax ? nodes : undefined;
  }

  /** Whether the service runs on so many nodes that it has its own index. */
  ownsIndex(serviceId: string): boolean {
    const holders = this.#holders.get(serviceId);
    return holders instanceof Set && holders.size > this.#options.holdersMax;
  }

  /** The index for such tasks; made if there is none. It is complete once `prepare` has returned true. */
  index(ask: IndexAsk): NodeIndex {
    const { needs, serviceId, filters, key } = ask;
    const isOwn = this.ownsIndex(serviceId);
    const name = isOwn ? `own ${key}` : needs.classKey;
    this.#uses += 1;
    const known = this.#indexes.get(name);
    if (known) {
      known.usedAt = this.#uses;
      return known;
    }
    // The limit of replicas is not checked here: nodes without tasks of the service pass it, and the others are checked
    // one by one.
    const checked = isOwn ? filters : filters.filter((filter) => filter.name !== "max replicas");
    const passes = (info: NodeInfo): boolean => checked.every((filter) => filter.passes(info, ask));
    const options = { passes, serviceId: isOwn ? serviceId : undefined, spread: needs.spread };
    const made = new NodeIndex(options, this.#changeLog, () => this.#fewest(needs) ?? this.#infos.values());
    made.usedAt = this.#uses;
    this.#evict();
    this.#indexes.set(name, made);
    return made;
  }

  /** A new node, or a new row of a known one. */
  put(node: Node): NodeInfo {
    const known = this.#infos.get(node.id);
    if (known !== undefined) known.become(node);
    const info = known ?? new NodeInfo(node);
    if (known === undefined) this.#infos.set(node.id, info);
    this.#attributes.put(info);
    this.#changeLog.add(info, this.size);
    return info;
  }

  delete(nodeId: string): void {
    const info = this.#infos.get(nodeId);
    if (info === undefined) return;
    for (const taskId of [...info.occupants.keys()]) this.vacate(taskId);
    info.leave();
    this.#infos.delete(nodeId);
    this.#attributes.delete(info);
    this.failures.forgetNode(info);
    this.#changeLog.add(info, this.size);
  }

  placeOf(taskId: string): NodeInfo | undefined {
    return this.#places.get(taskId);
  }

  /** Puts a task on a node, and takes it off the node where it was before. */
  occupy(info: NodeInfo, occupant: Occupant): void {
    this.vacate(occupant.taskId);
    info.add(occupant);
    this.#places.set(occupant.taskId, info);
    if (!occupant.isActive) return;
    const holders = this.#holders.get(occupant.serviceId);
    if (holders === undefined) this.#holders.set(occupant.serviceId, info);
    else if (holders instanceof Set) holders.add(info);
    else if (holders !== info) this.#holders.set(occupant.serviceId, new Set([holders, info]));
  }

  /** Takes a task off its node, and returns the node. */
  vacate(taskId: string): NodeInfo | undefined {
    const info = this.#places.get(taskId);
    if (info === undefined) return undefined;
    const serviceId = info.occupants.get(taskId)?.serviceId ?? "";
    info.remove(taskId);
    this.#places.delete(taskId);
    if (info.countOf(serviceId) === 0) this.#letGo(serviceId, info);
    this.#changeLog.add(info, this.size);
    return info;
  }

  fail(nodeId: string, key: string, atMs: number, backoffMs = 0): void {
    const info = this.#infos.get(nodeId);
    if (info) this.failures.add(info, key, atMs, backoffMs);
  }

  #letGo(serviceId: string, info: NodeInfo): void {
    const holders = this.#holders.get(serviceId);
    if (holders === info) this.#holders.delete(serviceId);
    else if (holders instanceof Set && holders.delete(info) && holders.size === 0) this.#holders.delete(serviceId);
  }

  /** The smallest set of nodes that one equality constraint leaves; undefined if there is no such constraint. */
  #fewest(needs: Needs): ReadonlySet<NodeInfo> | undefined {
    let fewest: ReadonlySet<NodeInfo> | undefined;
    for (const { key, value } of lookedUp(needs)) {
      const nodes = this.#attributes.nodesWith(key, value);
      if (fewest === undefined || nodes.size < fewest.size) fewest = nodes;
    }
    return fewest;
  }

  #evict(): void {
    const max = Math.max(indexedMin, indexedPerNodeMax * this.size) - this.size;
    let total = 0;
    for (const index of this.#indexes.values()) total += index.size;
    if (total <= max) return;
    for (const [name, index] of [...this.#indexes].sort(([, a], [, b]) => a.usedAt - b.usedAt)) {
      if (total <= max) return;
      total -= index.size;
      this.#indexes.delete(name);
    }
  }
}

const nobody: ReadonlySet<NodeInfo> = new Set();

/** The equality constraints that are looked up in an index. */
function lookedUp(needs: Needs): Needs["constraints"] {
  return needs.equalities.length > lookedUpMax ? needs.equalities.slice(0, lookedUpMax) : needs.equalities;
}
