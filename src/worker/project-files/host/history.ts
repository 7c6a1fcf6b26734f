// Recognizes project files in a directory that was restored from a backup, which may hold any earlier release.

import { append } from "../../../base/index.ts";
import type { Entries, Entry } from "./entries.ts";
import { type Tree, visitByDirectory } from "./tree.ts";

/** Versions of files that the project once had, the newest last. A name may repeat. */
export type History = readonly (readonly [string, Entry])[];

/** @limit Stacks: earlier file versions that a node remembers for each synced directory, or one for each file if that is more */
const historyMax = 30_000;

/** The versions in `history` that `current` no longer has, each once. */
export function superseded(history: History, current: Entries): History {
  const earlier = history.filter(([name, { content }]) => current.get(name)?.content !== content);
  return distinct(earlier).slice(-Math.max(historyMax, current.size));
}

/** Keeps the last occurrence of each version. */
export function distinct(history: History): History {
  const versions = new Map<string, History[number]>();
  for (const [name, { content, mode }] of history) {
    const key = `${name}\0${content}`;
    versions.delete(key);
    versions.set(key, [name, { content, mode }]);
  }
  return [...versions.values()];
}

/**
 * Rebuilds the *base* of a sync: the version that the project last wrote to each file. A file is the project's if any
 * release had that content under that name. `isEditOf`: the backup says that a task modified this version of the file.
 */
export async function recognize(
  tree: Tree,
  history: History,
  wanted: Entries,
  isEditOf: (name: string, content: string) => boolean,
): Promise<Entries> {
  const versions = new Map<string, Entry[]>();
  for (const [name, entry] of history) append(versions, name, entry);
  for (const [name, entry] of wanted) if (isEditOf(name, entry.content)) append(versions, name, entry);
  const base = new Map<string, Entry>();
  await visitByDirectory(versions, async (name, entries) => {
    const found = await tree.find(name);
    const [first] = entries;
    if (found === undefined || first === undefined) return;
    const equal = entries.filter(({ content }) => content === found.content);
    const match = equal.find(({ mode }) => mode === found.mode) ?? equal.at(-1);
    const edited = entries.findLast(({ content }) => isEditOf(name, content));
    // A stamp is the size and time of an unmodified file, so a modified file gets none.
    if (edited && edited.content !== found.content) base.set(name, { ...edited, stamp: undefined });
    else if (match) base.set(name, { ...match, stamp: found.stamp });
    // A task has edited a file that the project never changed, which is not a conflict.
    else if (entries.every(({ content }) => content === first.content)) base.set(name, { ...first, stamp: undefined });
  });
  return base;
}
