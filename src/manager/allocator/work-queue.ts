// The rows that the allocator still has to check, by id, each once. Rows that others depend on come first.

import type { Group } from "./unplaced.ts";

/**
 * Rows are checked in this order. Networks come first, then other owners of addresses, so that tasks cannot take the
 * last addresses before them.
 */
const kinds = ["network", "attachment", "node", "service", "endedTask", "expired", "task"] as const;
/**
 * `endedTask`: a task that has ended or is gone, whose addresses end. `expired`: an address that ended long enough ago.
 * `task`: a new task. The others are rows of that name.
 */
export type Kind = (typeof kinds)[number];

export interface Item {
  readonly kind: Kind;
  readonly id: string;
}

export class WorkQueue {
  readonly #ids: Readonly<Record<Kind, Set<string>>> = {
    network: new Set(),
    attachment: new Set(),
    node: new Set(),
    service: new Set(),
    endedTask: new Set(),
    expired: new Set(),
    task: new Set(),
  };

  get isEmpty(): boolean {
    return kinds.every((kind) => this.#ids[kind].size === 0);
  }

  add(kind: Kind, id: string): void {
    this.#ids[kind].add(id);
  }

  /** Takes the next rows off the queue. */
  take(count: number): readonly Item[] {
    const items: Item[] = [];
    for (const kind of kinds) {
      for (const id of this.#ids[kind]) {
        if (items.length >= count) return items;
        items.push({ kind, id });
        this.#ids[kind].delete(id);
      }
    }
    return items;
  }
}

/** Only tasks have a `group`. It joins those of one service revision, with replacements apart from new replicas. */
export interface Waiter extends Item {
  readonly group: Group | undefined;
}

/** Rows that wait for an ingress port use this in place of a network's id. */
export const freePort = "free port";

/**
 * Rows that wait for a network: for an address in it, or for its subnet. Under the id "" they wait for a network that
 * does not exist yet.
 */
export class WaitList {
  readonly #byNetwork = new Map<string, Map<string, Waiter>>();

  add(networkId: string, item: Waiter): void {
    this.#byNetwork.getOrInsertComputed(networkId, () => new Map()).set(item.id, item);
  }

  has(networkId: string): boolean {
    return this.#byNetwork.has(networkId);
  }

  networks(): readonly string[] {
    return [...this.#byNetwork.keys()];
  }

  /** Takes a row off the queues. The row waits for no network, or only for `exceptId`. */
  delete(id: string, exceptId?: string): void {
    for (const [networkId, items] of this.#byNetwork) {
      if (networkId !== exceptId && items.delete(id) && items.size === 0) this.#byNetwork.delete(networkId);
    }
  }

  /**
   * The rows that may try again, replacements first. `count` is the number of free addresses, and limits the tasks.
   * Beyond it, one task of each other group is woken, because it may get the address of a task that fits on no node.
   * Tasks stay on the list, so they keep their turn.
   */
  wake(networkId: string, count = Number.POSITIVE_INFINITY): readonly Item[] {
    const items = this.#byNetwork.get(networkId);
    if (items === undefined) return [];
    const woken: Item[] = [];
    const groups = new Set<string>();
    let tasks = 0;
    for (const wantsReplacements of [true, false]) {
      for (const item of items.values()) {
        const { group } = item;
        if (group && (group.isReplacement !== wantsReplacements || (tasks >= count && groups.has(group.key)))) continue;
        woken.push(item);
        if (group) groups.add(group.key);
        else items.delete(item.id);
        tasks += Number(group !== undefined);
      }
    }
    if (items.size === 0) this.#byNetwork.delete(networkId);
    return woken;
  }

  clear(): void {
    this.#byNetwork.clear();
  }
}
