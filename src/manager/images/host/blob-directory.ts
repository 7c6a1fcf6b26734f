// A directory with one gzip file for each blob, named `DIGEST.BYTES.CHECKSUM`. The checksum is the hash of the file
// itself, so a check unpacks nothing.

import { createHash, randomUUID } from "node:crypto";
import type { Stats } from "node:fs";
import { type FileHandle, link, open, readdir, rename, rm, stat, statfs } from "node:fs/promises";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { promisify } from "node:util";
import { createGunzip, gunzip as gunzipAsync, gunzipSync } from "node:zlib";
import { makeDirectories } from "../../../base/host/index.ts";
import {
  type Clock,
  type Counter,
  formatBytes,
  free,
  type Log,
  type Metrics,
  readAll,
  SwarmError,
} from "../../../base/index.ts";
import type { Blobs, Bytes, StoredBlob } from "../blobs.ts";

/** @limit Images: free space that image uploads and replication leave on a manager's disk */
const freeBytesMin = 2 * 1024 ** 3;
const spaceCheckBytes = 8 * 1024 ** 2;
/** The interval between checks of a stored layer. */
const verifiedMs = 24 * 3_600_000;
const chunkBytes = 256 * 1024;
/** A larger blob is unpacked in the thread pool, while the manager takes the next upload. */
const inlineBytesMax = 32 * 1024;
/** For up to this many blobs, a look at each file is quicker than a listing. */
const singleLooksMax = 16;
const fileName = /^([0-9a-f]{64})\.(\d{1,15})\.([0-9a-f]{64})$/;
const partialSuffix = ".partial";

interface BlobFile extends StoredBlob {
  readonly name: string;
  readonly checksum: string;
}

/** A flushed file that waits for its name. */
interface NewFile {
  readonly partial: string;
  readonly digest: string;
  readonly file: BlobFile;
  readonly stamp: string;
}

export class BlobDirectory implements Blobs {
  readonly #directory: string;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #damaged: Counter;
  /** By digest. */
  readonly #files = new Map<string, BlobFile>();
  readonly #partial = new Set<string>();
  /** By the file's name. `stamp` changes with each write to the file. */
  readonly #checks = new Map<
    string,
    { readonly stamp: string; readonly atMs: number; readonly isGood: Promise<boolean> }
  >();
  /** Listing, adding and removing take turns, so that a listing never undoes a change. */
  #turn: Promise<unknown> = Promise.resolve();
  /** The listing that waits for its turn. Its callers share it. */
  #listing: Promise<ReadonlyMap<string, StoredBlob>> | undefined;
  /** The files that wait for a turn. They share one flush of the directory. */
  #installing: { readonly files: NewFile[]; readonly done: Promise<void> } | undefined;

  constructor(directory: string, { clock, log, metrics }: { clock: Clock; log: Log; metrics: Metrics }) {
    this.#directory = directory;
    this.#clock = clock;
    this.#log = log;
    this.#damaged = metrics.counter("skep_image_blobs_damaged_total", "Damaged layers that this manager has removed.");
  }

  async list(digests?: readonly string[]): Promise<ReadonlyMap<string, StoredBlob>> {
    if (digests === undefined || digests.length > singleLooksMax) return this.#listAll();
    const found = new Map<string, StoredBlob>();
    for (const digest of digests) {
      const file = this.#files.get(digest);
      if (file === undefined || !(await this.#stampOf(file.name))) return this.#listAll();
      found.set(digest, file);
    }
    return found;
  }

  #listAll(): Promise<ReadonlyMap<string, StoredBlob>> {
    this.#listing ??= this.#inTurn(async () => {
      this.#listing = undefined;
      const names = new Set(await readdir(this.#directory).catch(ifMissing([])));
      // Forget the blobs whose file is gone. Afterwards, `names` has only the files that are not known yet.
      for (const [digest, { name }] of this.#files) if (!names.delete(name)) this.#forget(digest);
      for (const name of names) await this.#note(name);
      return new Map(this.#files);
    });
    return this.#listing;
  }

  async put(digest: string, gzip: Bytes, bytesMax: number): Promise<void> {
    await this.#withPartial(async (partial) => {
      const written = await this.#write(partial, digest, gzip, bytesMax);
      this.#installing ??= { files: [], done: this.#inTurn(() => this.#installAll()) };
      this.#installing.files.push(written);
      await this.#installing.done;
      this.#partial.delete(partial);
    });
  }

  /** Gives `use` a temporary directory with hard links to the blobs, as for a backup. */
  lend<T>(digests: readonly string[], use: (directory: string) => Promise<T>): Promise<T> {
    return this.#withSubdirectory(async (directory) => {
      for (const digest of digests) {
        const { name } = await this.#soundFile(digest);
        await link(this.#path(name), join(directory, name));
      }
      return use(directory);
    });
  }

  /**
   * Lets `fill` put blob files into a temporary directory, as from a backup, and stores the wanted ones that are
   * missing.
   */
  adopt(digests: readonly string[], bytes: number, fill: (directory: string) => Promise<void>): Promise<void> {
    return this.#withSubdirectory(async (directory) => {
      await this.#requireSpace(bytes);
      await fill(directory);
      const present = await this.list();
      for (const name of await readdir(directory)) {
        const [, hash, length] = fileName.exec(name) ?? [];
        const digest = `sha256:${hash}`;
        const path = join(directory, name);
        if (digests.includes(digest) && !present.has(digest)) await this.put(digest, chunksOf(path), Number(length));
        await rm(path, { recursive: true });
      }
    });
  }

  async verify(digest: string, again = false): Promise<boolean> {
    if (!this.#files.has(digest)) await this.list();
    const file = this.#files.get(digest);
    const stamp = file && (await this.#stampOf(file.name));
    if (file === undefined || stamp === undefined) return false;
    const nowMs = this.#clock.monotonic();
    const known = this.#checks.get(file.name);
    if (known?.stamp === stamp && !again && nowMs - known.atMs < verifiedMs) return known.isGood;
    const isGood = this.#check(digest, file);
    this.#checks.set(file.name, { stamp, atMs: nowMs, isGood });
    isGood.catch(() => this.#checks.delete(file.name));
    return isGood;
  }

  async *read(digest: string): Bytes {
    yield* chunksOf(this.#path((await this.#soundFile(digest)).name));
  }

  async readText(digest: string, bytesMax: number): Promise<string> {
    const tooLong = (): SwarmError => invalid(`the config ${digest} has more than ${bytesMax} bytes`);
    const { name, bytes } = await this.#soundFile(digest);
    if (bytes > bytesMax) throw tooLong();
    return gunzipSync(await readAll(chunksOf(this.#path(name)), packedBytesMax(bytesMax), tooLong)).toString();
  }

  remove(digest: string): Promise<void> {
    return this.#inTurn(() => this.#unlink(digest));
  }

  digestOf(text: string): string {
    return `sha256:${createHash("sha256").update(text).digest("hex")}`;
  }

  async #soundFile(digest: string): Promise<BlobFile> {
    const file = (await this.verify(digest)) ? this.#files.get(digest) : undefined;
    if (file === undefined) throw new SwarmError("NotFound", "this manager is missing a layer of the image");
    return file;
  }

  /** Gives `use` a new name, which is removed afterwards, or else after a crash. */
  async #withPartial<T>(use: (name: string) => Promise<T>): Promise<T> {
    const partial = `${randomUUID()}${partialSuffix}`;
    this.#partial.add(partial);
    try {
      return await use(partial);
    } finally {
      if (this.#partial.has(partial))
        await rm(this.#path(partial), { recursive: true, force: true }).finally(() => this.#partial.delete(partial));
    }
  }

  /** restic saves a directory by its name, so that name is always the same. */
  #withSubdirectory<T>(use: (directory: string) => Promise<T>): Promise<T> {
    return this.#withPartial(async (partial) => {
      const directory = join(this.#path(partial), "layers");
      await makeDirectories(directory, 0o700);
      return use(directory);
    });
  }

  async #write(partial: string, digest: string, gzip: Bytes, bytesMax: number): Promise<NewFile> {
    const packed = createHash("sha256");
    const unpacked = createHash("sha256");
    let bytes = 0;
    const create = () => open(this.#path(partial), "wx", 0o600);
    const file = await create().catch(() => makeDirectories(this.#directory, 0o700).then(create));
    try {
      const stored = this.#copied(gzip, file, (chunk) => packed.update(chunk), bytesMax);
      await gunzip(stored, bytesMax, (chunk) => {
        bytes += chunk.length;
        if (bytes > bytesMax) throw tooLarge(digest, bytesMax);
        unpacked.update(chunk);
      }).catch((error: NodeJS.ErrnoException) => {
        if (error.code === "ERR_BUFFER_TOO_LARGE") throw tooLarge(digest, bytesMax);
        throw error.code?.startsWith("Z_") ? invalid(`the layer ${digest} is corrupt, or not gzip-compressed`) : error;
      });
      if (`sha256:${unpacked.digest("hex")}` !== digest)
        throw invalid(`the content of the layer ${digest} does not match its digest`);
      await file.sync();
      const stats = await file.stat();
      const checksum = packed.digest("hex");
      const name = `${digest.slice("sha256:".length)}.${bytes}.${checksum}`;
      return { partial, digest, file: { name, checksum, bytes, writtenAtMs: stats.mtimeMs }, stamp: stampOf(stats) };
    } finally {
      await file.close();
    }
  }

  /** Passes the chunks on when they are in the file. */
  async *#copied(chunks: Bytes, file: FileHandle, onChunk: (chunk: Uint8Array) => void, bytesMax: number): Bytes {
    let written = 0;
    let checkedUpTo = 0;
    for await (const chunk of chunks) {
      written += chunk.length;
      if (written > packedBytesMax(bytesMax))
        throw invalid("a compressed layer is larger than its uncompressed size allows");
      if (written > checkedUpTo) {
        await this.#requireSpace();
        checkedUpTo = written + spaceCheckBytes;
      }
      await file.appendFile(chunk);
      onChunk(chunk);
      yield chunk;
    }
  }

  async #requireSpace(bytes = 0): Promise<void> {
    const { bavail, bsize } = await statfs(this.#directory);
    if (bavail * bsize >= freeBytesMin + bytes) return;
    const kept = formatBytes(freeBytesMin);
    throw new SwarmError(
      "FailedPrecondition",
      `the manager's disk would have less than ${kept} free, which is reserved for the swarm state: free some space, for example with 'skep image prune'`,
    );
  }

  async #installAll(): Promise<void> {
    const files = this.#installing?.files ?? [];
    this.#installing = undefined;
    for (const { partial, file } of files) await rename(this.#path(partial), this.#path(file.name));
    const directory = await open(this.#directory, "r");
    try {
      await directory.sync();
    } finally {
      await directory.close();
    }
    // A blob may come several times, with different compression. Its last file stays.
    const replaced = new Set<string>();
    for (const { digest, file, stamp } of files) {
      replaced.add(this.#files.get(digest)?.name ?? file.name).delete(file.name);
      this.#forget(digest);
      this.#files.set(digest, file);
      this.#checks.set(file.name, { stamp, atMs: this.#clock.monotonic(), isGood: Promise.resolve(true) });
    }
    for (const name of replaced) await rm(this.#path(name), { force: true });
  }

  /** Also removes what a crash has left: a partial file, or a second file of a blob. */
  async #note(name: string): Promise<void> {
    const [, hash, bytes, checksum] = fileName.exec(name) ?? [];
    const known = this.#files.get(`sha256:${hash}`);
    const isLeftOver =
      checksum === undefined ? name.endsWith(partialSuffix) && !this.#partial.has(name) : known && known.name !== name;
    if (isLeftOver) return rm(this.#path(name), { recursive: true, force: true });
    if (checksum === undefined || known) return;
    const facts = await stat(this.#path(name)).catch(ifMissing(undefined));
    if (facts) this.#files.set(`sha256:${hash}`, { name, checksum, bytes: Number(bytes), writtenAtMs: facts.mtimeMs });
  }

  async #check(digest: string, { name, checksum }: BlobFile): Promise<boolean> {
    const hash = createHash("sha256");
    try {
      for await (const chunk of chunksOf(this.#path(name))) hash.update(chunk);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === "ENOENT") return false;
      // Any other error, such as too many open files, says nothing about this file.
      if (code !== "EIO") throw error;
    }
    if (hash.digest("hex") === checksum) return true;
    this.#damaged.add();
    // @log The manager fetches the layer from another manager. Check this disk.
    this.#log.error("damaged layer removed", { file: this.#path(name) });
    await this.remove(digest);
    return false;
  }

  async #unlink(digest: string): Promise<void> {
    const file = this.#files.get(digest);
    if (file) await rm(this.#path(file.name), { force: true });
    this.#forget(digest);
  }

  #forget(digest: string): void {
    this.#checks.delete(this.#files.get(digest)?.name ?? "");
    this.#files.delete(digest);
  }

  async #stampOf(name: string): Promise<string | undefined> {
    const facts = await stat(this.#path(name)).catch(ifMissing(undefined));
    return facts && stampOf(facts);
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#turn.then(work);
    this.#turn = done.catch(() => undefined);
    return done;
  }

  #path(name: string): string {
    return join(this.#directory, name);
  }
}

async function* chunksOf(path: string): Bytes {
  const file = await open(path, "r");
  try {
    for (let left = (await file.stat()).size; left > 0;) {
      const { buffer, bytesRead } = await file.read({ buffer: Buffer.allocUnsafe(Math.min(left, chunkBytes)) });
      if (bytesRead === 0) return;
      left -= bytesRead;
      yield buffer.subarray(0, bytesRead);
    }
  } finally {
    await file.close();
  }
}

/** For a small blob, a stream would cost more than the unpacking. */
async function gunzip(packed: Bytes, bytesMax: number, onChunk: (chunk: Buffer) => void): Promise<void> {
  if (bytesMax > chunkBytes) return gunzipStream(packed, onChunk);
  const chunks: Uint8Array[] = [];
  for await (const chunk of packed) chunks.push(chunk);
  const unpack = bytesMax > inlineBytesMax ? promisify(gunzipAsync) : gunzipSync;
  onChunk(await unpack(Buffer.concat(chunks), { chunkSize: bytesMax + 64, maxOutputLength: bytesMax + 1 }));
}

function gunzipStream(packed: Bytes, onChunk: (chunk: Buffer) => void): Promise<void> {
  const unpacker = createGunzip({ chunkSize: chunkBytes });
  async function* freedAfterUse(): Bytes {
    let bytes = 0;
    for await (const chunk of packed) {
      bytes += chunk.length;
      yield chunk;
      // Release the chunk's memory at once, but only if zlib has consumed all of it.
      if (unpacker.bytesWritten === bytes && unpacker.writableLength === 0) free(chunk);
    }
  }
  return pipeline(freedAfterUse(), unpacker, async (chunks: AsyncIterable<Buffer>) => {
    for await (const chunk of chunks) {
      onChunk(chunk);
    }
  });
}

/** gzip makes random bytes only slightly longer. Far more can only be padding. */
const packedBytesMax = (bytesMax: number): number => bytesMax * 1.2 + chunkBytes;

const stampOf = ({ ino, size, mtimeMs }: Stats): string => `${ino} ${size} ${mtimeMs}`;

function ifMissing<T>(value: T): (error: NodeJS.ErrnoException) => T {
  return (error) => {
    if (error.code !== "ENOENT") throw error;
    return value;
  };
}

function tooLarge(digest: string, bytesMax: number): SwarmError {
  return invalid(`the layer ${digest} unpacks to more than ${bytesMax} bytes`);
}

function invalid(text: string): SwarmError {
  return new SwarmError("InvalidArgument", text);
}
