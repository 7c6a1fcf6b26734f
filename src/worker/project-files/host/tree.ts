// Reads and writes single entries below a path, and follows no link there. Running tasks control the links in that
// folder, and may change them at any moment. So each step goes through the handle of an open folder.

import { createHash } from "node:crypto";
import { type BigIntStats, constants, createReadStream } from "node:fs";
import * as fs from "node:fs/promises";
import { basename, dirname } from "node:path";
import { makeFolders } from "../../../base/host/index.js";
import { sentBytesMax, sentRootName } from "../../../model/index.js";
import type { Owner } from "../project-files.js";

export interface Found {
  /** As in `LaidEntry`, or `other`. */
  readonly content: string;
  readonly mode: number;
  readonly stamp: string;
}

export const folderContent = "folder";
export const linkContent = (target: string): string => `link:${target}`;

export async function fileContent(bytes: AsyncIterable<Uint8Array>): Promise<string> {
  const hash = createHash("sha256");
  for await (const chunk of bytes) hash.update(chunk);
  return `file:${hash.digest("hex")}`;
}

/** Changes with each write. */
export const stampOf = ({ size, mtimeNs }: BigIntStats): string => `${size}:${mtimeNs}`;

const { O_RDONLY, O_DIRECTORY, O_NOFOLLOW, O_NONBLOCK, O_NOCTTY } = constants;
const readFlags = O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY;
const unfinishedName = ".skep-unfinished";

/** Names begin with `files`, which stands for the path itself. */
export class Tree {
  readonly #path: string;
  readonly #owner: Owner;
  readonly #modeOf: (folder: string) => number;

  constructor(path: string, owner: Owner, modeOf: (folder: string) => number) {
    this.#path = path;
    this.#owner = owner;
    this.#modeOf = modeOf;
  }

  /** Without `reads`, the content of a file is `other`. */
  find(name: string, reads = true): Promise<Found | undefined> {
    return this.#at(name, false, async (path) => {
      const stats = await fs.lstat(path, { bigint: true }).catch(ignoring("ENOENT"));
      if (stats === undefined) return undefined;
      const facts = { mode: Number(stats.mode) & 0o777, stamp: stampOf(stats) };
      if (stats.isDirectory()) return { ...facts, content: folderContent };
      if (stats.isSymbolicLink()) return { ...facts, content: linkContent(await fs.readlink(path)) };
      if (!reads || !stats.isFile() || stats.size > sentBytesMax) return { ...facts, content: "other" };
      const read = (file: fs.FileHandle) => fileContent(file.createReadStream({ end: sentBytesMax, autoClose: false }));
      return { ...facts, content: await withOpen(path, readFlags, read) };
    });
  }

  /** False: it is a folder with entries, or a mount point. */
  async remove(name: string): Promise<boolean> {
    const removed = await this.#at(name, false, async (path, folder) => {
      const removal = (await fs.lstat(path)).isDirectory() ? fs.rmdir(path) : fs.unlink(path);
      return removal.then(() => folder.sync().then(() => true), ignoring("ENOTEMPTY", "EEXIST", "EBUSY"));
    });
    return removed === true;
  }

  async setMode(name: string, mode: number): Promise<void> {
    await this.#at(name, false, (path) => withOpen(path, readFlags, (file) => file.chmod(mode)));
  }

  /** False: a file or link is in the place of a folder above it. */
  async makeFolder(name: string): Promise<boolean> {
    return (await this.#at(name, true, (path, folder) => this.#make(name, path, folder).then(() => true))) === true;
  }

  /** Copies a file or link. Readers see the old one or the new one, also after a power cut. False: as `makeFolder`. */
  async place(name: string, source: string, mode: number): Promise<boolean> {
    const placed = await this.#at(name, true, async (path, folder) => {
      const { uid, gid } = (await ownerOfFile(path)) ?? (await this.#ownerIn(name, folder));
      const unfinished = `${dirname(path)}/${unfinishedName}`;
      const write = async (file: fs.FileHandle): Promise<void> => {
        await fs.writeFile(file, createReadStream(source));
        await file.chown(uid, gid).catch(ignoring("EPERM"));
        await file.chmod(mode);
        await file.sync();
      };
      await fs.rm(unfinished, { force: true });
      try {
        if ((await fs.lstat(source)).isSymbolicLink()) await fs.symlink(await fs.readlink(source), unfinished);
        else await withOpen(unfinished, "wx", write);
        await fs.rename(unfinished, path);
      } finally {
        await fs.rm(unfinished, { force: true });
      }
      await folder.sync();
      return true;
    });
    return placed === true;
  }

  /**
   * Calls `use` with a path to the entry that leads through its open folder. Undefined: there is no such folder.
   * `creates`: missing folders are made.
   */
  async #at<T>(
    name: string,
    creates: boolean,
    use: (path: string, folder: fs.FileHandle) => Promise<T>,
  ): Promise<T | undefined> {
    const isRoot = name === sentRootName;
    const enter = async (path: string, flags: number): Promise<T | undefined> => {
      await using folder = await fs
        .open(path, flags | O_RDONLY | O_DIRECTORY)
        .catch(ignoring("ENOENT", "ENOTDIR", "ELOOP"));
      const entry = `/proc/self/fd/${folder?.fd}/${basename(isRoot ? this.#path : name)}`;
      return folder && (await use(entry, folder));
    };
    if (isRoot) {
      if (creates) await makeFolders(dirname(this.#path), 0o755);
      return enter(dirname(this.#path), 0);
    }
    return this.#at(dirname(name), creates, async (path, above) => {
      if (creates) await this.#make(dirname(name), path, above);
      return enter(path, O_NOFOLLOW);
    });
  }

  async #make(name: string, path: string, above: fs.FileHandle): Promise<void> {
    if (!(await fs.mkdir(path, 0o700).then(() => true, ignoring("EEXIST")))) return;
    const { uid, gid } = await this.#ownerIn(name, above);
    await withOpen(path, readFlags | O_DIRECTORY, async (folder) => {
      await folder.chown(uid, gid).catch(ignoring("EPERM"));
      await folder.chmod(this.#modeOf(name));
    });
    await above.sync();
  }

  /** A new entry follows its folder, which a user or an entrypoint may have given to the program's user. */
  async #ownerIn(name: string, folder: fs.FileHandle): Promise<Owner> {
    const stats = await folder.stat();
    return name === sentRootName || stats.uid === 0 ? this.#owner : stats;
  }
}

async function ownerOfFile(path: string): Promise<Owner | undefined> {
  const stats = await fs.lstat(path).catch(ignoring("ENOENT"));
  return stats?.isFile() ? stats : undefined;
}

async function withOpen<T>(path: string, flags: number | string, use: (file: fs.FileHandle) => Promise<T>): Promise<T> {
  await using file = await fs.open(path, flags, 0o600);
  return await use(file);
}

export function ignoring(...codes: readonly string[]): (error: NodeJS.ErrnoException) => undefined {
  return (error) => {
    if (!codes.includes(error.code ?? "")) throw error;
    return undefined;
  };
}
