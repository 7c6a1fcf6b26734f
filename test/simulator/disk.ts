// A disk in memory that forgets unsynced writes. Contents are synced by file, and names by directory. A crash decides
// which unsynced writes survive. Tests can also flip bits, limit the space, and let operations take virtual time.

import { type Clock, type Disk, type DiskFile, invariant, sleep } from "../../src/base/index.ts";
import { crashedError, diskError, Inode, type Survival } from "./disk-inode.ts";
import type { SeededRandom } from "./random.ts";

export type { Survival } from "./disk-inode.ts";

export interface SimDiskOptions {
  /** Needed if operations take time. */
  readonly clock?: Clock;
  /** The maximum number of bytes of all files together; absent: no limit. */
  readonly capacityBytes?: number;
  /** Counts the operations of several disks together. */
  readonly work?: { count: number };
}

export type DiskOperation = "open" | "write" | "read" | "truncate" | "sync" | "rename" | "remove" | "syncDirectory";

/** A change of a directory that is not yet synced. */
interface NameChange {
  readonly directories: ReadonlySet<string>;
  apply(names: Map<string, Inode>): void;
}

export class SimDisk implements Disk {
  /** May be changed at any time; Infinity for unbounded. */
  capacityBytes: number;
  /** Virtual milliseconds an operation takes, by kind. */
  readonly delayMs: Partial<Record<DiskOperation, number>> = {};
  /**
   * The next operation of this kind fails once (EIO), and unsynced writes stay unsynced. After a failed sync it behaves
   * like Linux: the file shows the writes, but no later sync makes them durable. Only writing them again does.
   */
  failNext: DiskOperation | undefined;
  /** The number of operations by kind, including refused ones. */
  readonly counts: Record<DiskOperation, number>;
  readonly #clock: Clock | undefined;
  readonly #work: { count: number };
  #names = new Map<string, Inode>();
  #durableNames = new Map<string, Inode>();
  #changes: NameChange[] = [];
  /** Rises with each crash: files that were opened before are unusable. */
  #generation = 0;
  #operations = 0;
  #crashAt = Number.POSITIVE_INFINITY;

  constructor(options: SimDiskOptions = {}) {
    this.#clock = options.clock;
    this.#work = options.work ?? { count: 0 };
    this.capacityBytes = options.capacityBytes ?? Number.POSITIVE_INFINITY;
    this.counts = { open: 0, write: 0, read: 0, truncate: 0, sync: 0, rename: 0, remove: 0, syncDirectory: 0 };
  }

  /** The number of operations since the last crash. */
  get operations(): number {
    return this.#operations;
  }

  /**
   * Stops everything within the `n`-th operation from now (1 = the next). A write has its effect without a sync, and a
   * sync has none; no operation succeeds. `crash` or `kill` then brings the disk back.
   */
  crashAfter(n: number): void {
    this.#crashAt = this.#operations + n;
  }

  /** Whether `crashAfter` has stopped everything. */
  get isDead(): boolean {
    return this.#operations >= this.#crashAt;
  }

  /**
   * Simulates a power cut. The machine dies and comes back. Synced contents and names are there. `survival` decides
   * about the rest: nothing, everything, or "torn". With "torn", `random` draws a prefix or a subset of the 512-byte
   * sectors of each unsynced write, and a prefix of the unsynced names.
   */
  crash(survival: Survival, random: SeededRandom): void {
    this.kill();
    const inodes = new Set([...this.#names.values(), ...this.#durableNames.values()]);
    for (const inode of inodes) inode.crash(survival, random);
    const kept = { nothing: 0, everything: this.#changes.length, torn: random.int(this.#changes.length + 1) }[survival];
    for (const change of this.#changes.slice(0, kept)) change.apply(this.#durableNames);
    this.#changes = [];
    this.#names = new Map(this.#durableNames);
  }

  /** Kills the process while the machine lives on. Its writes can still be read, and are still not durable. */
  kill(): void {
    this.#generation += 1;
    this.#operations = 0;
    this.#crashAt = Number.POSITIVE_INFINITY;
  }

  /** The disk from the view of one process. Once the process or the machine has died, its operations have no effect. */
  mount(): Disk {
    const generation = this.#generation;
    const alive = async <T>(operation: () => Promise<T>): Promise<T> => {
      if (generation !== this.#generation) throw crashedError();
      return operation();
    };
    return {
      open: (path, options) => alive(() => this.open(path, options)),
      readFile: (path) => alive(() => this.readFile(path)),
      replaceFile: (path, data) => alive(() => this.replaceFile(path, data)),
      list: (directory) => alive(() => this.list(directory)),
      makeDirectory: (directory) => alive(() => this.makeDirectory(directory)),
      rename: (from, to) => alive(() => this.rename(from, to)),
      remove: (path) => alive(() => this.remove(path)),
      syncDirectory: (directory) => alive(() => this.syncDirectory(directory)),
    };
  }

  /** All files, sorted. */
  files(): readonly string[] {
    return [...this.#names]
      .filter(([, inode]) => !inode.isDirectory)
      .map(([name]) => name)
      .sort();
  }

  /** The content as a reader sees it now. */
  content(path: string): Uint8Array {
    return this.#file(path).content.slice();
  }

  /** Flips one bit of a file on the disk, without any error. */
  flipBit(path: string, bit: number): void {
    this.#file(path).flipBit(bit);
  }

  async open(path: string, options: { readonly create?: boolean } = {}): Promise<DiskFile> {
    await this.#operate("open");
    let inode = this.#names.get(path);
    if (!inode) {
      if (!options.create) throw diskError("ENOENT", `open '${path}'`);
      this.#requireDirectory(path);
      const created = new Inode(false);
      this.#change([path], (names) => names.set(path, created));
      inode = created;
    }
    return this.#handle(inode);
  }

  async readFile(path: string): Promise<Uint8Array | undefined> {
    await this.#operate("read");
    const inode = this.#names.get(path);
    return inode && !inode.isDirectory ? inode.content.slice() : undefined;
  }

  async replaceFile(path: string, data: Uint8Array): Promise<void> {
    const beside = `${path}.tmp`;
    await this.remove(beside);
    const file = await this.open(beside, { create: true });
    await file.write(data, 0);
    await file.sync();
    await file.close();
    await this.rename(beside, path);
    await this.syncDirectory(directoryOf(path));
  }

  async list(directory: string): Promise<readonly string[]> {
    await this.#operate("read");
    const inside = [...this.#names.keys()].filter((name) => name !== "" && directoryOf(name) === directory);
    return inside.map((name) => name.slice(directory === "" ? 0 : directory.length + 1)).sort();
  }

  /**
   * Makes a directory, which is durable at once. No caller depends on the opposite, and an empty directory does no
   * harm.
   */
  async makeDirectory(directory: string): Promise<void> {
    await this.#operate("open");
    for (let name = directory; name !== ""; name = directoryOf(name)) {
      if (this.#names.has(name)) continue;
      const inode = new Inode(true);
      this.#names.set(name, inode);
      this.#durableNames.set(name, inode);
    }
  }

  async rename(from: string, to: string): Promise<void> {
    const dead = this.#begin("rename");
    const inode = this.#names.get(from);
    if (!inode) throw diskError("ENOENT", `rename '${from}'`);
    this.#change([from, to], (names) => {
      names.delete(from);
      names.set(to, inode);
    });
    await this.#end("rename", dead);
  }

  async remove(path: string): Promise<void> {
    const dead = this.#begin("remove");
    const removedNames = [...this.#names.keys()].filter((name) => name === path || name.startsWith(`${path}/`));
    if (removedNames.length > 0) {
      this.#change(removedNames, (names) => {
        for (const name of removedNames) names.delete(name);
      });
    }
    await this.#end("remove", dead);
  }

  async syncDirectory(directory: string): Promise<void> {
    await this.#operate("syncDirectory");
    const isHere = (change: NameChange): boolean => change.directories.has(directory);
    for (const change of this.#changes.filter(isHere)) change.apply(this.#durableNames);
    this.#changes = this.#changes.filter((change) => !isHere(change));
  }

  #handle(inode: Inode): DiskFile {
    const generation = this.#generation;
    const alive = (): void => {
      if (generation !== this.#generation) throw crashedError();
    };
    return {
      write: async (data, offset) => {
        alive();
        const dead = this.#begin("write");
        this.#requireSpace(inode, offset + data.length);
        inode.write(data, offset);
        await this.#end("write", dead);
        alive();
      },
      read: async (length, offset) => {
        alive();
        await this.#operate("read");
        alive();
        return inode.content.slice(offset, offset + length);
      },
      size: async () => inode.content.length,
      truncate: async (length) => {
        alive();
        const dead = this.#begin("truncate");
        this.#requireSpace(inode, length);
        inode.truncate(length);
        await this.#end("truncate", dead);
        alive();
      },
      sync: async () => {
        alive();
        const covered = inode.changes;
        await this.#operate("sync").catch((error: unknown) => {
          if (!this.isDead && generation === this.#generation) inode.giveUp(covered);
          throw error;
        });
        alive();
        inode.sync(covered);
      },
      close: async () => {},
      [Symbol.asyncDispose]: async () => {},
    };
  }

  /** For an operation that takes effect at its end. */
  async #operate(operation: DiskOperation): Promise<void> {
    await this.#end(operation, this.#begin(operation));
  }

  /** Counts the operation; true when the machine dies during it. Throws when it is dead already. */
  #begin(operation: DiskOperation): boolean {
    this.counts[operation] += 1;
    this.#work.count += 1;
    if (this.isDead) throw crashedError();
    this.#operations += 1;
    return this.isDead;
  }

  async #end(operation: DiskOperation, dies: boolean): Promise<void> {
    if (dies) throw crashedError();
    const generation = this.#generation;
    const delayMs = this.delayMs[operation] ?? 0;
    if (delayMs > 0) {
      invariant(this.#clock, "a disk that takes time has a clock");
      await sleep(this.#clock, delayMs);
    } else {
      await Promise.resolve();
    }
    if (generation !== this.#generation || this.isDead) throw crashedError();
    if (this.failNext !== operation) return;
    this.failNext = undefined;
    throw diskError("EIO", operation);
  }

  #change(paths: readonly string[], apply: (names: Map<string, Inode>) => void): void {
    apply(this.#names);
    this.#changes.push({ directories: new Set(paths.map(directoryOf)), apply });
  }

  #requireSpace(inode: Inode, length: number): void {
    const more = length - inode.content.length;
    if (more <= 0) return;
    let used = 0;
    for (const other of new Set(this.#names.values())) used += other.content.length;
    if (used + more > this.capacityBytes) throw diskError("ENOSPC", "write");
  }

  #requireDirectory(path: string): void {
    const directory = directoryOf(path);
    if (directory !== "" && !this.#names.get(directory)?.isDirectory) throw diskError("ENOENT", `open '${path}'`);
  }

  #file(path: string): Inode {
    const inode = this.#names.get(path);
    if (!inode) throw diskError("ENOENT", `'${path}'`);
    return inode;
  }
}

function directoryOf(path: string): string {
  const slash = path.lastIndexOf("/");
  return slash < 0 ? "" : path.slice(0, slash);
}
