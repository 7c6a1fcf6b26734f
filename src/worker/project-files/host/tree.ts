// Reads and writes single entries below a path, and follows no symlink there. Running tasks control the symlinks in that
// directory, and may change them at any moment. So each step goes through the handle of an open directory.

import { createHash } from "node:crypto";
import { constants } from "node:fs";
import * as fs from "node:fs/promises";
import { basename, dirname } from "node:path";
import { isWithin, sentBytesMax, sentRootName } from "../../../model/index.js";
import { isSameOwner, type Owner } from "../ownership.js";
import { directoryContent, type Entry, fileContent, ignoring, isFileContent, linkContent, stampOf } from "./entries.js";
import { flushAll } from "./flush.js";

const { O_RDONLY, O_DIRECTORY, O_NOFOLLOW, O_NONBLOCK, O_NOCTTY, COPYFILE_EXCL } = constants;
const readFlags = O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY;
/** The name of the directory that contains the tree. */
const parentName = ".";

export interface Found extends Entry, Owner {}

interface OpenDirectory extends Owner {
  readonly name: string;
  readonly handle: fs.FileHandle;
}

/** Names begin with `files`, which stands for the path itself. Its parent must exist. Calls must not overlap. */
export class Tree {
  readonly #path: string;
  readonly #owner: Owner;
  readonly #modeOf: (directory: string) => number;
  /** The directories above the last entry, the outermost first. */
  readonly #open: OpenDirectory[] = [];
  /** The files and directories that have changed since the last flush. */
  readonly #dirty = new Set<string>();

  constructor(path: string, owner: Owner, modeOf: (directory: string) => number) {
    this.#path = path;
    this.#owner = owner;
    this.#modeOf = modeOf;
  }

  async find(name: string, reads = true): Promise<Found | undefined> {
    const path = await this.#locate(name);
    return path === undefined ? undefined : describe(path, reads);
  }

  /** False: it is a directory with entries, or a mount point. */
  async remove(name: string): Promise<boolean> {
    const path = await this.#locate(name);
    const stats = path && (await fs.lstat(path).catch(ignoring("ENOENT")));
    if (!path || !stats) return true;
    this.#dirty.add(dirname(name));
    const removal = stats.isDirectory() ? fs.rmdir(path) : fs.unlink(path);
    return (await removal.then(() => true, ignoring("ENOTEMPTY", "EEXIST", "EBUSY"))) ?? false;
  }

  async setMode(name: string, mode: number): Promise<void> {
    await this.#withOpen(name, (file) => file.chmod(mode));
    this.#dirty.add(name);
  }

  /** Gives the entry to the tree's owner, unless someone has changed its owner on the node. */
  async takeFrom(previous: Owner, name: string): Promise<void> {
    const path = await this.#locate(name);
    const found = path && (await describe(path, false));
    if (!path || !found || !isSameOwner(found, previous)) return;
    await fs.lchown(path, this.#owner.uid, this.#owner.gid).catch(ignoring("EPERM", "ENOENT"));
    this.#dirty.add(name);
  }

  /** False: a file or symlink is in its place, or in the place of a directory above it. */
  async makeDirectory(name: string): Promise<boolean> {
    return (await this.#enter(name, true)) !== undefined;
  }

  /** Writes a file or symlink under a temporary name, and resolves with its stamp. Undefined: as `makeDirectory`. */
  async stage(
    name: string,
    source: string,
    { content }: Entry,
    replaced: Owner | undefined,
  ): Promise<string | undefined> {
    const directory = await this.#enter(dirname(name), true);
    if (directory === undefined) return undefined;
    const staged = this.#stagedName(name);
    const path = this.#pathIn(directory, staged);
    if (isFileContent(content)) await fs.copyFile(source, path, COPYFILE_EXCL);
    else await fs.symlink(await fs.readlink(source), path);
    const { uid, gid } = replaced ?? this.#ownerIn(directory);
    await fs.lchown(path, uid, gid).catch(ignoring("EPERM"));
    this.#dirty.add(staged);
    return stampOf(await fs.lstat(path, { bigint: true }));
  }

  /** Renames the staged entry. After a `flush`, readers see the old or the new content, even after a power failure. */
  async commit(name: string): Promise<void> {
    const directory = await this.#enter(dirname(name), false);
    if (directory) await fs.rename(this.#pathIn(directory, this.#stagedName(name)), this.#pathIn(directory, name));
    this.#dirty.add(dirname(name));
  }

  async unstage(name: string): Promise<void> {
    await this.remove(this.#stagedName(name));
  }

  async flush(): Promise<void> {
    await flushAll(this.#path, [...this.#dirty], async (name) => {
      if (name === parentName) await (await this.#enter(name, false))?.handle.sync();
      else await this.#withOpen(name, (file) => file.sync());
    });
    this.#dirty.clear();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { handle } of this.#open.splice(0)) await handle.close();
  }

  /** A path to the entry through its open directory. It is valid until the next call. */
  async #locate(name: string): Promise<string | undefined> {
    const directory = await this.#enter(dirname(name), false);
    return directory && this.#pathIn(directory, name);
  }

  async #enter(name: string, creates: boolean): Promise<OpenDirectory | undefined> {
    const depth = this.#open.findLastIndex((each) => each.name === parentName || isWithin(name, each.name));
    for (const { handle } of this.#open.splice(depth + 1)) await handle.close();
    if (this.#open.at(-1)?.name === name) return this.#open.at(-1);
    if (name === parentName) return this.#push(name, dirname(this.#path), 0);
    const parent = await this.#enter(dirname(name), creates);
    if (parent === undefined) return undefined;
    const path = this.#pathIn(parent, name);
    if (creates && (await fs.mkdir(path, 0o700).then(() => true, ignoring("EEXIST")))) {
      const { uid, gid } = this.#ownerIn(parent);
      await using created = await fs.open(path, readFlags | O_DIRECTORY);
      await created.chown(uid, gid).catch(ignoring("EPERM"));
      await created.chmod(this.#modeOf(name));
      this.#dirty.add(parent.name);
    }
    return this.#push(name, path, O_NOFOLLOW);
  }

  async #push(name: string, path: string, flags: number): Promise<OpenDirectory | undefined> {
    const handle = await fs.open(path, flags | O_RDONLY | O_DIRECTORY).catch(ignoring("ENOENT", "ENOTDIR", "ELOOP"));
    if (handle === undefined) return undefined;
    const { uid, gid } = await handle.stat();
    this.#open.push({ name, handle, uid, gid });
    return this.#open.at(-1);
  }

  async #withOpen(name: string, use: (file: fs.FileHandle) => Promise<void>): Promise<void> {
    const path = await this.#locate(name);
    await using file = path ? await fs.open(path, readFlags).catch(ignoring("ENOENT", "ELOOP", "ENXIO")) : undefined;
    if (file) await use(file);
  }

  #pathIn({ handle }: OpenDirectory, name: string): string {
    return `/proc/self/fd/${handle.fd}/${basename(name === sentRootName ? this.#path : name)}`;
  }

  /** The same for each attempt, so that the next sync finds what a crash has left. */
  #stagedName(name: string): string {
    const hash = createHash("sha256").update(`${this.#path}/${name}`).digest("hex");
    return `${dirname(name)}/.skep-unfinished-${hash.slice(0, 16)}`;
  }

  /** A new entry follows its directory, which a user or an entrypoint may have given to the program's user. */
  #ownerIn(directory: OpenDirectory): Owner {
    return directory.name === parentName || directory.uid === 0 ? this.#owner : directory;
  }
}

/** Without `reads`, the content of a file is `other`. */
export async function describe(path: string, reads = true): Promise<Found | undefined> {
  const stats = await fs.lstat(path, { bigint: true }).catch(ignoring("ENOENT"));
  if (stats === undefined) return undefined;
  const found = {
    mode: Number(stats.mode) & 0o777,
    stamp: stampOf(stats),
    uid: Number(stats.uid),
    gid: Number(stats.gid),
  };
  if (stats.isDirectory()) return { ...found, content: directoryContent };
  if (stats.isSymbolicLink()) return { ...found, content: linkContent(await fs.readlink(path)) };
  if (!reads || !stats.isFile() || stats.size > sentBytesMax) return { ...found, content: "other" };
  await using file = await fs.open(path, readFlags);
  return { ...found, content: await fileContent(file.createReadStream({ end: sentBytesMax, autoClose: false })) };
}
