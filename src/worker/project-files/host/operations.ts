// The blocking file operations that thread.ts runs. Their source text is the thread's program, so this file imports only
// types, and the function refers to nothing outside itself.

import type * as Crypto from "node:crypto";
import type * as Fs from "node:fs";
import type { Owner } from "../ownership.ts";
import type { Entry, Found } from "./entries.ts";

/** A directory, a symlink, or a chunk of a file. */
export type Write = { readonly name: string; readonly mode: number } & (
  | { readonly type: "directory" }
  | { readonly type: "symlink"; readonly target: string }
  | { readonly type: "file"; readonly bytes: Uint8Array; readonly isFirst: boolean; readonly isLast: boolean }
);

/** Where a copy has the content of a file: in a file of its own, or in a part of a pack. */
export type Origin = readonly [path: string, offset?: number, size?: number];
export type NewEntry = readonly [name: string, entry: Entry, origin: Origin, owner: Owner];
type NewDirectory = Owner & { readonly mode: number };
type Replacement = readonly [name: string, staged: string, stamp: string | undefined];

/** What a path leads to. */
export interface Inspected {
  readonly realPath: string;
  /** With only its first names. */
  readonly directory?: { readonly birthtimeNs: bigint; readonly ino: bigint; readonly names: readonly string[] };
}

/** Each operation takes a path first. */
export function fileOperations(fs: typeof Fs, { createHash, hash: hashOnce }: typeof Crypto, hashedBytesMax: number) {
  const { O_RDONLY, O_DIRECTORY, O_NOFOLLOW, O_NONBLOCK, O_NOCTTY, COPYFILE_EXCL } = fs.constants;
  const readFlags = O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY;
  const buffer = new Uint8Array(256 * 1024);

  function ignoring<T>(codes: readonly string[], call: () => T): T | undefined {
    try {
      return call();
    } catch (error) {
      if (!codes.includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
      return undefined;
    }
  }

  function succeeds(codes: readonly string[], call: () => unknown): boolean {
    return ignoring(codes, () => [call()]) !== undefined;
  }

  function withOpen<T>(path: string, flags: number | string, use: (fd: number) => T): T {
    const fd = fs.openSync(path, flags, 0o600);
    try {
      return use(fd);
    } finally {
      fs.closeSync(fd);
    }
  }

  function withDirectory<T>(path: string, use: (directory: Fs.Dir) => T): T {
    const directory = fs.opendirSync(path);
    try {
      return use(directory);
    } finally {
      directory.closeSync();
    }
  }

  const lstat = (path: string) => fs.lstatSync(path, { bigint: true, throwIfNoEntry: false });
  const realPathOf = (path: string) => ignoring(["ENOENT"], () => fs.realpathSync.native(path));
  /** A file's *stamp* is its size and modification time. An unchanged stamp stands for unchanged content. */
  const stampOf = (stats: Fs.BigIntStats | undefined) => stats && `${stats.size}:${stats.mtimeNs}`;

  function hashOf(fd: number): string {
    const hash = createHash("sha256");
    for (let total = 0, read = 1; read > 0 && total <= hashedBytesMax; total += read) {
      read = fs.readSync(fd, buffer, 0, buffer.length, null);
      hash.update(buffer.subarray(0, read));
    }
    return hash.digest("hex");
  }

  function contentOf(path: string, stats: Fs.BigIntStats, reads: boolean): string {
    if (stats.isDirectory()) return "folder";
    if (stats.isSymbolicLink()) return `link:${fs.readlinkSync(path)}`;
    if (!reads || !stats.isFile() || stats.size > hashedBytesMax) return "other";
    return `file:${withOpen(path, readFlags, hashOf)}`;
  }

  /** Without `reads`, the content of a file is `other`. */
  function describe(path: string, reads = true): Found | undefined {
    const stats = lstat(path);
    if (stats === undefined) return undefined;
    const owner = { uid: Number(stats.uid), gid: Number(stats.gid) };
    return {
      content: contentOf(path, stats, reads),
      mode: Number(stats.mode) & 0o777,
      stamp: stampOf(stats),
      ...owner,
    };
  }

  /** For a copy, which nobody writes meanwhile. */
  function readTree(path: string, name: string, entries = new Map<string, Entry>()): Map<string, Entry> {
    const stats = fs.lstatSync(path, { bigint: true });
    entries.set(name, { content: contentOf(path, stats, true), mode: Number(stats.mode) & 0o777 });
    const children = stats.isDirectory() ? fs.readdirSync(path, { withFileTypes: true }) : [];
    for (const child of children.sort((a, b) => (a.name < b.name ? -1 : 1))) {
      if (child.isFile())
        entries.set(`${name}/${child.name}`, withOpen(`${path}/${child.name}`, readFlags, fileEntryOf));
      else readTree(`${path}/${child.name}`, `${name}/${child.name}`, entries);
    }
    return entries;
  }

  function fileEntryOf(fd: number): Entry {
    const { mode, size } = fs.fstatSync(fd);
    const isWhole = size <= buffer.length && fs.readSync(fd, buffer, 0, size, 0) === size;
    return {
      content: `file:${isWhole ? hashOnce("sha256", buffer.subarray(0, size)) : hashOf(fd)}`,
      mode: mode & 0o777,
    };
  }

  /**
   * Whether each entry has its stamp in `stamps`. There, a directory has `folder`, and `any` accepts a whole subtree.
   */
  function hasStamps(path: string, name: string, stamps: ReadonlyMap<string, string | undefined>): boolean {
    if (stamps.get(name) === "any") return true;
    const stats = fs.lstatSync(path, { bigint: true });
    if (!stats.isDirectory()) return stamps.get(name) === stampOf(stats);
    if (stamps.get(name) !== "folder") return false;
    return withDirectory(path, (directory) => {
      for (let child = directory.readSync(); child; child = directory.readSync())
        if (!hasStamps(`${path}/${child.name}`, `${name}/${child.name}`, stamps)) return false;
      return true;
    });
  }

  function inspect(path: string, namesMax: number): Inspected | undefined {
    const realPath = realPathOf(path);
    if (realPath === undefined) return undefined;
    const stats = namesMax > 0 ? fs.statSync(realPath, { bigint: true }) : undefined;
    if (!stats?.isDirectory()) return { realPath };
    const names: string[] = [];
    withDirectory(realPath, (directory) => {
      for (let child = directory.readSync(); child && names.length < namesMax; child = directory.readSync())
        names.push(child.name);
    });
    return { realPath, directory: { birthtimeNs: stats.birthtimeNs, ino: stats.ino, names } };
  }

  function writeBytes(fd: number, bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length;) at += fs.writeSync(fd, bytes, at, bytes.length - at);
  }

  function write(path: string, entry: Write, owner: Owner | undefined): void {
    if (entry.type === "file")
      return withOpen(path, entry.isFirst ? "wx" : "a", (fd) => {
        writeBytes(fd, entry.bytes);
        if (entry.isLast && owner) fs.fchownSync(fd, owner.uid, owner.gid);
        if (entry.isLast) fs.fchmodSync(fd, entry.mode);
      });
    if (entry.type === "symlink") fs.symlinkSync(entry.target, path);
    else fs.mkdirSync(path);
    if (owner) fs.lchownSync(path, owner.uid, owner.gid);
    if (entry.type === "directory") fs.chmodSync(path, entry.mode);
  }

  const chown = (path: string, { uid, gid }: Owner) =>
    ignoring(["EPERM", "ENOENT"], () => fs.lchownSync(path, uid, gid));
  const withEntry = (path: string, use: (fd: number) => void) =>
    ignoring(["ENOENT", "ELOOP", "ENXIO"], () => withOpen(path, readFlags, use));

  function makeDirectory(path: string, { uid, gid, mode }: NewDirectory): void {
    fs.mkdirSync(path, 0o700);
    withOpen(path, readFlags | O_DIRECTORY, (fd) => {
      ignoring(["EPERM"], () => fs.fchownSync(fd, uid, gid));
      fs.fchmodSync(fd, mode);
    });
  }

  /** `created`: the attributes of the directory, if a missing one is to be created. */
  function openDirectory(path: string, created?: NewDirectory) {
    const isNew = created !== undefined && succeeds(["EEXIST"], () => makeDirectory(path, created));
    const fd = ignoring(["ENOENT", "ENOTDIR", "ELOOP"], () => fs.openSync(path, readFlags | O_DIRECTORY));
    if (fd === undefined) return undefined;
    const { uid, gid } = fs.fstatSync(fd);
    return { fd, uid, gid, isNew };
  }

  /** Gives `use` a path to the directory that stays valid if a task puts a symlink in its place. */
  const inDirectory = <T>(path: string, use: (directory: string) => T): T =>
    withOpen(path, readFlags | O_DIRECTORY, (fd) => use(`/proc/self/fd/${fd}`));

  /** Creates entries in the directory that `steps` lead to, and follows no symlink. Returns the stamps of files and links. */
  function createAll(
    directory: string,
    steps: readonly string[],
    entries: readonly NewEntry[],
  ): (string | undefined)[] {
    const [next, ...rest] = steps;
    if (next !== undefined) return inDirectory(directory + next, (inner) => createAll(`${inner}/`, rest, entries));
    const packs = new Map<string, number>();
    const packAt = (path: string): number => {
      const fd = packs.get(path) ?? fs.openSync(path, readFlags);
      packs.set(path, fd);
      return fd;
    };
    try {
      return entries.map(([name, ...rest]) => create(directory + name, ...rest, packAt));
    } finally {
      for (const fd of packs.values()) fs.closeSync(fd);
    }
  }

  function create(
    path: string,
    { content, mode }: Entry,
    origin: Origin,
    owner: Owner,
    packAt: (path: string) => number,
  ) {
    if (content === "folder") {
      makeDirectory(path, { ...owner, mode });
      return undefined;
    }
    const [source, offset = 0, size] = origin;
    if (content.startsWith("link:")) fs.symlinkSync(content.slice("link:".length), path);
    else if (size === undefined) fs.copyFileSync(source, path, COPYFILE_EXCL);
    else
      return withOpen(path, "wx", (fd) => {
        if (copyBytes(packAt(source), fd, offset, size) !== content) throw new Error("a file does not match its hash");
        fs.fchmodSync(fd, mode);
        return handOver(path, fs.fstatSync(fd, { bigint: true }), owner);
      });
    return handOver(path, lstat(path), owner);
  }

  /** Returns the `content` of what it has copied. */
  function copyBytes(from: number, to: number, offset: number, size: number): string {
    const copyAt = (at: number): Uint8Array => {
      const bytes = buffer.subarray(0, fs.readSync(from, buffer, 0, Math.min(buffer.length, size - at), offset + at));
      writeBytes(to, bytes);
      return bytes;
    };
    if (size <= buffer.length) return `file:${hashOnce("sha256", copyAt(0))}`;
    const hash = createHash("sha256");
    for (let at = 0; at < size; at += buffer.length) hash.update(copyAt(at));
    return `file:${hash.digest("hex")}`;
  }

  /** Gives a new entry its owner, and returns its stamp. */
  function handOver(path: string, stats: Fs.BigIntStats | undefined, owner: Owner): string | undefined {
    if (Number(stats?.uid) !== owner.uid || Number(stats?.gid) !== owner.gid) chown(path, owner);
    return stampOf(stats);
  }

  /** Unlike `removeTree`, it follows no symlink that a task creates meanwhile. */
  function removeExposedTree(path: string): void {
    const stats = lstat(path);
    if (stats === undefined) return;
    if (!stats.isDirectory()) return fs.unlinkSync(path);
    inDirectory(path, (directory) => {
      for (const name of fs.readdirSync(directory)) removeExposedTree(`${directory}/${name}`);
    });
    fs.rmdirSync(path);
  }

  return {
    openDirectory,
    removeExposedTree,
    describe,
    readTree,
    hasStamps,
    chown,
    chmod: (path: string, mode: number) => withEntry(path, (fd) => fs.fchmodSync(fd, mode)),
    fsync: (path: string) => withEntry(path, fs.fsyncSync),
    close: (_path: string, fd: number) => fs.closeSync(fd),
    rename: (path: string, to: string) => fs.renameSync(path, to),
    writeText: (path: string, text: string) => fs.writeFileSync(path, text, { mode: 0o600 }),
    removeTree: (path: string) => fs.rmSync(path, { recursive: true, force: true }),
    realPath: realPathOf,
    deviceOf: (path: string) => fs.statSync(path, { throwIfNoEntry: false })?.dev,

    /** Leaves out a path that it fails to read. With a `namesMax` of 0, it only resolves the path. */
    inspectAll(_path: string, paths: readonly (readonly [path: string, namesMax: number])[]) {
      return paths.flatMap(([path, namesMax]) => {
        try {
          return [[path, inspect(path, namesMax)] as const];
        } catch {
          return [];
        }
      });
    },

    /**
     * Identifies a directory by its birth time or inode. A file gets "", because programs replace a file to change it.
     */
    birthOf(path: string): string {
      const stats = lstat(path);
      return stats?.isDirectory() ? String(stats.birthtimeNs || stats.ino) : "";
    },

    isMissingOrEmpty(path: string): boolean {
      try {
        return withDirectory(path, (directory) => directory.readSync() === null);
      } catch (error) {
        return (error as NodeJS.ErrnoException).code === "ENOENT";
      }
    },

    /** False: it is a directory with entries, or a mount point. Undefined: it does not exist. */
    remove(path: string): boolean | undefined {
      const stats = lstat(path);
      const remove = stats?.isDirectory() ? fs.rmdirSync : fs.unlinkSync;
      return stats && succeeds(["ENOTEMPTY", "EEXIST", "EBUSY"], () => remove(path));
    },

    /** The first path only names the batch. `directory` ends with a slash. */
    createAll: (_path: string, ...call: Parameters<typeof createAll>) => createAll(...call),

    /** Gives each staged entry its name, unless that has another stamp by now. Tells for each if it did. */
    replaceAll(directory: string, files: readonly Replacement[]): boolean[] {
      return files.map(([name, staged, stamp]) => {
        if (stampOf(lstat(directory + name)) !== stamp) return false;
        fs.renameSync(directory + staged, directory + name);
        return true;
      });
    },

    writeAll(directory: string, writes: readonly Write[], owner: Owner | undefined): void {
      for (const entry of writes) write(`${directory}/${entry.name}`, entry, owner);
    },

    /** Makes hard links to the files of `source` that are as they were at `writtenMs`. Tells for each if it did. */
    linkAll(directory: string, source: string, files: readonly (readonly [string, number])[], writtenMs: number) {
      return files.map(([name, mode]) => {
        try {
          const stats = fs.lstatSync(`${source}/${name}`);
          if (!stats.isFile() || (stats.mode & 0o7777) !== mode || stats.mtimeMs > writtenMs) return false;
          fs.linkSync(`${source}/${name}`, `${directory}/${name}`);
          return true;
        } catch {
          return false;
        }
      });
    },
  };
}
