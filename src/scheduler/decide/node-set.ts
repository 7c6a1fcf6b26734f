// All nodes with the tasks on them, kept up to date change by change.

import type { Node } from "../../gen/skep/v1/objects.ts";
import type { View } from "../../store/index.ts";
import { Census, type CensusSource } from "../affinity/census.ts";
import { Failures } from "./failures.ts";
import { LostPaths } from "./lost-paths.ts";
import { NodeInfo, type Occupant } from "./node-info.ts";
import { StackZones } from "./zones.ts";

export class NodeSet {
  readonly failures = new Failures();
  /** Counts each service's tasks by node or label value, for affinity rules. */
  readonly census: Census;
  /**
   * Finds the zone with a stack's data. Undefined without a view of the store. A dry run replaces it with one that
   * reads its own uncommitted writes.
   */
  zones: StackZones | undefined;
  /** It rises whenever a node or its tasks change. */
  changes = 0;
  readonly #infos = new Map<string, NodeInfo>();
  /** The nodes with active tasks of each service. */
  readonly #holders = new Map<string, Set<NodeInfo>>();
  /** The node of each task. */
  readonly #nodeByTask = new Map<string, NodeInfo>();
  #lostPaths: LostPaths | undefined;

  constructor(homes: CensusSource["homes"] = () => [], view?: View) {
    this.zones = view && new StackZones(view, this);
    const tasks = (id: string) => Array.from(this.holders(id) ?? [], (info) => [info.node, info.countOf(id)] as const);
    this.census = new Census({ tasks, homes });
  }

  get size(): number {
    return this.#infos.size;
  }

  /** The pairs of nodes that cannot reach each other in their overlay networks. */
  get lostPaths(): LostPaths {
    return (this.#lostPaths ??= new LostPaths(this.all()));
  }

  get(nodeId: string): NodeInfo | undefined {
    return this.#infos.get(nodeId);
  }

  all(): Iterable<NodeInfo> {
    return this.#infos.values();
  }

  /** The nodes with active tasks of a service. */
  holders(serviceId: string): ReadonlySet<NodeInfo> | undefined {
    return this.#holders.get(serviceId);
  }

  /** A new node, or a new row of a known one. */
  put(node: Node): NodeInfo {
    this.changes += 1;
    this.census.forgetAll();
    this.#lostPaths = undefined;
    this.zones?.nodesChanged();
    const known = this.#infos.get(node.id);
    if (known !== undefined) known.replaceWith(node);
    const info = known ?? new NodeInfo(node);
    if (known === undefined) this.#infos.set(node.id, info);
    return info;
  }

  delete(nodeId: string): void {
    const info = this.#infos.get(nodeId);
    if (info === undefined) return;
    for (const taskId of [...info.occupants.keys()]) this.vacate(taskId);
    this.census.forgetAll();
    this.#lostPaths = undefined;
    this.zones?.nodesChanged();
    this.changes += 1;
    info.leave();
    this.#infos.delete(nodeId);
    this.failures.forgetNode(info);
  }

  nodeOfTask(taskId: string): NodeInfo | undefined {
    return this.#nodeByTask.get(taskId);
  }

  /** Puts a task on a node, and takes it off the node where it was before. */
  occupy(info: NodeInfo, occupant: Occupant): void {
    this.vacate(occupant.taskId);
    this.changes += 1;
    info.add(occupant);
    this.#nodeByTask.set(occupant.taskId, info);
    if (!occupant.isActive) return;
    this.#holders.set(occupant.serviceId, (this.#holders.get(occupant.serviceId) ?? new Set()).add(info));
    this.census.add(occupant.serviceId, info.node, 1);
  }

  /** Takes a task off its node, and returns the node. */
  vacate(taskId: string): NodeInfo | undefined {
    const info = this.#nodeByTask.get(taskId);
    if (info === undefined) return undefined;
    const { serviceId = "", isActive = false } = info.occupants.get(taskId) ?? {};
    if (isActive) this.census.add(serviceId, info.node, -1);
    this.changes += 1;
    info.remove(taskId);
    this.#nodeByTask.delete(taskId);
    const holders = this.#holders.get(serviceId);
    if (info.countOf(serviceId) === 0) holders?.delete(info);
    if (holders?.size === 0) this.#holders.delete(serviceId);
    return info;
  }

  /** Counts a task's failure on the node. `key` names the task's service and revision. */
  fail(nodeId: string, key: string, atMs: number, backoffMs = 0): void {
    const info = this.#infos.get(nodeId);
    if (info) this.failures.add(info, key, atMs, backoffMs);
  }
}
