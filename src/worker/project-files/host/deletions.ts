// Carries the deletions of project files through a move or a restore. Otherwise the next sync would take a missing file
// for a new one, and bring back an installer that the application has deleted.

import { dirname } from "node:path";
import type { Log } from "../../../base/index.js";
import { sentRootName, withParents } from "../../../model/index.js";
import type { Entries, Entry } from "./entries.js";
import { decodeNames, encodeNames } from "./name-list.js";
import { birthOf, PathRecords, type SyncRecord } from "./records.js";
import { Tree, visitByDirectory } from "./tree.js";

export class Deletions {
  readonly #records: PathRecords<{ readonly birth: string; readonly names: readonly string[] }>;
  readonly #log: Log;

  constructor(recordsDirectory: string, log: Log) {
    this.#log = log;
    this.#records = new PathRecords(recordsDirectory);
  }

  /** Lists the outermost deleted entries, also those of nested mounts. Returns undefined if there are none. */
  async export(path: string, synced: PathRecords<SyncRecord>): Promise<string | undefined> {
    const record = await synced.read(path);
    const isSynced = record?.birth === (await birthOf(path));
    const names = new Set(record && isSynced ? await deletedSinceSync(path, record) : await this.#imported(path));
    for await (const [child, nested] of synced.below(path)) {
      // Only a directory has a birth time. A task may have replaced it, or one of its parents.
      if (nested.birth === "" || nested.birth !== (await birthOf(child).catch(() => undefined))) continue;
      for (const name of await deletedSinceSync(child, nested))
        names.add(sentRootName + pathOf(child, name).slice(path.length));
    }
    return names.size > 0 ? encodeNames([...names]) : undefined;
  }

  /** The list applies once `staging` has been renamed to `path`, which keeps its birth time. */
  async import(path: string, staging: string, list: string): Promise<void> {
    await this.#records.write(path, { birth: await birthOf(staging), names: decodeNames(list) });
  }

  /** Returns the wanted entries that were deleted before this directory, or a parent, was moved or backed up. */
  async among(wanted: Entries, path: string, tree: Tree): Promise<Entries> {
    const deleted = new Set<string>();
    for (const parent of withParents(path))
      for (const name of await this.#imported(parent)) deleted.add(pathOf(parent, name));
    if (deleted.size === 0) return new Map();
    const listed = [...wanted].filter(([name]) => withParents(pathOf(path, name)).some((each) => deleted.has(each)));
    const missing = await missingIn(tree, listed);
    const assumed = [...missing.keys()].filter(
      (name) => !missing.has(dirname(name)) && !deleted.has(pathOf(path, name)),
    );
    if (assumed.length > 0)
      // @log Above about 2,000 deletions, a move or a backup records only their directories. Check that `path` has the project's newest files.
      this.#log.warn("missing project files treated as deleted", { path, count: assumed.length });
    return missing;
  }

  prune(): Promise<void> {
    return this.#records.prune();
  }

  async #imported(path: string): Promise<readonly string[]> {
    const record = await this.#records.read(path);
    return record && record.birth === (await birthOf(path)) ? record.names : [];
  }
}

async function deletedSinceSync(path: string, { base, pending }: SyncRecord): Promise<readonly string[]> {
  await using tree = new Tree(path, { uid: 0, gid: 0 }, () => 0);
  const missing = await missingIn(tree, base);
  // An unfinished sync may have removed these itself.
  const unfinished = new Map(pending);
  return [...missing.keys()].filter((name) => !missing.has(dirname(name)) && !unfinished.has(name));
}

async function missingIn(tree: Tree, entries: SyncRecord["base"]): Promise<Entries> {
  const missing = new Map<string, Entry>();
  await visitByDirectory(entries, async (name, entry) => {
    if ((await tree.find(name, false)) === undefined) missing.set(name, entry);
  });
  return missing;
}

const pathOf = (root: string, name: string): string => root + name.slice(sentRootName.length);
