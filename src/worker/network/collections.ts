// Operations on sets and lists that Node 20 lacks.

/** The members of `all` that are not in `others`. */
export function without<T>(all: Iterable<T>, others: { has(member: T): boolean }): readonly T[] {
  return [...all].filter((member) => !others.has(member));
}

export function isSameSet<T>(a: ReadonlySet<T>, b: ReadonlySet<T>): boolean {
  return a.size === b.size && without(a, b).length === 0;
}

export function grouped<T>(all: readonly T[], nameOf: (each: T) => string): ReadonlyMap<string, readonly T[]> {
  const groups = new Map<string, T[]>();
  for (const each of all) {
    const group = groups.get(nameOf(each));
    if (group) group.push(each);
    else groups.set(nameOf(each), [each]);
  }
  return groups;
}
