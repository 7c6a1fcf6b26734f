// The scheduler's record of one node: its free resources, its tasks, and recent failures there.

import { type Node, NodeState } from "../../gen/skep/v1/objects.ts";
import { type GenericResource, NodeAvailability } from "../../gen/skep/v1/specs.ts";
import { withoutGeneric } from "../../model/index.ts";
import type { Needs } from "./needs.ts";

/** A task that occupies a node until its observed state has passed RUNNING. */
export interface Occupant {
  readonly taskId: string;
  readonly serviceId: string;
  readonly needs: Needs;
  /** The generic resources that the task got. */
  readonly generic: readonly GenericResource[];
  /**
   * Whether the task is wanted. Only then does it count for spreading; a task that was told to stop still holds
   * resources.
   */
  readonly isActive: boolean;
  /**
   * The task is active, but a stop-first update stops it once its replacement is prepared. It counts against the limit
   * of replicas per node, but not for spreading.
   */
  readonly isGivingWay?: boolean;
}

export class NodeInfo {
  readonly id: string;
  node: Node;
  isReady: boolean;
  freeCpus = 0;
  freeMemory = 0;
  freeGeneric: readonly GenericResource[] = [];
  /**
   * Decides between nodes with equal task counts; more is better. Free thousandths of a core plus free memory in units
   * of 4 MiB.
   */
  freeScore = 0;
  /** Active tasks. */
  total = 0;
  /** Active tasks per service. */
  readonly services = new Map<string, number>();
  /** The active tasks that give way, in all and per service. */
  #givingWayTotal = 0;
  #givingWay: Map<string, number> | undefined;
  /** Host ports in use, with the number of tasks on each: during an update there may be two. */
  readonly hostPorts = new Map<string, number>();
  readonly occupants = new Map<string, Occupant>();

  constructor(node: Node) {
    this.id = node.id;
    this.node = node;
    this.isReady = acceptsTasks(node);
    this.#recount();
  }

  /** Takes over a new row of the node. */
  replaceWith(node: Node): void {
    const previous = this.node;
    this.node = node;
    this.isReady = acceptsTasks(node);
    if (node.description?.resources !== previous.description?.resources) this.#recount();
  }

  /** Call it when the node is removed. A caller that still holds this record then finds that the node takes no task. */
  leave(): void {
    this.isReady = false;
  }

  add(occupant: Occupant): void {
    this.occupants.set(occupant.taskId, occupant);
    this.#count(occupant, 1);
    if (occupant.generic.length > 0) this.freeGeneric = withoutGeneric(this.freeGeneric, occupant.generic);
  }

  remove(taskId: string): void {
    const occupant = this.occupants.get(taskId);
    if (occupant === undefined) return;
    this.occupants.delete(taskId);
    this.#count(occupant, -1);
    if (occupant.generic.length > 0) this.#recountGeneric();
  }

  /** A copy for a trial, without these tasks. */
  without(taskIds: readonly string[]): NodeInfo {
    const copy = new NodeInfo(this.node);
    for (const occupant of this.occupants.values()) if (!taskIds.includes(occupant.taskId)) copy.add(occupant);
    return copy;
  }

  countOf(serviceId: string): number {
    return this.services.get(serviceId) ?? 0;
  }

  /** The active tasks of the service that are meant to stay. */
  stayingOf(serviceId: string): number {
    return this.countOf(serviceId) - (this.#givingWay?.get(serviceId) ?? 0);
  }

  get staying(): number {
    return this.total - this.#givingWayTotal;
  }

  #count(occupant: Occupant, by: 1 | -1): void {
    const { needs } = occupant;
    this.freeCpus -= by * needs.cpus;
    this.freeMemory -= by * needs.memory;
    this.#score();
    for (const port of needs.hostPorts) addTo(this.hostPorts, port, by);
    if (!occupant.isActive) return;
    this.total += by;
    addTo(this.services, occupant.serviceId, by);
    if (!occupant.isGivingWay) return;
    this.#givingWayTotal += by;
    this.#givingWay ??= new Map();
    addTo(this.#givingWay, occupant.serviceId, by);
  }

  #recount(): void {
    const offered = this.node.description?.resources;
    this.freeCpus = offered?.nanoCpus ?? 0;
    this.freeMemory = offered?.memoryBytes ?? 0;
    for (const { needs } of this.occupants.values()) {
      this.freeCpus -= needs.cpus;
      this.freeMemory -= needs.memory;
    }
    this.#score();
    this.#recountGeneric();
  }

  #recountGeneric(): void {
    let free = this.node.description?.resources?.generic ?? [];
    for (const { generic } of this.occupants.values()) free = withoutGeneric(free, generic);
    this.freeGeneric = free;
  }

  #score(): void {
    this.freeScore = ((this.freeCpus / 1e6) | 0) + ((this.freeMemory / 2 ** 22) | 0);
  }
}

/** Whether the node is READY and ACTIVE, and both its daemon and its engine answer. */
export function acceptsTasks(node: Node): boolean {
  return (
    node.status?.state === NodeState.READY &&
    !node.status.suspended &&
    (node.spec?.availability ?? NodeAvailability.ACTIVE) === NodeAvailability.ACTIVE
  );
}

/** Whether the node would take tasks if it were not paused. */
export function isOnlyPaused({ status, spec }: Node): boolean {
  return status?.state === NodeState.READY && !status.suspended && spec?.availability === NodeAvailability.PAUSE;
}

function addTo(counts: Map<string, number>, key: string, by: number): void {
  const count = (counts.get(key) ?? 0) + by;
  if (count > 0) counts.set(key, count);
  else counts.delete(key);
}
