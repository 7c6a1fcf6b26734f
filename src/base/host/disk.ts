// The machine's file system behind `Disk`. It uses callbacks, because every write of a user waits for a sync of the
// log. With promises such a sync takes a fifth longer.

import fs from "node:fs";
import path from "node:path";
import type { Disk, DiskFile } from "../disk.ts";
import { invariant } from "../invariant.ts";
import { makeDirectories } from "./make-directories.ts";

const fileMode = 0o600;
const directoryMode = 0o700;

/** The disk below `rootPath`. The directory is made if it is missing. */
export function openDisk(rootPath: string): Disk {
  const root = path.resolve(rootPath);
  const firstCreated = fs.mkdirSync(root, { recursive: true, mode: directoryMode });
  for (const parent of parentsToSync(root, firstCreated)) {
    const fd = fs.openSync(parent, "r");
    fs.fsyncSync(fd);
    fs.closeSync(fd);
  }
  return new HostDisk(root);
}

class HostDisk implements Disk {
  readonly #root: string;

  constructor(root: string) {
    this.#root = root;
  }

  async open(name: string, options: { readonly create?: boolean } = {}): Promise<DiskFile> {
    const flags = fs.constants.O_RDWR | (options.create ? fs.constants.O_CREAT : 0);
    return new HostFile(await call<number>((done) => fs.open(this.#resolvePath(name), flags, fileMode, done)));
  }

  async readFile(name: string): Promise<Uint8Array | undefined> {
    try {
      return await call<Buffer>((done) => fs.readFile(this.#resolvePath(name), done));
    } catch (error) {
      if (isNotFound(error)) return undefined;
      throw error;
    }
  }

  async replaceFile(name: string, data: Uint8Array): Promise<void> {
    const tempPath = `${name}.tmp`;
    await this.remove(tempPath);
    try {
      await this.#writeNew(tempPath, data);
    } catch (error) {
      // The disk is full, and this file took the last free bytes, which others need.
      await this.remove(tempPath).catch(() => undefined);
      throw error;
    }
    await this.rename(tempPath, name);
    await this.syncDirectory(path.posix.dirname(name));
  }

  async list(directory: string): Promise<readonly string[]> {
    try {
      return (await call<string[]>((done) => fs.readdir(this.#resolvePath(directory), done))).sort();
    } catch (error) {
      if (isNotFound(error)) return [];
      throw error;
    }
  }

  async makeDirectory(directory: string): Promise<void> {
    const full = this.#resolvePath(directory);
    const firstCreated = await makeDirectories(full, directoryMode);
    for (const parent of parentsToSync(full, firstCreated)) await syncDirectoryAt(parent);
  }

  rename(from: string, to: string): Promise<void> {
    return call<void>((done) => fs.rename(this.#resolvePath(from), this.#resolvePath(to), done));
  }

  link(from: string, to: string): Promise<void> {
    return call<void>((done) => fs.link(this.#resolvePath(from), this.#resolvePath(to), done));
  }

  remove(name: string): Promise<void> {
    return call<void>((done) => fs.rm(this.#resolvePath(name), { recursive: true, force: true }, done));
  }

  syncDirectory(directory: string): Promise<void> {
    return syncDirectoryAt(this.#resolvePath(directory));
  }

  async #writeNew(name: string, data: Uint8Array): Promise<void> {
    await using file = await this.open(name, { create: true });
    await file.write(data, 0);
    await file.sync();
  }

  #resolvePath(name: string): string {
    const full = path.join(this.#root, name);
    invariant(full === this.#root || full.startsWith(this.#root + path.sep), "a path inside the disk", { name });
    return full;
  }
}

class HostFile implements DiskFile {
  readonly #fd: number;
  /** The same file, opened so that each write is also a sync. A separate sync took a tenth of a write's time. */
  #dsyncOpening: Promise<number | undefined> | undefined;
  #dsyncFd: number | undefined;

  constructor(fd: number) {
    this.#fd = fd;
  }

  write(data: Uint8Array, offset: number): Promise<void> {
    return writeAll(this.#fd, data, offset);
  }

  /** Once the file is open for this, the write has begun when the call returns. */
  writeThrough(data: Uint8Array, offset: number): Promise<void> {
    if (this.#dsyncFd !== undefined) return writeAll(this.#dsyncFd, data, offset);
    return this.#firstWriteThrough(data, offset);
  }

  async #firstWriteThrough(data: Uint8Array, offset: number): Promise<void> {
    this.#dsyncOpening ??= this.#reopenWithDsync();
    this.#dsyncFd = await this.#dsyncOpening;
    if (this.#dsyncFd !== undefined) return writeAll(this.#dsyncFd, data, offset);
    await this.write(data, offset);
    await this.sync();
  }

  async read(length: number, offset: number): Promise<Uint8Array> {
    const out = new Uint8Array(length);
    let done = 0;
    while (done < length) {
      const bytesRead = await call<number>((cb) => fs.read(this.#fd, out, done, length - done, offset + done, cb));
      if (bytesRead === 0) break;
      done += bytesRead;
    }
    return done === length ? out : out.subarray(0, done);
  }

  async size(): Promise<number> {
    return (await call<fs.Stats>((done) => fs.fstat(this.#fd, done))).size;
  }

  truncate(length: number): Promise<void> {
    return call<void>((done) => fs.ftruncate(this.#fd, length, done));
  }

  sync(): Promise<void> {
    return call<void>((done) => fs.fdatasync(this.#fd, done));
  }

  /** Opens the file again, whatever its current name is; undefined without /proc. */
  async #reopenWithDsync(): Promise<number | undefined> {
    try {
      return await call<number>((done) => fs.open(`/proc/self/fd/${this.#fd}`, dsyncFlags, done));
    } catch {
      return undefined;
    }
  }

  async close(): Promise<void> {
    const through = await this.#dsyncOpening;
    if (through !== undefined) await call<void>((done) => fs.close(through, done));
    await call<void>((done) => fs.close(this.#fd, done));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

const dsyncFlags = fs.constants.O_RDWR | fs.constants.O_DSYNC;

/** Writes until all bytes are written. The system may write less than it is given. */
async function writeAll(fd: number, data: Uint8Array, offset: number): Promise<void> {
  for (let done = 0; done < data.length;) {
    done += await call<number>((cb) => fs.write(fd, data, done, data.length - done, offset + done, cb));
  }
}

async function syncDirectoryAt(full: string): Promise<void> {
  const fd = await call<number>((done) => fs.open(full, "r", done));
  try {
    await call<void>((done) => fs.fsync(fd, done));
  } finally {
    await call<void>((done) => fs.close(fd, done));
  }
}

/** The directories with a new entry after `directory` was made; `firstCreatedPath` was its first new part. */
function parentsToSync(directory: string, firstCreatedPath: string | undefined): readonly string[] {
  if (firstCreatedPath === undefined) return [];
  const parents: string[] = [];
  for (let at = directory; at.length >= firstCreatedPath.length; at = path.dirname(at)) parents.push(path.dirname(at));
  return parents;
}

type Done<T> = (error: NodeJS.ErrnoException | null, result?: T) => void;

function call<T>(start: (done: Done<T>) => void): Promise<T> {
  return new Promise<T>((resolve, reject) => {
    start((error, result) => {
      if (error) reject(error);
      else resolve(result as T);
    });
  });
}

function isNotFound(error: unknown): boolean {
  return error instanceof Error && "code" in error && error.code === "ENOENT";
}
