// Chooses which replicas to remove when a service with placement preferences is scaled down. It always takes
// one from the fullest zone, so the rest stay evenly spread at each level. Docker ignores the preferences here.

import type { Slot } from "./slots.ts";

/**
 * The `count` slots to remove. `kept`: all slots, those to keep first. `placeOf`: a node's values for the labels,
 * outermost first; undefined if the node is gone. Slots that are not on exactly one node go first.
 */
export function surplusBySpread(
  kept: readonly Slot[],
  count: number,
  placeOf: (nodeId: string) => readonly string[] | undefined,
): readonly Slot[] {
  const root = new Branch();
  const unplaced: Slot[] = [];
  kept.forEach((slot, at) => {
    const [task, ...others] = slot.replica;
    const place = task === undefined || others.length > 0 ? undefined : placeOf(task.nodeId);
    if (place === undefined) unplaced.push(slot);
    else root.add(slot, at, place);
  });
  const removed = unplaced.reverse().slice(0, count);
  while (removed.length < count) {
    const slot = root.take();
    if (slot === undefined) break;
    removed.push(slot);
  }
  return removed;
}

class Branch {
  #size = 0;
  readonly #children = new Map<string, Branch>();
  /** At the end of the tree: the slots there, with their position in the order of keeping. */
  readonly #slots: { readonly slot: Slot; readonly at: number }[] = [];

  add(slot: Slot, at: number, [value, ...rest]: readonly string[]): void {
    this.#size += 1;
    if (value === undefined) {
      this.#slots.push({ slot, at });
      return;
    }
    const child = this.#children.getOrInsertComputed(value, () => new Branch());
    child.add(slot, at, rest);
  }

  /** Takes out the slot that goes next. */
  take(): Slot | undefined {
    if (this.#size === 0) return undefined;
    this.#size -= 1;
    return this.#fullest()?.take() ?? this.#slots.pop()?.slot;
  }

  /** The child with the most slots. Among equal ones, the child whose next slot comes last in the order of keeping. */
  #fullest(): Branch | undefined {
    let fullest: Branch | undefined;
    for (const child of this.#children.values()) {
      const isFuller = fullest === undefined || child.#size > fullest.#size || child.#precedes(fullest);
      if (isFuller) fullest = child;
    }
    return fullest;
  }

  /** The position in the order of keeping of the slot that goes next here. */
  #next(): number {
    const fullest = this.#fullest();
    return fullest === undefined ? (this.#slots.at(-1)?.at ?? -1) : fullest.#next();
  }

  #precedes(other: Branch): boolean {
    return this.#size === other.#size && this.#next() > other.#next();
  }
}
