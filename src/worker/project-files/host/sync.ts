// Merges a version of the project into a directory that tasks write, as `git pull` would. It replaces or removes a file
// only if the file still has the content of the last sync.

import { dirname } from "node:path";
import { mapAtMost } from "../../../base/index.ts";
import { directoryContent, type Entries, type Entry, type Found } from "./entries.ts";
import type { Source } from "./source.ts";
import { batchesByDirectory, type NewFile, type StagedFile, type Tree, visitByDirectory } from "./tree.ts";

export interface Sync {
  readonly tree: Tree;
  /** The wanted version. */
  readonly source: Source;
  /** What earlier syncs have written. */
  readonly base: Entries;
  /** Stores the changes before any is made, so that a crash cannot turn a project file into a task's. */
  begin(pending: Entries): Promise<void>;
}

export async function sync({ tree, source, ...job }: Sync): Promise<{ base: Entries; conflicts: string[] }> {
  const wanted = source.entries;
  const base = new Map(job.base);
  const changed = [...wanted].filter(
    ([name, { content, mode }]) => base.get(name)?.content !== content || base.get(name)?.mode !== mode,
  );
  // The entries that the project has dropped, or has turned from a file into a directory or the reverse.
  const obsolete = [...base].filter(([name, { content }]) => {
    const next = wanted.get(name)?.content;
    return next === undefined || (next === directoryContent) !== (content === directoryContent);
  });
  await job.begin(new Map([...obsolete, ...changed]));
  await removeObsolete(tree, base, obsolete);
  const conflicts = new Set<string>();
  /** Applies a change, or resolves with the file that must be written for it. */
  const merge = async ([name, entry]: readonly [string, Entry]): Promise<NewFile | undefined> => {
    const known = base.get(name);
    // If a task writes into a new directory meanwhile, the commit notices it.
    const found = tree.isNew(dirname(name)) ? undefined : await tree.find(name);
    const isEqual = found?.content === entry.content;
    // The disk has the wanted content already, or the project has changed only the mode. Nothing needs to be written.
    if (isEqual || known?.content === entry.content) {
      if (known && known.mode !== entry.mode && (isEqual || found?.mode === known.mode))
        await tree.setMode(name, entry.mode);
      base.set(name, { ...entry, stamp: isEqual ? found.stamp : known?.stamp });
    } else if (found && !(await makesWay(tree, name, found, known))) conflicts.add(name);
    else if (entry.content !== directoryContent)
      return { name, entry, replaced: found?.content === directoryContent ? undefined : found };
    else if (await tree.makeDirectory(name)) base.set(name, entry);
    else conflicts.add(name);
    return undefined;
  };
  const batches: (readonly StagedFile[])[] = [];
  for (const siblings of batchesByDirectory(changed)) {
    const files = (await mapAtMost(siblings, siblings.length, merge)).filter((file) => file !== undefined);
    // A file counts as a conflict until it has its name.
    for (const { name } of files) conflicts.add(name);
    batches.push(await tree.stage(files, source));
  }
  await tree.flush();
  for (const staged of batches) {
    // A running task may have written a file since it was compared.
    const isCommitted = await tree.commit(staged);
    for (const { name, entry } of staged.filter((_, at) => isCommitted[at])) {
      base.set(name, entry);
      conflicts.delete(name);
    }
    for (const { name } of staged.filter((_, at) => !isCommitted[at])) await tree.unstage(name);
  }
  await tree.flush();
  // A conflict of a directory stands for those of its entries.
  return { base, conflicts: [...conflicts].filter((name) => !conflicts.has(dirname(name))).sort() };
}

/** Applies what an interrupted sync has written and removed to its base, and removes its temporary files. */
export async function recover(tree: Tree, base: Entries, pending: Entries): Promise<Entries> {
  const recovered = new Map(base);
  await visitByDirectory(pending, async (name, { content, mode }) => {
    await tree.unstage(name);
    const found = await tree.find(name);
    if (found?.content === content) recovered.set(name, { content, mode: found.mode, stamp: found.stamp });
    // A missing entry leaves the base, because the interrupted sync may have removed it, unless only its mode was to
    // change. Otherwise a rollback would take the removal for a task's, and leave the file out.
    const isOnlyMode = base.get(name)?.content === content && base.get(name)?.mode !== mode;
    if (found === undefined && !isOnlyMode) recovered.delete(name);
  });
  return recovered;
}

async function removeObsolete(
  tree: Tree,
  base: Map<string, Entry>,
  obsolete: Iterable<[string, Entry]>,
): Promise<void> {
  const remove = async (name: string, { content }: Entry): Promise<void> => {
    if ((await tree.find(name))?.content === content) await tree.remove(name);
    base.delete(name);
  };
  await visitByDirectory(obsolete, remove, "inner first");
}

/**
 * Whether the entry on the disk may be replaced: a file that is unchanged since the last sync, or an empty directory,
 * which this removes. An engine creates such a directory in place of a missing file.
 */
async function makesWay(tree: Tree, name: string, found: Found, known: Entry | undefined): Promise<boolean> {
  return found.content === directoryContent ? tree.remove(name) : found.content === known?.content;
}
