// Reads and writes single entries below a path, and follows no symlink there. Running tasks control the symlinks in that
// directory, and may change them at any moment. So each step goes through the descriptor of an open directory.

import { hash } from "node:crypto";
import { basename, dirname } from "node:path";
import { mapAtMost } from "../../../base/index.ts";
import { sentRootName } from "../../../model/index.ts";
import { isSameOwner, type Owner } from "../ownership.ts";
import { type Entry, type Found, isFileContent } from "./entries.ts";
import { flushAll } from "./flush.ts";
import type { Source } from "./source.ts";
import { onThread } from "./thread.ts";

/** The name of the directory that contains the tree. */
const parentName = ".";
const siblingsAtOnce = 256;
export const temporaryPrefix = ".skep-unfinished-";

interface OpenDirectory extends Owner {
  readonly name: string;
  readonly fd: number;
}

export interface NewFile {
  readonly name: string;
  readonly entry: Entry;
  readonly replaced?: Found | undefined;
}

export interface StagedFile extends Omit<NewFile, "replaced"> {
  readonly temporary: string;
  readonly replacedStamp: string | undefined;
}

/**
 * Names begin with `files`, which stands for the path itself. Its parent must exist. Calls may overlap only for entries
 * of one directory, as `visitByDirectory` makes them.
 */
export class Tree {
  readonly #path: string;
  readonly #owner: Owner;
  readonly #modeOf: (directory: string) => number;
  /** The directories above the last entry, the outermost first. */
  readonly #open: OpenDirectory[] = [];
  /** The files and directories that have changed since the last flush. */
  readonly #dirty = new Set<string>();
  readonly #created = new Set<string>();
  #entering: Promise<unknown> = Promise.resolve();

  constructor(path: string, owner: Owner, modeOf: (directory: string) => number) {
    this.#path = path;
    this.#owner = owner;
    this.#modeOf = modeOf;
  }

  async find(name: string, reads = true): Promise<Found | undefined> {
    const path = await this.locate(name);
    return path === undefined ? undefined : onThread("describe", path, reads);
  }

  /** Whether this tree has created the directory. */
  isNew(name: string): boolean {
    return this.#created.has(name);
  }

  /** False: it is a directory with entries, or a mount point. */
  async remove(name: string): Promise<boolean> {
    const path = await this.locate(name);
    const isRemoved = path === undefined ? undefined : await onThread("remove", path);
    if (isRemoved) this.#dirty.add(dirname(name));
    return isRemoved ?? true;
  }

  async setMode(name: string, mode: number): Promise<void> {
    const path = await this.locate(name);
    if (path) await onThread("chmod", path, mode);
    this.#dirty.add(name);
  }

  /** Gives the entry to the tree's owner, unless someone has changed its owner on the node. */
  async takeFrom(previous: Owner, name: string): Promise<void> {
    const path = await this.locate(name);
    const found = path && (await onThread("describe", path, false));
    if (!path || !found || !isSameOwner(found, previous)) return;
    await onThread("chown", path, this.#owner);
    this.#dirty.add(name);
  }

  /** False: a file or symlink is in its place, or in the place of a directory above it. */
  async makeDirectory(name: string): Promise<boolean> {
    const parent = await this.#enter(dirname(name), true);
    const directory = parent && (await this.#openIn(parent, name, true));
    if (directory) await this.#close([directory]);
    return directory !== undefined;
  }

  /** Creates the whole tree, and resolves with its entries. They are incomplete until a `flush`. */
  async createFrom({ entries, originOf }: Source): Promise<readonly (readonly [string, Entry])[]> {
    const parent = await this.#enter(parentName, false);
    if (parent === undefined) throw new Error(`${dirname(this.#path)} does not exist`);
    const created: (readonly [string, Entry])[] = [];
    // The real names of the directories above an entry: `files/a/b.txt` in the tree `/srv/app` gives `app` and `a`.
    const stepsTo = (name: string) => name.split("/").with(0, basename(this.#path)).slice(0, -1);
    const create = async ([directory, siblings]: readonly [string, readonly (readonly [string, Entry])[]]) => {
      const all = siblings.map(
        ([name, entry]) => [this.#lastNameOf(name), entry, originOf(name), this.#owner] as const,
      );
      const steps = stepsTo(siblings[0]?.[0] ?? "");
      const stamps = await onThread("createAll", `${this.#path}/${directory}/`, pathOf(parent), steps, all);
      for (const [at, [name, entry]] of siblings.entries()) created.push([name, { ...entry, stamp: stamps[at] }]);
    };
    // Each directory is a batch of its own, so two threads share a large tree.
    const directories = Map.groupBy(entries, ([name]) => dirname(name));
    const levels = Map.groupBy(directories, ([name]) => (name === parentName ? 0 : name.split("/").length));
    for (let depth = 0; depth < levels.size; depth++) {
      const calls = (levels.get(depth) ?? []).map(create);
      // After a failure the caller removes the tree, so no thread may still write to it.
      await Promise.allSettled(calls);
      await Promise.all(calls);
    }
    for (const [name] of created) this.#dirty.add(name);
    return created;
  }

  /**
   * Writes files and symlinks of one directory under temporary names. It leaves out what it cannot place, as when a
   * symlink has replaced their directory.
   */
  async stage(files: readonly NewFile[], { originOf }: Source): Promise<readonly StagedFile[]> {
    const directory = files[0] && (await this.#enter(dirname(files[0].name), true));
    if (directory === undefined) return [];
    const copies = files.map(({ name, entry, replaced }) => {
      const temporary = this.#temporaryNameOf(name);
      this.#dirty.add(`${directory.name}/${temporary}`);
      const { uid, gid } = replaced && isFileContent(replaced.content) ? replaced : this.#ownerIn(directory);
      return [temporary, entry, originOf(name), { uid, gid }] as const;
    });
    const stamps = await onThread("createAll", pathOf(directory), pathOf(directory), [], copies);
    return files
      .map(({ name, entry: { content, mode }, replaced }, at) => ({
        name,
        entry: { content, mode, stamp: stamps[at] },
        temporary: copies[at]?.[0] ?? "",
        replacedStamp: replaced?.stamp,
      }))
      .filter(({ entry }) => entry.stamp !== undefined);
  }

  /**
   * Renames the result of one `stage`. After a `flush`, readers see the old or the new content, even after a power
   * failure. False: the entry has been written since it was found, and stays.
   */
  async commit(files: readonly StagedFile[]): Promise<readonly boolean[]> {
    const directory = files[0] && (await this.#enter(dirname(files[0].name), false));
    // The directory is gone. That counts as a write to the entries that were to be replaced, and as success for new
    // ones.
    if (directory === undefined) return files.map(({ replacedStamp }) => replacedStamp === undefined);
    this.#dirty.add(directory.name);
    const renames = files.map((file) => [this.#lastNameOf(file.name), file.temporary, file.replacedStamp] as const);
    return onThread("replaceAll", pathOf(directory), renames);
  }

  async unstage(name: string): Promise<void> {
    await this.remove(`${dirname(name)}/${this.#temporaryNameOf(name)}`);
  }

  async flush(): Promise<void> {
    await flushAll(this.#path, [...this.#dirty], async (name) => {
      const path = await this.locate(name);
      if (path) await onThread("fsync", path);
    });
    this.#dirty.clear();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#close(this.#open.splice(0));
  }

  /** A path to the entry through its open directory. It is valid until a call for another directory. */
  async locate(name: string): Promise<string | undefined> {
    const directory = await this.#enter(dirname(name), false);
    return directory && this.#pathIn(directory, name);
  }

  #enter(name: string, creates: boolean): Promise<OpenDirectory | undefined> | OpenDirectory {
    const last = this.#open.at(-1);
    if (last?.name === name) return last;
    const entered = this.#entering.then(() => this.#walkTo(name, creates));
    this.#entering = entered.catch(() => undefined);
    return entered;
  }

  async #walkTo(name: string, creates: boolean): Promise<OpenDirectory | undefined> {
    const depth = this.#open.findLastIndex(
      (each) => each.name === parentName || `${name}/`.startsWith(`${each.name}/`),
    );
    if (depth + 1 < this.#open.length) await this.#close(this.#open.splice(depth + 1));
    if (this.#open.at(-1)?.name === name) return this.#open.at(-1);
    const parent = name === parentName ? undefined : await this.#walkTo(dirname(name), creates);
    const opened =
      name === parentName ? await this.#openParent() : parent && (await this.#openIn(parent, name, creates));
    if (opened) this.#open.push(opened);
    return opened;
  }

  /** The path up to here may have symlinks. */
  async #openParent(): Promise<OpenDirectory | undefined> {
    const opened = await onThread("openDirectory", `${dirname(this.#path)}/.`);
    return opened && { ...opened, name: parentName };
  }

  async #openIn(parent: OpenDirectory, name: string, creates: boolean): Promise<OpenDirectory | undefined> {
    const created = creates ? { ...this.#ownerIn(parent), mode: this.#modeOf(name) } : undefined;
    const opened = await onThread("openDirectory", this.#pathIn(parent, name), created);
    if (opened?.isNew) {
      this.#dirty.add(parent.name);
      this.#created.add(name);
    }
    return opened && { ...opened, name };
  }

  async #close(directories: readonly OpenDirectory[]): Promise<void> {
    await Promise.all(directories.map(({ fd }) => onThread("close", this.#path, fd)));
  }

  #pathIn(directory: OpenDirectory, name: string): string {
    return pathOf(directory) + this.#lastNameOf(name);
  }

  #lastNameOf(name: string): string {
    return basename(name === sentRootName ? this.#path : name);
  }

  /** The same for each attempt, so that the next sync finds what a crash has left. */
  #temporaryNameOf(name: string): string {
    return temporaryPrefix + hash("sha256", `${this.#path}/${name}`).slice(0, 16);
  }

  /** A new entry follows its directory, which a user or an entrypoint may have given to the program's user. */
  #ownerIn(directory: OpenDirectory): Owner {
    return directory.name === parentName || directory.uid === 0 ? this.#owner : directory;
  }
}

const pathOf = ({ fd }: OpenDirectory): string => `/proc/self/fd/${fd}/`;

/** Visits the entries of one directory concurrently, and the directories one after the other. */
export async function visitByDirectory<T>(
  entries: Iterable<readonly [string, T]>,
  visit: (name: string, value: T) => Promise<void>,
  order: "outer first" | "inner first" = "outer first",
): Promise<void> {
  const batches = batchesByDirectory(entries);
  for (const siblings of order === "outer first" ? batches : batches.reverse())
    await mapAtMost(siblings, siblings.length, ([name, value]) => visit(name, value));
}

/** Each batch has entries of one directory. The outer directories come first. */
export function batchesByDirectory<T>(entries: Iterable<readonly [string, T]>): (readonly [string, T])[][] {
  return [...Map.groupBy(entries, ([name]) => dirname(name))]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([, siblings]) =>
      Array.from({ length: Math.ceil(siblings.length / siblingsAtOnce) }, (_, at) =>
        siblings.slice(at * siblingsAtOnce, (at + 1) * siblingsAtOnce),
      ),
    );
}
