// Lists that an update changes entry by entry.

/** Turns `name:ip` from a flag into the spec's `ip name`. */
export function hostEntry(flag: string): string {
  const at = flag.indexOf(":");
  return `${flag.slice(at + 1)} ${flag.slice(0, at)}`;
}

/** Applies the env flags. A new value replaces the old one of the same name in its place; new names come last. */
export function changedEnv(before: readonly string[], added: readonly string[], removed: readonly string[]): string[] {
  const env = new Map(before.map((entry) => [variableName(entry), entry]));
  for (const entry of added) env.set(variableName(entry), entry);
  for (const name of removed) env.delete(name);
  return [...env.values()];
}

function variableName(entry: string): string {
  return entry.split("=")[0] ?? entry;
}

/** A sorted set after additions and removals. */
export function changedSet(before: readonly string[], added: readonly string[], removed: readonly string[]): string[] {
  return [...new Set([...before, ...added])].filter((item) => !removed.includes(item)).sort();
}

export function changedRecord(
  before: Readonly<Record<string, string>>,
  added: Readonly<Record<string, string>>,
  removed: readonly string[],
): Record<string, string> {
  const entries = Object.entries({ ...before, ...added }).filter(([key]) => !removed.includes(key));
  return Object.fromEntries(entries.sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0)));
}

/** `--host-rm name:ip` removes that pair, and `--host-rm name` every address of the name. */
export function changedHosts(
  before: readonly string[],
  added: readonly string[],
  removed: readonly string[],
): string[] {
  const kept = before.flatMap((entry) => withoutHosts(entry, removed));
  const fresh = added.map(hostEntry).filter((entry) => !kept.includes(entry));
  return [...kept, ...fresh];
}

function withoutHosts(entry: string, removed: readonly string[]): string[] {
  const [ip = "", ...names] = entry.split(/\s+/);
  const kept = names.filter((name) => !removed.some((gone) => gone === name || gone === `${name}:${ip}`));
  return kept.length === 0 ? [] : [`${ip} ${kept.join(" ")}`];
}

/** Repeated `--env` flags as docker treats them: the last one of a name counts, and keeps its own place. */
export function lastOfEachName(entries: readonly string[]): string[] {
  return entries.filter((entry, index) => {
    // An entry stays unless a later, different one has its name. A bare name, such as `DEBUG`, always stays.
    const later = entries.slice(index + 1);
    return later.every(
      (other) => other === entry || variableName(other) !== variableName(entry) || !entry.includes("="),
    );
  });
}
