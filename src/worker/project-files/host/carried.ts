// Carries the state of a synced path through a move or a restore: the project files that were deleted or modified, and
// their owner. Otherwise the next sync would bring back an installer that the application has deleted, report a modified
// file as a conflict, and give the files to whichever task starts first.

import { dirname } from "node:path";
import type { Log } from "../../../base/index.ts";
import { sentRootName, withParents } from "../../../model/index.ts";
import type { User } from "../ownership.ts";
import { directoryContent, type Entries, type Entry } from "./entries.ts";
import { decodeNames, encodeNames } from "./name-list.ts";
import { editNote, isNote, ownerIn, ownerNote, surplusEdits, withinLimits } from "./notes.ts";
import { birthOf, PathRecords, type SyncRecord } from "./records.ts";
import { Tree, visitByDirectory } from "./tree.ts";

/**
 * What has arrived with a path, or with its parents. It travels as one list, with the names of the deleted entries, and
 * *notes* for the modified files and the owner.
 */
export interface Carried {
  readonly owner: User | undefined;
  /** Whether the file was this version of the project before it was modified. */
  readonly isEditOf: (name: string, content: string) => boolean;
  /** Resolves with the desired entries that were deleted. */
  deletedAmong(wanted: Entries, tree: Tree): Promise<Entries>;
}

export class CarriedStates {
  readonly #records: PathRecords<{ readonly birth: string; readonly names: readonly string[] }>;
  readonly #log: Log;

  constructor(recordsDirectory: string, log: Log) {
    this.#log = log;
    this.#records = new PathRecords(recordsDirectory);
  }

  /** Describes the path and its nested mounts. Returns undefined if none of them is synced. */
  async export(path: string, synced: PathRecords<SyncRecord>): Promise<string | undefined> {
    const record = await synced.read(path);
    // A record applies only while the directory has the same birth time. A later one at that path has another.
    const isSynced = record?.birth === (await birthOf(path));
    const lists = record && isSynced ? [await listOf(path, record, path)] : [];
    for await (const [child, nested] of synced.below(path)) {
      // Only a directory has a birth time. A task may have replaced it, or one of its parents.
      if (nested.birth !== (await birthOf(child).catch(() => undefined))) continue;
      const list = await listOf(child, nested, path);
      // An empty birth time means a mounted single file. Only its notes travel, and not its deletion.
      lists.push(nested.birth === "" ? list.filter(isNote) : list);
    }
    // A directory that has arrived here and was not synced since passes on the list that it came with.
    const entries = [...lists, isSynced ? [] : await this.#imported(path)].flat();
    const deleted = [...new Set(entries.filter((each) => !isNote(each)))];
    const count = surplusEdits(entries);
    // @log No file is lost, but the next deploy on the new copy may report conflicts.
    if (count > 0) this.#log.warn("too many modified project files to record", { path, count });
    return entries.length > 0 ? encodeNames(deleted, withinLimits(entries)) : undefined;
  }

  /** The list applies once `staging` has been renamed to `path`, which keeps its birth time. */
  async import(path: string, staging: string, list: string): Promise<void> {
    await this.#records.write(path, { birth: await birthOf(staging), names: decodeNames(list) });
  }

  async of(path: string): Promise<Carried> {
    const lists: (readonly [root: string, entries: readonly string[]])[] = [];
    for (const root of withParents(path)) lists.push([root, await this.#imported(root)]);
    const notes = lists.flatMap(([root, entries]) => (entries.length > 0 ? { root, all: new Set(entries) } : []));
    const deleted = lists.flatMap(([root, entries]) =>
      entries.flatMap((each) => (isNote(each) ? [] : pathOf(root, each))),
    );
    return {
      owner: lists.flatMap(([root, entries]) => ownerIn(entries, nameOf(root, path)) ?? [])[0],
      isEditOf: (name, content) =>
        notes.some(({ root, all }) => all.has(editNote(nameOf(root, pathOf(path, name)), content))),
      deletedAmong: (wanted, tree) => this.#among(wanted, path, tree, new Set(deleted)),
    };
  }

  prune(): Promise<void> {
    return this.#records.prune();
  }

  async #among(wanted: Entries, path: string, tree: Tree, deleted: ReadonlySet<string>): Promise<Entries> {
    if (deleted.size === 0) return new Map();
    const listed = [...wanted].filter(([name]) => withParents(pathOf(path, name)).some((each) => deleted.has(each)));
    const missing = await missingIn(tree, listed);
    // A list that was too long names only directories. Each missing entry below them is then assumed to be deleted.
    const assumed = [...missing.keys()].filter(
      (name) => !missing.has(dirname(name)) && !deleted.has(pathOf(path, name)),
    );
    if (assumed.length > 0)
      // @log The move or the backup recorded only the directories of the deletions. Check that `path` has the project's newest files.
      this.#log.warn("missing project files treated as deleted", { path, count: assumed.length });
    return missing;
  }

  async #imported(path: string): Promise<readonly string[]> {
    const record = await this.#records.read(path);
    return record && record.birth === (await birthOf(path)) ? record.names : [];
  }
}

/**
 * Lists the outermost deleted entries and the notes, by their names below `root`. `base` has the entries as they were
 * last synced, so a file with another `stamp` has been modified since.
 */
async function listOf(path: string, { base, pending, owner }: SyncRecord, root: string): Promise<readonly string[]> {
  await using tree = new Tree(path, { uid: 0, gid: 0 }, () => 0);
  const inRoot = (name: string) => nameOf(root, pathOf(path, name));
  const missing = new Set<string>();
  const notes = owner ? [ownerNote(inRoot(sentRootName), owner)] : [];
  await visitByDirectory(base, async (name, { content, stamp }) => {
    const found = await tree.find(name, false);
    if (found === undefined) missing.add(name);
    else if (content !== directoryContent && found.stamp !== stamp) notes.push(editNote(inRoot(name), content));
  });
  // An unfinished sync may have removed these itself.
  const unfinished = new Map(pending);
  return [...[...missing].filter((name) => !missing.has(dirname(name)) && !unfinished.has(name)).map(inRoot), ...notes];
}

async function missingIn(tree: Tree, entries: SyncRecord["base"]): Promise<Entries> {
  const missing = new Map<string, Entry>();
  await visitByDirectory(entries, async (name, entry) => {
    if ((await tree.find(name, false)) === undefined) missing.set(name, entry);
  });
  return missing;
}

// In a name, `files` stands for the root: `files/a.txt` in the root `/srv/app` is the path `/srv/app/a.txt`.
const pathOf = (root: string, name: string): string => root + name.slice(sentRootName.length);
const nameOf = (root: string, path: string): string => sentRootName + path.slice(root.length);
