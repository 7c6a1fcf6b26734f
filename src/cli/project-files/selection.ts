// Selects the files that a deploy uploads for one bind-mounted path: those of this checkout, and the untracked files
// that earlier deploys have uploaded. It also lists what is left out, for the deploy's warnings.
//
// A *name* is a path within the mount, and "" is the mount itself. An untracked file's *sender* is the checkout or the
// CI job that uploaded it. For example, CI has sent the untracked `dist/app.js`, and a laptop without it deploys:
//
// 1. The constructor reads the files that Git tracks.
// 2. `#merge` finds that they lack `dist/app.js`. `sortMissing` keeps that file, because this checkout never sent it.

import { lstatSync } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { listSome } from "../../base/index.ts";
import { directoryPlaceholders, isDesktopMetadata, isWithin } from "../../model/index.ts";
import type { Contents } from "./archive.ts";
import { holdsLfsPointer, isSameContent } from "./content.ts";
import {
  addEntry,
  directoriesAbove,
  type Entries,
  type Entry,
  emptyDirectory,
  isSameEntries,
  leavesOf,
  parentsOf,
  readEntries,
  tryStat,
} from "./entries.ts";
import { checkoutIdOf, type GitPath } from "./git.ts";
import { hidesReadModes, hidesWriteModes, sentModeOf } from "./modes.ts";
import { emptySubmoduleText, lfsPointerText } from "./placeholders.ts";
import { holdsPrivateKey } from "./private-keys.ts";
import { wasModeSet } from "./times.ts";
import {
  type Checkout,
  ciJobOf,
  ciSender,
  isCiSender,
  type MissingFiles,
  type Senders,
  sortMissing,
} from "./untracked.ts";
import { covers, type UntrackedPath } from "./untracked-paths.ts";

export interface SelectionOptions {
  readonly path: string;
  readonly isReadOnly: boolean;
  readonly isCi: boolean;
  readonly isRequested: boolean;
  /** The paths whose untracked files are sent. */
  readonly untrackedPaths: readonly UntrackedPath[];
  /** Those of `untrackedPaths` that the user has named. */
  readonly namedPaths: readonly UntrackedPath[];
  /** The names that no task can see, because other mounts hide them. */
  readonly hidden: readonly string[];
  /** The names of the directories that have writable mounts of their own. Those report what they leave behind. */
  readonly dataInside: readonly string[];
  /** The targets of mounts inside this one. An engine cannot create them in a read-only mount. */
  readonly mountPoints: ReadonlyMap<string, "file" | "directory">;
  /** The CLI's own cache directory, which is never sent. */
  readonly cachePath?: string | undefined;
}

export interface Selected extends Contents, MissingFiles {
  /** The checkout's files that the tasks do not get. */
  readonly leftBehind: readonly string[];
  readonly outdated: readonly Outdated[];
  /**
   * The entries whose new write permissions wait until some file changes, because alone they are not worth new tasks.
   */
  readonly postponed?: readonly string[];
  /** The private keys that others can read until the next change. */
  readonly openKeys?: readonly string[];
  /** The entries that become writable for every user, although only the umask may have made them so. */
  readonly opened: readonly string[];
}

/** A file or directory that an earlier deploy has sent, and whose change in the checkout this one does not send. */
export interface Outdated {
  readonly name: string;
  /** The files in it that have changed or are gone. */
  readonly files: readonly string[];
  /** Whether this checkout has sent those files, and has nothing else there that was never sent. */
  readonly isOwn: boolean;
}

/** The checkout has placeholders instead of some of its content. */
export class IncompleteCheckout extends Error {}

export class Selection implements Checkout {
  readonly git: GitPath | undefined;
  readonly sender: string;
  readonly isRequested: boolean;
  readonly entries: Entries;
  readonly #options: SelectionOptions;
  /** The files that Git tracks, and the directories above them. */
  readonly #tracked: ReadonlySet<string>;
  readonly #skipped: readonly string[];
  /** The tracked files that only keep a data directory in Git. */
  readonly #placeholders: ReadonlySet<string>;
  /** The desktop metadata that this checkout has, and does not send. */
  readonly #metadata = new Set<string>();
  readonly #umask: number;
  /**
   * The tracked private keys. Under a strict umask other files may be sent as readable for others, but these are not.
   */
  #keys: ReadonlySet<string> | undefined;

  /** @throws TooLarge */
  constructor(options: SelectionOptions, git: GitPath | undefined) {
    const { path, isCi, untrackedPaths } = options;
    this.#options = options;
    this.git = git;
    this.isRequested = options.isRequested;
    this.sender = isCi ? ciSender : (git?.checkoutId ?? checkoutIdOf(path));
    const all = [...(git?.tracked ?? [])];
    // A database refuses to start in a directory with a .gitkeep, so a parent's mount leaves it out too.
    this.#placeholders = new Set(
      options.dataInside.flatMap((directory) => {
        const inside = all.filter((name) => isWithin(name, directory));
        const isData = inside.every((name) => directoryPlaceholders.has(relative(directory, name)));
        return isData && !this.sendsUntracked(directory) ? inside : [];
      }),
    );
    const files = all.filter((name) => !this.#placeholders.has(name));
    // A directory with only a tracked .gitkeep is for data, and this user may be unable to read it.
    const isData = files.every((name) => directoryPlaceholders.has(name)) && !this.sendsUntracked("");
    this.#tracked = new Set(isData ? [] : withDirectories(files));
    // A directory above a path of `--send-untracked` must be entered, even if nothing else in it is sent.
    const leadsToUntracked = (name: string) =>
      untrackedPaths.some((each) => isWithin(each.path, join(path, name)) && covers([each], each.path));
    const found = readEntries(path, (name, stats) => {
      if (this.#tracked.has(name)) return true;
      if (this.#isCache(name)) return false;
      if (leadsToUntracked(name)) return true;
      if (stats.isFile() && isDesktopMetadata(name)) this.#metadata.add(name);
      return this.sendsUntracked(name) && !this.#metadata.has(name);
    });
    this.entries = this.#withoutCache(found.entries);
    // `#skipped` lists the untracked files that are not sent, except those under another mount.
    const apart = [...options.hidden, ...options.dataInside];
    this.#skipped = found.skipped
      .flatMap((name) => skippedApartFrom(path, name, apart))
      .filter(
        (name) => !directoryPlaceholders.has(basename(name)) && !this.#isCache(name) && !this.#metadata.has(name),
      );
    // Without Git, the write permissions that the parent directory lacks are taken as the umask.
    this.#umask = git?.umask ?? ~(tryStat(dirname(path))?.mode ?? 0) & 0o022;
  }

  isNamed(name: string): boolean {
    return this.#options.untrackedPaths.some(({ path }) => path === join(this.#options.path, name));
  }

  isCovered(name: string): boolean {
    return covers(this.#options.namedPaths, join(this.#options.path, name));
  }

  sendsUntracked(name: string): boolean {
    return covers(this.#options.untrackedPaths, join(this.#options.path, name));
  }

  /**
   * Merges the checkout's files with `given`, those that the tasks have now. If the only differences stem from how
   * another version of Skep would have sent the same files, the old entries are returned, so that no task is replaced.
   * `wasCopy`: they were sent for a read-only mount.
   */
  async mergedWith(given: Contents | undefined, wasCopy = false): Promise<Selected> {
    const had = given && (wasCopy ? this.#withoutSentData(given.entries) : given.entries);
    const previous = had && { ...given, entries: this.#withoutCache(this.#withoutMetadata(had)) };
    // `shared` are the entries that a user has made writable for others. They keep their mode, and `keys` stay private.
    const shared = this.#sharedNames(previous);
    const keys = (this.#keys ??= this.#findKeys());
    const merged = await this.#merge(previous, shared, keys);
    if (given === undefined || had === undefined) return merged;
    // Without `hasSetModes`, the last deploy assumed that all write permissions for others came from the umask.
    const postponed = given.hasSetModes ? [] : [...shared].filter((name) => !this.#hadSameMode(name, given));
    const openKeys = [...keys].filter((name) => merged.entries.get(name)?.mode !== given.entries.get(name)?.mode);
    // The result without those changes of modes. If it equals what the tasks have, the changes wait for a real one.
    const plain =
      postponed.length + openKeys.length === 0
        ? merged
        : await this.#merge(previous, shared.difference(new Set(postponed)), keys.difference(new Set(openKeys)));
    return isSameEntries(plain.entries, previous?.entries) ? { ...plain, entries: had, postponed, openKeys } : merged;
  }

  #findKeys(): ReadonlySet<string> {
    const entries = hidesReadModes(this.#umask) ? [...this.entries] : [];
    const isKey = ([name, { type, content }]: [string, Entry]) =>
      type === "file" && this.#tracked.has(name) && holdsPrivateKey(content);
    return new Set(entries.filter(isKey).map(([name]) => name));
  }

  async #merge(
    previous: Contents | undefined,
    shared: ReadonlySet<string>,
    keys: ReadonlySet<string>,
  ): Promise<Selected> {
    const entries = this.#withSentModes(previous, shared, keys);
    // Without Git, a read-only mount treats a file as untracked only if an earlier deploy has recorded a sender for it.
    const isCopyWithoutGit = !this.git && this.#options.isReadOnly;
    const isUntracked = (name: string) => (isCopyWithoutGit ? previous?.senders?.has(name) : !this.#tracked.has(name));
    const untracked = leavesOf(entries).filter(isUntracked);
    const sender = this.#options.isCi ? ciJobOf(untracked, previous?.senders) : this.sender;
    const senders = new Map(untracked.map((name) => [name, sender]));
    for (const [name, type] of this.#options.mountPoints)
      addEntry(entries, name, (each) => (each === name ? { ...emptyDirectory, type } : undefined));
    const sent = leavesOf(previous?.entries ?? new Map());
    const lacking = sent.filter((name) => !entries.has(name));
    // Without Git, a writable mount cannot tell which files have left the project, so it keeps those that it lacks.
    const isBlind = (name: string) => this.git === undefined && !this.sendsUntracked(name);
    for (const name of lacking.filter((each) => isBlind(each) || this.#placeholders.has(each)))
      addEntry(entries, name, (each) => previous?.entries.get(each));
    const missing = await sortMissing(lacking, previous?.senders, this, sent, sender);
    for (const name of missing.kept) {
      addEntry(entries, name, (each) => previous?.entries.get(each));
      senders.set(name, previous?.senders?.get(name) ?? "");
    }
    const skipped = this.#skipped.map((name) => ({ name, ...this.#compareSkipped({ entries, senders }, name) }));
    const deleted = lacking.filter((name) => entries.has(name) && this.#isDeleted(name, senders.get(name)));
    return {
      entries,
      senders: this.git || senders.size > 0 ? senders : undefined,
      ...(this.#mayHideModes && { hasSetModes: true }),
      kept: missing.kept.filter((name) => entries.has(name)),
      dropped: missing.dropped,
      contested: missing.contested.filter((name) => entries.has(name)),
      leftBehind: skipped.flatMap(({ name, hasNew, changed }) => (hasNew || changed.length > 0 ? name : [])),
      outdated: this.#outdated(skipped, deleted, senders),
      opened: [...shared].filter((name) => isWorldWritable(entries, name) && !isWorldWritable(previous?.entries, name)),
    };
  }

  /**
   * Warns of new empty submodules and Git LFS pointers. `had`: the files that the tasks have now, or undefined if they
   * may have any. @throws IncompleteCheckout if a placeholder would replace one of them
   */
  checkPlaceholders(
    had: readonly string[] | undefined,
    previous: Contents | undefined,
    shown: string,
  ): readonly string[] {
    const list = (names: readonly string[]) =>
      listSome(
        names.map((name) => (name ? `${shown}/${name}` : shown)),
        3,
      );
    const filled = new Set(withDirectories(had ?? []));
    // A task that mounts the placeholder itself needs its content.
    const isNeeded = (name: string) => had === undefined || filled.has(name) || (name === "" && !previous);
    const submodules = this.git?.emptySubmodules ?? [];
    if (submodules.some(isNeeded)) throw new IncompleteCheckout(emptySubmoduleText(list(submodules.filter(isNeeded))));
    // Git tracks no empty directory, so an export of a commit has one only in place of a submodule.
    const emptied = !this.git && previous?.senders ? this.#emptiedDirectories(previous) : [];
    if (emptied.length > 0)
      throw new IncompleteCheckout(
        `${list(emptied)} is empty, but the last deploy sent files from Git there. Check out the submodule ('submodules: recursive' for actions/checkout), or delete the empty directory`,
      );
    const isPointer = (entry: Entry | undefined) => entry?.type === "file" && holdsLfsPointer(entry.content);
    const pointers = [...this.entries].flatMap(([name, entry]) =>
      isPointer(entry) && !isPointer(previous?.entries.get(name)) ? name : [],
    );
    if (pointers.some(isNeeded)) throw new IncompleteCheckout(lfsPointerText(list(pointers.filter(isNeeded))));
    const added = previous ? [] : submodules;
    return [
      ...(added.length > 0 ? [emptySubmoduleText(list(added))] : []),
      ...(pointers.length > 0 ? [lfsPointerText(list(pointers))] : []),
    ];
  }

  #emptiedDirectories({ entries, senders }: Contents): readonly string[] {
    const tracked = [...entries].flatMap(([name, { type }]) => (type === "file" && !senders?.has(name) ? name : []));
    const filled = directoriesAbove(tracked);
    return leavesOf(this.entries).filter((name) => this.entries.get(name)?.type === "directory" && filled.has(name));
  }

  #withSentModes(
    previous: Contents | undefined,
    shared: ReadonlySet<string>,
    keys: ReadonlySet<string>,
  ): Map<string, Entry> {
    const entries = new Map([["", emptyDirectory]]);
    for (const [name, entry] of this.entries) {
      const context = {
        umask: this.#umask,
        isReadOnly: this.#options.isReadOnly,
        isTracked: this.#tracked.has(name),
        isKey: keys.has(name),
        previous: previous?.entries.get(name)?.mode,
      };
      const mode = shared.has(name) ? entry.mode : sentModeOf(entry, context);
      entries.set(name, mode === entry.mode ? entry : { ...entry, mode });
    }
    return entries;
  }

  /** Whether write permissions for others may be just an effect of the umask. It matters only for a writable mount. */
  get #mayHideModes(): boolean {
    return !this.#options.isReadOnly && hidesWriteModes(this.#umask);
  }

  /** The entries that a user has made writable for others, although the umask would explain their mode too. */
  #sharedNames(previous: Contents | undefined): ReadonlySet<string> {
    const wasSet = (name: string) => this.git?.wasModeSet(name) ?? wasModeSet(join(this.#options.path, name));
    const names = [...(this.#mayHideModes ? this.entries : [])].flatMap(([name, { type, mode }]) => {
      if (type === "symlink" || (mode & 0o022) === 0) return [];
      // `wasSet` cannot tell `chmod +x` from `chmod 777`, so an executable counts only if its directory was set too.
      const isExecutable = type === "file" && (mode & 0o100) !== 0;
      const isSet = wasSet(name) && (!isExecutable || wasSet(parentsOf(name).at(-1) ?? ".."));
      // A later write removes that trace from the file's times, so an entry that was sent with this mode keeps it.
      return isSet || this.#hadSameMode(name, previous) ? name : [];
    });
    return new Set(names);
  }

  #hadSameMode(name: string, previous: Contents | undefined): boolean {
    return previous?.entries.get(name)?.mode === this.entries.get(name)?.mode;
  }

  #isCache(name: string): boolean {
    const { path, cachePath } = this.#options;
    return cachePath !== undefined && !isWithin(path, cachePath) && isWithin(join(path, name), cachePath);
  }

  /** Also leaves out the directories that hold nothing else. */
  #withoutCache(entries: Entries): Entries {
    const { path, cachePath } = this.#options;
    if (cachePath === undefined || !isWithin(cachePath, path)) return entries;
    const rest = new Map([...entries].filter(([name]) => this.#tracked.has(name) || !this.#isCache(name)));
    for (const name of parentsOf(relative(path, cachePath)).toReversed())
      if (leavesOf(rest).includes(name)) rest.delete(name);
    return rest;
  }

  /** A read-only copy has every file of the checkout. Its untracked files must not reach a data directory later. */
  #withoutSentData(entries: Entries): Entries {
    const isData = (name: string) => this.#options.dataInside.some((each) => isWithin(name, each));
    return new Map([...entries].filter(([name]) => !isData(name) || this.entries.has(name)));
  }

  #withoutMetadata(entries: Entries): Entries {
    if (this.#metadata.size === 0) return entries;
    return new Map([...entries].filter(([name]) => !this.#metadata.has(name)));
  }

  /** Whether the user has deleted a file that the deploy keeps. A CI job may just not have generated it. */
  #isDeleted(name: string, sender: string | undefined): boolean {
    const { hidden, dataInside } = this.#options;
    if (this.sendsUntracked(name) || [...hidden, ...dataInside].some((each) => isWithin(name, each))) return false;
    const isThisCheckout = sender === this.sender && sender !== ciSender;
    const wasHere = sender === undefined ? this.git === undefined : isThisCheckout;
    return wasHere && !this.#has(name);
  }

  #isOwn(sender: string | undefined): boolean {
    return this.#options.isCi ? isCiSender(sender) : sender === this.sender;
  }

  #has(name: string): boolean {
    try {
      return lstatSync(join(this.#options.path, name)) !== undefined;
    } catch (error) {
      return (error as NodeJS.ErrnoException).code === "EACCES";
    }
  }

  /** A deleted file counts for the skipped directory around it, or else for its outermost parent that is gone. */
  #outdated(skipped: readonly Compared[], deleted: readonly string[], senders: Senders): readonly Outdated[] {
    const byName = new Map(skipped.map((each) => [each.name.replace(/\/$/, ""), each]));
    const gone = Map.groupBy(
      deleted,
      (name) => parentsOf(name).find((each) => byName.has(each) || !this.#has(each)) ?? name,
    );
    return [...new Set([...byName.keys(), ...gone.keys()])].flatMap((name) => {
      const { changed = [], hasNew = false } = byName.get(name) ?? {};
      const files = [...changed, ...(gone.get(name) ?? [])];
      const isOwn = !hasNew && files.every((each) => this.#isOwn(senders.get(each)));
      return files.length > 0 ? { name, files, isOwn } : [];
    });
  }

  /** Compares a skipped file or directory with what earlier deploys have sent of it. */
  #compareSkipped({ entries, senders }: Contents, skipped: string): Omit<Compared, "name"> {
    const name = skipped.replace(/\/$/, "");
    const isSame = (each: string, { type, mode, content }: Entry): boolean => {
      const sent = entries.get(each);
      // Another checkout may have another umask.
      const modeBits = type === "file" && this.#isOwn(senders?.get(each)) ? 0o755 : 0;
      return sent?.type === type && isSameContent(sent.content, content) && ((sent.mode ^ mode) & modeBits) === 0;
    };
    try {
      const found = readEntries(
        join(this.#options.path, name),
        (each) => entries.has(childOf(name, each)) && !isDesktopMetadata(each),
        name === "" ? undefined : lstatSync(join(this.#options.path, name)),
      );
      const changed = [...found.entries].flatMap(([each, entry]) =>
        isSame(childOf(name, each), entry) ? [] : childOf(name, each),
      );
      return { hasNew: !found.skipped.every(isDesktopMetadata), changed };
    } catch {
      return { hasNew: true, changed: [] };
    }
  }
}

interface Compared {
  readonly name: string;
  /** Whether it has files that no deploy has sent. */
  readonly hasNew: boolean;
  readonly changed: readonly string[];
}

/** Splits a skipped directory so that none of the names covers one of `apart`. */
function skippedApartFrom(root: string, skipped: string, apart: readonly string[]): readonly string[] {
  const name = skipped.replace(/\/$/, "");
  if (apart.some((each) => isWithin(name, each))) return [];
  const isAbove = (parent: string, child: string) => parent === "" || (child !== parent && isWithin(child, parent));
  const leadsApart = (each: string) => apart.some((other) => isAbove(each, other));
  if (!leadsApart(name) || !tryStat(join(root, name))?.isDirectory()) return [skipped];
  const inside = readEntries(join(root, name), (each) => leadsApart(childOf(name, each))).skipped;
  return inside.map((each) => childOf(name, each)).filter((each) => !apart.some((other) => isWithin(each, other)));
}

const isWorldWritable = (entries: Entries | undefined, name: string): boolean =>
  ((entries?.get(name)?.mode ?? 0) & 0o002) !== 0;
const withDirectories = (names: readonly string[]): readonly string[] => [...directoriesAbove(names), ...names];
const childOf = (parent: string, name: string): string => [parent, name].filter(Boolean).join("/");
