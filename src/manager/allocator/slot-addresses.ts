// Reserves the IP address of an ended task for its replacement, which is waiting for one in a full network (R-1113).
// The reservations are only in memory. A new leader rebuilds them from the waiting tasks.

import { type Network, type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import { isWanted, replacedIdOf, stateOf } from "../../model/index.ts";
import { networkIdsOf, slotKeyOf, taskSpecOf, type View } from "../../store/index.ts";
import { otherTasksInSlot } from "./unplaced.ts";

export class SlotAddresses {
  /** The slot that asked for an address, by the address's id. */
  readonly #slots = new Map<string, string>();
  /** By slot, the IDs of the reserved addresses whose *quarantine*, the wait before an address is reused, is over. */
  readonly #kept = new Map<string, Set<string>>();

  /** Lets a waiting task ask for the addresses of the earlier tasks of its slot. */
  claim(view: View, task: Task): void {
    // The row of the replaced task may be gone.
    for (const id of [replacedIdOf(task), ...otherTasksInSlot(view, task).map((other) => other.id)]) {
      for (const address of view.table("address").by("owner", id)) this.#slots.set(address.id, slotKeyOf(task));
    }
  }

  /** Returns the task for which an address is kept after its quarantine; undefined: anybody may have it. */
  keep(view: View, { id, networkId }: { readonly id: string; readonly networkId: string }): Task | undefined {
    const slot = this.#slots.get(id);
    if (slot === undefined) return undefined;
    const task = [...view.table("task").by("slot", slot)].find(
      (each) =>
        isWanted(each) &&
        stateOf(each) === TaskState.NEW &&
        networkIdsOf(view, taskSpecOf(view, each)).includes(networkId),
    );
    if (task) this.#kept.set(slot, (this.#kept.get(slot) ?? new Set<string>()).add(id));
    return task;
  }

  /** The address that is kept for the task in this network. */
  keptFor(view: View, task: Task, network: Network): string | undefined {
    for (const id of this.#kept.get(slotKeyOf(task)) ?? []) {
      const row = view.table("address").get(id);
      if (row?.endedAt && row.networkId === network.id) return id.slice(network.id.length + 1);
    }
    return undefined;
  }

  /** Stops keeping an address. The address was deleted, or has another owner. */
  forget(addressId: string): void {
    const slot = this.#slots.get(addressId) ?? "";
    const kept = this.#kept.get(slot);
    if (kept?.delete(addressId) && kept.size === 0) this.#kept.delete(slot);
    this.#slots.delete(addressId);
  }

  clear(): void {
    this.#slots.clear();
    this.#kept.clear();
  }
}
