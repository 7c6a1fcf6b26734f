// Lists what a deploy sends of one path. It follows a link only in the place of that path, as the engine would.

import { lstatSync, readdirSync, type Stats, statSync } from "node:fs";
import { join } from "node:path";
import { formatBytes } from "../../base/index.js";
import { sentBytesMax, sentEntriesMax } from "../../model/index.js";

export interface Entry {
  /** Below the mounted path; "" for that path itself. */
  readonly name: string;
  readonly stats: Stats;
}

export class TooLarge extends Error {}

/** Everything but Git's own folders. A folder comes before its entries. @throws TooLarge */
export function allEntries(root: string): readonly Entry[] {
  return bounded(walk(root, { name: "", stats: statSync(root) }));
}

/** The entries with these names that exist, and their folders. @throws TooLarge */
export function namedEntries(root: string, names: readonly string[]): readonly Entry[] {
  const found = new Map([["", statSync(root)]]);
  const add = (name: string): Stats | undefined => {
    if (found.has(name)) return found.get(name);
    const isReachable = add(name.slice(0, Math.max(0, name.lastIndexOf("/"))))?.isDirectory();
    const stats = isReachable ? lstatSync(join(root, name), { throwIfNoEntry: false }) : undefined;
    if (stats) found.set(name, stats);
    return stats;
  };
  for (const name of names) add(name);
  return bounded([...found].map(([name, stats]) => ({ name, stats })));
}

function* walk(root: string, entry: Entry): Generator<Entry> {
  yield entry;
  if (!entry.stats.isDirectory()) return;
  for (const last of readdirSync(join(root, entry.name)).sort()) {
    const name = join(entry.name, last);
    if (last !== ".git") yield* walk(root, { name, stats: lstatSync(join(root, name)) });
  }
}

/** Leaves out sockets, pipes and devices. */
function bounded(entries: Iterable<Entry>): readonly Entry[] {
  const found: Entry[] = [];
  let bytes = 0;
  for (const entry of entries) {
    const { stats } = entry;
    if (stats.isFile()) bytes += stats.size;
    else if (!stats.isDirectory() && !stats.isSymbolicLink()) continue;
    if (bytes > sentBytesMax) throw new TooLarge(`it has more than ${formatBytes(sentBytesMax, Math.round)}`);
    if (found.push(entry) > sentEntriesMax) throw new TooLarge(`it has more than ${sentEntriesMax} files`);
  }
  return found;
}
