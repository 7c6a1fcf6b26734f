// Lists the entries of a copy, from its index if it has one.

import { dirname } from "node:path";
import { type IndexEntry, sentRootName } from "../../../model/index.js";
import { indexOfCopy, nameInCopy } from "./assemble.js";
import { directoryContent, type Entries, type Entry } from "./entries.js";
import { safeModeOf } from "./new-copy.js";
import { onThread } from "./thread.js";

/** Reads a copy of sent files, which no task can change. */
export async function entriesOf(copy: string): Promise<Entries> {
  const index = await indexOfCopy(dirname(copy));
  if (index === undefined) return onThread("readTree", copy, sentRootName);
  return new Map(Array.from(index.values(), (entry) => [nameInCopy(entry), entryOf(entry)]));
}

function entryOf(entry: IndexEntry): Entry {
  if (entry.type === "symlink") return { content: `link:${entry.target}`, mode: 0o777 };
  const content = entry.type === "file" ? `file:${entry.hash}` : directoryContent;
  return { content, mode: safeModeOf(entry.type, entry.mode) };
}
