// Keeps the capacity of a slot that belongs on a home while it has no task there. Such a slot cannot go elsewhere, so a
// task that waits for capacity must not take its place during a restart, an update, a restore or a move.

import type { Task } from "../../gen/skep/v1/objects.ts";
import {
  claimGeneric,
  createdAtMs,
  isJob,
  isOnNode,
  isTerminal,
  isWanted,
  replacedIdOf,
  staleNodesOf,
  stateOf,
} from "../../model/index.ts";
import { boundVolumesOf, dataUserOf, slotKey, taskSpecOf, type View } from "../../store/index.ts";
import type { Needs } from "../decide/needs.ts";
import type { NodeInfo, Occupant } from "../decide/node-info.ts";
import type { NodeSet } from "../decide/node-set.ts";
import { lastPlacedTask } from "./history.ts";

type SlotOfService = Pick<Task, "serviceId" | "slot">;

/** By node, the task whose needs are kept free there for the slot. A *home* is the node that stores a volume. */
export function reservedRoomOf(view: View, { serviceId, slot }: SlotOfService): ReadonlyMap<string, Task> {
  const tasks = [...view.table("task").by("slot", slotKey(serviceId, slot, ""))];
  // A task that has ended is wanted until the orchestrator replaces it.
  const [current] = tasks
    .filter((task) => isWanted(task) && !(isTerminal(stateOf(task)) && isJob(taskSpecOf(view, task))))
    .sort((a, b) => createdAtMs(b) - createdAtMs(a));
  const service = view.table("service").get(serviceId);
  const room = new Map<string, Task>();
  if (current === undefined || service === undefined) return room;
  const last = lastPlacedTask(view, { id: "", serviceId, slot }) ?? (replacedIdOf(current) ? current : undefined);
  const next = { ...current, revision: service.revision };
  for (const row of last === undefined ? [] : boundVolumesOf(view, current)) {
    const { home, move, arrival } = row;
    // The slot last ran at home, and keeps what that task took. Otherwise it keeps what its next task will take, if no
    // placed task is left in its history, or if the data has moved here from its last node.
    if (last?.nodeId === home) room.set(home, last);
    else if (last === current ? current.nodeId === "" : staleNodesOf(row).includes(last?.nodeId ?? ""))
      room.set(home, next);
    if (move !== undefined && move.to !== home) room.set(move.to, next);
    // The data has just moved, and returns to its former home if the tasks cannot start on the new one.
    if (arrival !== undefined) room.set(arrival.from, next);
  }
  for (const task of tasks) if (isOnNode(task)) room.delete(task.nodeId);
  return room;
}

interface Reserved extends SlotOfService {
  readonly volumeIds: readonly string[];
  readonly occupants: readonly (readonly [NodeInfo, Occupant])[];
}

export interface ReservationsModules {
  readonly view: View;
  readonly nodes: NodeSet;
  readonly needsOf: (task: Task) => Needs;
  readonly onFreed: (info: NodeInfo) => void;
}

export class Reservations {
  readonly #modules: ReservationsModules;
  readonly #slots = new Map<string, Reserved>();
  readonly #slotsByVolume = new Map<string, Set<string>>();
  readonly #changed = new Map<string, SlotOfService>();

  constructor(modules: ReservationsModules) {
    this.#modules = modules;
  }

  /** A task of a slot that has local mounts has changed. */
  noteSlot({ serviceId, slot }: SlotOfService): void {
    if (slot > 0) this.#changed.set(keyOf({ serviceId, slot }), { serviceId, slot });
  }

  noteRemoved(task: SlotOfService): void {
    if (this.#slots.has(keyOf(task))) this.noteSlot(task);
  }

  noteVolume(id: string): void {
    for (const key of this.#slotsByVolume.get(id) ?? []) this.noteSlot(this.#slots.get(key) as Reserved);
  }

  /** Call it before any placement. */
  sync(): void {
    for (const [key, slot] of this.#changed) this.#syncSlot(key, slot);
    this.#changed.clear();
  }

  /** Lets `decide` use the capacity of the task's own slot. */
  without<T>(task: SlotOfService, decide: () => T): T {
    const { nodes } = this.#modules;
    const own = this.#slots.get(keyOf(task))?.occupants.filter(([info]) => nodes.get(info.id) === info) ?? [];
    for (const [, { taskId }] of own) nodes.vacate(taskId);
    try {
      return decide();
    } finally {
      for (const [info, occupant] of own) nodes.occupy(info, occupant);
    }
  }

  #syncSlot(key: string, slot: SlotOfService): void {
    const { view, nodes, onFreed } = this.#modules;
    const before = this.#slots.get(key);
    for (const [, { taskId }] of before?.occupants ?? []) nodes.vacate(taskId);
    for (const id of before?.volumeIds ?? []) {
      if (this.#slotsByVolume.get(id)?.delete(key) && this.#slotsByVolume.get(id)?.size === 0)
        this.#slotsByVolume.delete(id);
    }
    const wanted = [...view.table("task").by("slot", slotKey(slot.serviceId, slot.slot, ""))].filter(isWanted);
    const volumeIds = [...new Set(wanted.flatMap((task) => dataUserOf(view, task).data.map(({ id }) => id)))];
    const occupants = [...reservedRoomOf(view, slot)].flatMap(([nodeId, task]) => this.#occupy(key, nodeId, task));
    if (wanted.length === 0) this.#slots.delete(key);
    else this.#slots.set(key, { ...slot, volumeIds, occupants });
    for (const id of volumeIds)
      this.#slotsByVolume.set(id, (this.#slotsByVolume.get(id) ?? new Set<string>()).add(key));
    for (const [info, { needs }] of before?.occupants ?? [])
      if (!occupants.some(([now, occupant]) => now === info && occupant.needs === needs)) onFreed(info);
  }

  #occupy(key: string, nodeId: string, task: Task): Reserved["occupants"] {
    const { nodes, needsOf } = this.#modules;
    const info = nodes.get(nodeId);
    const needs = needsOf(task);
    if (info === undefined || needs.cpus + needs.memory + needs.hostPorts.length + needs.generic.length === 0)
      return [];
    const generic = claimGeneric(info.freeGeneric, needs.generic).claimed;
    // A placeholder takes the resources. It is not active, so it does not count as a task for spreading.
    const occupant = {
      taskId: `reserved ${key} ${nodeId}`,
      serviceId: task.serviceId,
      needs,
      generic,
      isActive: false,
    };
    nodes.occupy(info, occupant);
    return [[info, occupant]];
  }
}

function keyOf({ serviceId, slot }: SlotOfService): string {
  return `${serviceId} ${slot}`;
}
