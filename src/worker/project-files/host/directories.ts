// Syncs the directories of this host, starting from what its records know about them.
//
// A sync is a three-way merge of the project's new files, the files on the disk, and the *base*: what the last sync
// wrote. Only the base tells a task's edit from an outdated project file. Where it comes from depends on the directory:
//
// - `known`: the record has this directory's birth time, so the record's base applies.
// - `empty`: the directory is missing or was emptied, and starts again without a base.
// - Carried: it has files, but no record describes it, as after a move or a restore. The base is rebuilt by recognizing
//   earlier versions of the project's files in it.
//
// A path that is entirely new needs no merge, and takes the faster way of first-sync.ts. A merge saves what it is about
// to change as `pending`, so that after a crash the next one does not take those files for a task's edits.
//
// For example, a deploy changes `a` and `b`, and a task has edited `b`. `a` still equals the base, and is replaced. `b`
// stays, and is returned as a conflict. The record then names no `source`, so the next sync merges again.

import { opendir } from "node:fs/promises";
import { dirname, join } from "node:path";
import { type Log, messageOf, SwarmError } from "../../../base/index.ts";
import type { LaidFiles } from "../../../gen/skep/v1/copies.ts";
import { deepEqual, sentRootName, withParents } from "../../../model/index.ts";
import { type Claimant, isSameOwner, nextOwner, type User } from "../ownership.ts";
import type { SyncedDirectories, SyncRequest } from "../storage.ts";
import { type Carried, CarriedStates } from "./carried.ts";
import { CreatedDirectories, createdMode } from "./created.ts";
import { directoryContent, type Entries, isFileContent } from "./entries.ts";
import { FirstSync } from "./first-sync.ts";
import { distinct, type History, recognize, superseded } from "./history.ts";
import { HostMadePaths } from "./made.ts";
import { holdInode, releaseInodes, restoreInode } from "./mounted-file.ts";
import { shortenNames } from "./name-list.ts";
import { settleNestedOwners } from "./nested-owners.ts";
import { birthOf, PathRecords, type SyncRecord } from "./records.ts";
import { ReplacedFiles } from "./replaced.ts";
import { readSource } from "./source.ts";
import { recover, sync } from "./sync.ts";
import { onThread } from "./thread.ts";
import { Tree, visitByDirectory } from "./tree.ts";

/** Assumed where no record names an owner. */
const root: User = { uid: 0, gid: 0, service: "", role: "root writer" };

export class HostSyncedDirectories implements SyncedDirectories {
  readonly made: HostMadePaths;
  readonly #records: PathRecords<SyncRecord>;
  readonly #created: CreatedDirectories;
  readonly #carried: CarriedStates;
  readonly #replaced: ReplacedFiles;
  readonly #first: FirstSync;
  readonly #log: Log;

  constructor(recordsDirectory: string, log: Log) {
    this.#records = new PathRecords(recordsDirectory);
    this.#created = new CreatedDirectories(join(recordsDirectory, "created"));
    this.#carried = new CarriedStates(join(recordsDirectory, "deleted"), log);
    this.#replaced = new ReplacedFiles(join(dirname(recordsDirectory), "replaced-files"), log);
    this.#first = new FirstSync(this.#records, dirname(recordsDirectory));
    this.made = new HostMadePaths(recordsDirectory, this.#replaced);
    this.#log = log;
  }

  /** Resolves with the paths of the conflicts: files that both a task and the project have changed. */
  async sync(request: SyncRequest): Promise<readonly string[]> {
    try {
      const path = (await onThread("realPath", request.path)) ?? request.path;
      if (await this.#syncFirst({ ...request, path })) return [];
      const conflicts = await this.#sync({ ...request, path });
      return conflicts.map((name) => request.path + name.slice(sentRootName.length));
    } catch (error) {
      const reason = messageOf(error).replace(/\/proc\/self\/fd\/\d+\//g, "");
      throw new SwarmError("FailedPrecondition", `writing the project files to ${request.path} failed: ${reason}`);
    }
  }

  /** If this fails, the engine creates the directory or reports why it cannot. */
  async create(path: string, owner: Claimant, claims = true, writer?: string): Promise<void> {
    try {
      await this.#created.create(path, owner, claims, writer);
    } catch (error) {
      this.#log.debug("creating a bind mount's directory failed", { path, error });
    }
  }

  createParents(path: string): Promise<void> {
    return this.#created.createParents(path);
  }

  async mayClaim(path: string, seniority: string | undefined): Promise<boolean> {
    return (await this.#created.isUnclaimed(path, seniority)) && !(await this.#isSynced(path));
  }

  /**
   * Tells a deploy whether the path holds only unmodified project files. `isUnchangedApart` says the same, but ignores
   * the directories in `apart`. Undefined: Skep has not filled the path.
   */
  async describe(path: string, apart: readonly string[] = []): Promise<LaidFiles | undefined> {
    const record = await this.#records.read(path);
    if (record === undefined) return this.#describeUnsynced(path);
    if (record.birth !== (await birthOf(path))) return undefined;
    const isUnchanged = await isAsSynced(path, path, record);
    return { isUnchanged, ...(apart.length > 0 && { isUnchangedApart: await isAsSynced(path, path, record, apart) }) };
  }

  /**
   * Handles a directory that exists only because of a mount above or below it. A deploy must not mistake it for a
   * user's checkout on the node, or it would upload no files for it.
   */
  async #describeUnsynced(path: string): Promise<LaidFiles | undefined> {
    if (await this.#created.isReadParent(path, (child) => this.#isSynced(child)))
      return { isUnchanged: await hasNoFiles(path) };
    for (const parent of withParents(path).slice(1)) {
      const record = await this.#records.read(parent);
      if (record && record.birth === (await birthOf(parent)))
        return (await isAsSynced(path, parent, record)) ? { isUnchanged: true } : undefined;
    }
    return undefined;
  }

  exportState(path: string): Promise<string | undefined> {
    return this.#carried.export(path, this.#records);
  }

  shortenState(list: string): string {
    return shortenNames(list);
  }

  importState(path: string, staging: string, list: string): Promise<void> {
    return this.#carried.import(path, staging, list);
  }

  /** Never rejects. */
  async pruneRecords(): Promise<void> {
    await Promise.all([
      this.#records.prune(),
      this.#created.prune(),
      this.#carried.prune(),
      this.#replaced.prune(),
      this.made.prune(),
    ]).catch((error: unknown) => this.#log.debug("pruning sync records failed", { error }));
  }

  async #isSynced(path: string): Promise<boolean> {
    const record = await this.#records.read(path);
    return record !== undefined && record.birth === (await birthOf(path));
  }

  /** Whether the path exists, or has content, only because a task with another mount of its tree started first. */
  async #isFromOtherMount(path: string): Promise<boolean> {
    if (await this.#created.isUnclaimed(path)) return true;
    for (const parent of withParents(path).slice(1)) if (await this.#isSynced(parent)) return true;
    if ((await birthOf(path)) === "" || (await onThread("isMissingOrEmpty", path))) return false;
    return this.#created.holdsOnlyMounts(path, (child) => this.#isSynced(child));
  }

  /** False: the path needs a merge. */
  async #syncFirst(request: SyncRequest): Promise<boolean> {
    const { path, source, user, onlyIf } = request;
    // `onlyIf` limits a sync to a path that has content (`filled`), or to one that is missing or empty (`empty`).
    if (onlyIf === "filled") return false;
    const isNewPath = !(await onThread("describe", path, false)) && !(await this.#records.read(path));
    if (!isNewPath) return false;
    if (await this.#isFromOtherMount(path)) return false;
    const files = await readSource(source);
    if (files.entries.get(sentRootName)?.content !== directoryContent) return false;
    await this.#created.createParents(path);
    if (!(await this.#first.run(request, files))) return false;
    await settleNestedOwners(this.#records, path, user, false);
    return true;
  }

  async #sync(request: SyncRequest): Promise<readonly string[]> {
    const { path, source, user, onlyIf, hasOlderTasks } = request;
    const isEmpty = await onThread("isMissingOrEmpty", path);
    if (onlyIf === "empty" && !isEmpty) return [];
    const record = await this.#records.read(path);
    const birth = await birthOf(path);
    // Emptying a directory resets it, unless the last version had no files.
    const exists = birth !== "";
    // A base with one entry has only the directory itself.
    const hadNoFiles = record?.base.length === 1;
    const wasEmptied = isEmpty && !(exists && hadNoFiles);
    const isKnown = record?.birth === birth && !wasEmptied;
    if (onlyIf === "filled" && isEmpty && !isKnown) return [];
    const carried = isKnown || isEmpty ? undefined : await this.#carried.of(path);
    const previous = carried?.owner ?? record?.owner;
    // This path has never been synced, but a mount above or below it has already created or filled it.
    const isShared = record === undefined && previous === undefined && (await this.#isFromOtherMount(path));
    const startsAnew = (isEmpty && !isKnown) || isShared;
    const owner = startsAnew ? user : nextOwner(previous ?? root, user);
    if (isEmpty) await this.#created.createParents(path);
    if (isShared) await this.#claimEntries(request);
    // The last sync wrote this very version of the files for the same owner, so there is nothing to merge.
    const isCurrent = isKnown && record.source === source && deepEqual(record.owner, owner);
    const state = carried ?? (isKnown ? "known" : "empty");
    const conflicts = isCurrent ? [] : await this.#update(request, record, state, owner);
    const hasNewOwner = isShared || !isSameOwner(previous ?? owner, owner);
    if (!isCurrent) await settleNestedOwners(this.#records, path, owner, hasNewOwner);
    if (!exists && !hasOlderTasks)
      // @log A task edited a mounted file while an update replaced it. Merge `file` into `path`, and delete it.
      for (const file of await releaseInodes(path))
        this.#log.warn("edits to a replaced project file kept", { path, file });
    return conflicts;
  }

  /** Gives root's entries the owner, and created directories the mode, that a first sync would have given them. */
  async #claimEntries({ path, source, user }: SyncRequest): Promise<void> {
    await using tree = new Tree(path, user, () => createdMode);
    await visitByDirectory((await readSource(source)).entries, async (name, { content, mode }) => {
      const found = await tree.find(name, false);
      if (found === undefined) return;
      const created =
        content === directoryContent
          ? await this.#created.unclaimedRecordOf(path + name.slice(sentRootName.length))
          : undefined;
      if (created && found.mode === createdMode) await tree.setMode(name, mode);
      if (!isSameOwner(found, user)) await tree.takeFrom(created?.owner ?? root, name);
    });
    await tree.flush();
  }

  /** Merges the project's files into the directory. `state` says where the base comes from, as the header explains. */
  async #update(
    request: SyncRequest,
    record: SyncRecord | undefined,
    state: "known" | "empty" | Carried,
    owner: User,
  ): Promise<readonly string[]> {
    const { path, source } = request;
    if (state !== "known") await this.#first.removeUnfinished(path);
    const files = await readSource(source);
    const wanted = files.entries;
    await using tree = new Tree(path, owner, (name) => wanted.get(name)?.mode ?? 0o755);
    const carried = typeof state === "object" ? state : undefined;
    const fetched = carried ? await this.#fetchHistory(request) : [];
    const history = [
      ...(fetched ?? []),
      ...(record?.history ?? []),
      ...(record?.base ?? []),
      ...(record?.pending ?? []),
    ];
    const recovered = await recover(tree, new Map(state === "known" ? record?.base : []), new Map(record?.pending));
    const base = new Map(carried ? await recognize(tree, history, wanted, carried.isEditOf) : recovered);
    if (carried) for (const [name, entry] of await carried.deletedAmong(wanted, tree)) base.set(name, entry);
    const save = async (entries: Entries, rest: Pick<SyncRecord, "pending" | "source">): Promise<void> => {
      // Without the managers' versions the directory stays unknown, so the next sync asks again.
      const birth = fetched ? await birthOf(path) : "unknown";
      await this.#records.write(path, {
        birth,
        base: [...entries],
        owner,
        history: superseded(history, entries),
        ...rest,
      });
    };
    const previous = state === "empty" ? root : (carried?.owner ?? record?.owner ?? root);
    const mayExist = async () => state !== "empty" || (await birthOf(path)) !== "";
    if (!isSameOwner(previous, owner) && (await mayExist()))
      await visitByDirectory(new Set([sentRootName, ...base.keys()]).entries(), (name) =>
        tree.takeFrom(previous, name),
      );
    await this.#replaced.makeWay({ tree, path, names: request.replaced ?? [], wanted }, base);
    const before = base.get(sentRootName);
    const after = wanted.get(sentRootName);
    // The record identifies the directory by its birth, so it must exist.
    if (after?.content === directoryContent) await tree.makeDirectory(sentRootName);
    else if (before && after && isFileContent(before.content) && before.content !== after.content) {
      // The path is a single file, and a container that has mounted it keeps its inode.
      if (request.hasOlderTasks) await holdInode(path, before);
      base.set(sentRootName, await restoreInode(path, before, after));
    }
    const result = await sync({
      tree,
      source: files,
      base,
      begin: (pending) => save(base, { pending: [...pending] }),
    });
    await save(result.base, { pending: [], source: result.conflicts.length === 0 ? source : undefined });
    return result.conflicts;
  }

  /**
   * Fetches the earlier versions of the project's files, because a restored directory may hold one that this node never
   * had. Undefined: no manager responded.
   */
  async #fetchHistory(request: SyncRequest): Promise<History | undefined> {
    let history: History = [];
    try {
      for await (const copy of request.otherVersions())
        history = distinct([...history, ...(await readSource(copy)).entries]);
      return history;
    } catch (error) {
      this.#log.debug("fetching earlier project files failed", { path: request.path, error });
      return undefined;
    }
  }
}

/** Whether the path holds only project files, and nobody has written them since the sync of `root`. */
function isAsSynced(path: string, root: string, { base }: SyncRecord, apart: readonly string[] = []): Promise<boolean> {
  const nameOf = (each: string) => sentRootName + each.slice(root.length);
  const stamps = new Map([
    ...base.map(([name, { content, stamp }]) => [name, content === directoryContent ? content : stamp] as const),
    ...apart.flatMap((each) => withParents(nameOf(each))).map((name) => [name, directoryContent] as const),
    ...apart.map((each) => [nameOf(each), "any"] as const),
  ]);
  return onThread("hasStamps", path, nameOf(path), stamps).catch(() => false);
}

async function hasNoFiles(directory: string): Promise<boolean> {
  for await (const entry of await opendir(directory))
    if (!entry.isDirectory() || !(await hasNoFiles(join(directory, entry.name)))) return false;
  return true;
}
