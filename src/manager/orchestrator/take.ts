// Takes the first entries out of a work queue, and leaves the rest for the next transaction.

/** Removes the first `max` keys and returns them. */
export function take<K>(from: Set<K>, max: number): readonly K[] {
  const taken = first(from, max);
  for (const key of taken) from.delete(key);
  return taken;
}

/** Removes the first `max` entries and returns them. */
export function takeEntries<K, V>(from: Map<K, V>, max: number): readonly (readonly [K, V])[] {
  const taken = first(from, max);
  for (const [key] of taken) from.delete(key);
  return taken;
}

function first<T>(all: Iterable<T>, max: number): readonly T[] {
  const taken: T[] = [];
  for (const each of all) {
    if (taken.length >= max) break;
    taken.push(each);
  }
  return taken;
}
