// Lists this node's downloaded copy of a project's uploaded files, so that they can be synced into a bind mount. It
// trusts the copy's index if there is one, because no task can change a copy.

import { dirname, join } from "node:path";
import { type IndexEntry, sentRootName } from "../../../model/index.ts";
import { directoryContent, type Entries, type Entry } from "./entries.ts";
import { indexIn, nameInCopy, readCopy } from "./layers.ts";
import { safeModeOf } from "./new-copy.ts";
import type { Origin } from "./operations.ts";
import { onThread } from "./thread.ts";

export interface Source {
  readonly entries: Entries;
  /** Where a file's content is: a path, or the path, offset and size of its part in a pack of many files. */
  readonly originOf: (name: string) => Origin;
}

export async function readSource(path: string): Promise<Source> {
  // Each name begins with `sentRootName`, which stands for `path`.
  const ownFileOf = (name: string): Origin => [path + name.slice(sentRootName.length)];
  const copy = await readCopy(dirname(path));
  // This copy has no index, so its files are read and hashed.
  if (copy === undefined) return { entries: await onThread("readTree", path, sentRootName), originOf: ownFileOf };
  const index = await indexIn(copy.directory, copy);
  const packs = copy.packs.map((digest) => join(copy.directory, digest));
  return {
    entries: new Map(Array.from(index.values(), (entry) => [nameInCopy(entry), entryOf(entry)])),
    originOf(name) {
      const entry = copy.isPacked ? index.get(name.slice(sentRootName.length + 1)) : undefined;
      return entry?.type === "file" ? [packs[entry.pack] ?? "", entry.offset, entry.size] : ownFileOf(name);
    },
  };
}

function entryOf(entry: IndexEntry): Entry {
  if (entry.type === "symlink") return { content: `link:${entry.target}`, mode: 0o777 };
  const content = entry.type === "file" ? `file:${entry.hash}` : directoryContent;
  return { content, mode: safeModeOf(entry.type, entry.mode) };
}
