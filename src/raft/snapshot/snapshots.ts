// The snapshot that a member keeps on disk. A new one is written beside the old one and synced, then a rename replaces
// the old one (S6).

import { type Disk, type DiskFile, invariant, messageOf } from "../../base/index.ts";
import type { SnapshotMeta } from "../../gen/skep/raft/v1/raft.ts";
import { LogDamagedError, WrongKeyError } from "../log/errors.ts";
import { announcedPayloadBytes, encodeFrame, frameBytes, frameHeaderBytes, readFrame } from "../log/frame.ts";
import { checkHeader, encodeHeader, fileHeaderBytes } from "../log/header.ts";
import type { Sealer } from "../sealer.ts";
import { decodePart, encodePart, type SnapshotPart } from "./part.ts";

/**
 * The largest chunk that a state machine may make. Encoding one must not block the event loop, so they should be far
 * smaller.
 */
export const snapshotChunkBytesMax = 4 * 1024 * 1024;
/**
 * Frames are gathered up to this size before they are written, so that small chunks do not need a write each. After
 * each write other work can run.
 */
const writeBytes = 64 * 1024;
/** Syncs come after this many bytes, so that the log's own syncs never wait for a whole snapshot. */
const syncBytes = 8 * 1024 * 1024;

export interface OpenedSnapshot {
  readonly meta: SnapshotMeta;
  /** Read the chunks once. Each is verified before it is returned. At the end it is verified that none is missing. */
  readonly chunks: AsyncIterable<Uint8Array>;
  /** Call it when the chunks are no longer needed, read to the end or not. */
  readonly close: () => Promise<void>;
}

export class Snapshots {
  readonly #disk: Disk;
  readonly #sealer: Sealer;
  readonly #directory: string;
  readonly #path: string;

  constructor(directory: string, modules: { readonly disk: Disk; readonly sealer: Sealer }) {
    this.#disk = modules.disk;
    this.#sealer = modules.sealer;
    this.#directory = directory;
    this.#path = `${directory}/snapshot`;
  }

  /** Replaces the snapshot; a crash leaves the old or the new one complete. Ends early when `signal` is aborted. */
  async write(meta: SnapshotMeta, chunks: Iterable<Uint8Array>, signal: AbortSignal): Promise<void> {
    const tempPath = `${this.#path}.tmp`;
    await this.#writeFile(tempPath, meta, chunks, signal);
    signal.throwIfAborted();
    await this.#switchTo(tempPath);
  }

  /**
   * Keeps this member's own snapshot, of the log up to `index`, under another name before it is replaced. The newest
   * `kept` old snapshots remain. They are only for manual recovery.
   */
  async keepOld(index: number, kept: number): Promise<void> {
    const names = await this.#disk.list(this.#directory);
    const old = names
      .flatMap((name) => /^snapshot-(\d+)$/.exec(name)?.[1] ?? [])
      .map(Number)
      .filter((at) => at !== index);
    if (kept > 0 && names.includes("snapshot") && this.#disk.link) {
      await this.#disk.remove(this.#oldSnapshotPath(index));
      await this.#disk.link(this.#path, this.#oldSnapshotPath(index));
      old.push(index);
    }
    old.sort((a, b) => b - a);
    for (const at of old.slice(kept)) await this.#disk.remove(this.#oldSnapshotPath(at));
  }

  #oldSnapshotPath(index: number): string {
    return `${this.#path}-${index}`;
  }

  /** Stores another member's snapshot beside this member's own snapshot, completely on disk, until `install`. */
  async receive(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<void> {
    await this.#writeFile(`${this.#path}.incoming`, meta, chunks, signal);
  }

  /** Replaces this member's own snapshot with the one received last. */
  async install(): Promise<void> {
    await this.#switchTo(`${this.#path}.incoming`);
  }

  /**
   * Removes half-written files after a crash, and syncs the directory. After a kill, the name of a remaining file may
   * exist only in the system's cache.
   */
  async clean(): Promise<void> {
    await this.#disk.remove(`${this.#path}.tmp`);
    await this.#disk.remove(`${this.#path}.incoming`);
    await this.#disk.syncDirectory(this.#directory);
  }

  async #switchTo(tempPath: string): Promise<void> {
    await this.#disk.rename(tempPath, this.#path);
    await this.#disk.syncDirectory(this.#directory);
  }

  async #writeFile(
    tempPath: string,
    meta: SnapshotMeta,
    chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): Promise<void> {
    await this.#disk.remove(tempPath);
    const file = await this.#disk.open(tempPath, { create: true });
    try {
      const writer = new PartWriter(file, this.#sealer);
      await writer.add({ kind: "meta", meta });
      for await (const chunk of chunks) {
        signal.throwIfAborted();
        invariant(chunk.length <= snapshotChunkBytesMax, "snapshot chunk size", { bytes: chunk.length });
        await writer.add({ kind: "chunk", chunk });
      }
      await writer.add({ kind: "end", chunks: writer.chunks });
      await writer.finish();
    } finally {
      await file.close();
    }
  }

  /** The current snapshot; undefined when there is none. It stays readable when a newer one replaces it. */
  async open(): Promise<OpenedSnapshot | undefined> {
    if (!(await this.#disk.list(this.#directory)).includes("snapshot")) return undefined;
    const file = await this.#disk.open(this.#path);
    const parts = this.#read(file);
    const first = await parts.next();
    if (first.done || first.value.kind !== "meta") {
      await parts.return(undefined);
      throw new LogDamagedError(this.#path, fileHeaderBytes, "its metadata is missing");
    }
    const close = async (): Promise<void> => {
      await parts.return(undefined);
    };
    return { meta: first.value.meta, chunks: this.#chunks(parts), close };
  }

  async *#chunks(parts: AsyncGenerator<SnapshotPart>): AsyncGenerator<Uint8Array> {
    for await (const part of parts) if (part.kind === "chunk") yield part.chunk;
  }

  /** Yields all parts up to the end; throws at the first error. Closes the file. */
  async *#read(file: DiskFile): AsyncGenerator<SnapshotPart> {
    try {
      checkHeader(this.#path, await file.read(fileHeaderBytes, 0), "snapshot", 0);
      let chunks = 0;
      for (let at = fileHeaderBytes, sequence = 1; ; sequence++) {
        const { part, end } = await this.#readPart(file, at, sequence);
        if (part.kind === "end" && part.chunks !== chunks) {
          throw new LogDamagedError(this.#path, at, `it has ${chunks} of its ${part.chunks} chunks`);
        }
        yield part;
        if (part.kind === "end") return;
        if (part.kind === "chunk") chunks += 1;
        at = end;
      }
    } finally {
      await file.close();
    }
  }

  async #readPart(file: DiskFile, at: number, sequence: number): Promise<{ part: SnapshotPart; end: number }> {
    const length = announcedPayloadBytes(await file.read(frameHeaderBytes, at));
    const frame = length && readFrame(await file.read(frameBytes(length), at), 0);
    if (!frame || frame.sequence !== sequence) throw new LogDamagedError(this.#path, at, "a record is bad or missing");
    return { part: this.#decode(frame.payload, at), end: at + frame.end };
  }

  #decode(payload: Uint8Array, at: number): SnapshotPart {
    let opened: Uint8Array;
    try {
      opened = this.#sealer.open(payload);
    } catch (error) {
      throw new WrongKeyError(this.#path, at, error);
    }
    try {
      return decodePart(opened);
    } catch (error) {
      throw new LogDamagedError(this.#path, at, messageOf(error));
    }
  }
}

class PartWriter {
  readonly #file: DiskFile;
  readonly #sealer: Sealer;
  #buffered: Uint8Array[] = [encodeHeader("snapshot", 0)];
  #bufferedBytes = fileHeaderBytes;
  #unsyncedBytes = 0;
  #at = 0;
  #sequence = 0;
  chunks = 0;

  constructor(file: DiskFile, sealer: Sealer) {
    this.#file = file;
    this.#sealer = sealer;
  }

  async add(part: SnapshotPart): Promise<void> {
    this.#sequence += 1;
    if (part.kind === "chunk") this.chunks += 1;
    const frame = encodeFrame(this.#sequence, this.#sealer.seal(encodePart(part)));
    this.#buffered.push(frame);
    this.#bufferedBytes += frame.length;
    if (this.#bufferedBytes >= writeBytes) await this.#flush();
  }

  async finish(): Promise<void> {
    await this.#flush();
    await this.#file.sync();
  }

  async #flush(): Promise<void> {
    const bytes = Buffer.concat(this.#buffered);
    this.#buffered = [];
    this.#bufferedBytes = 0;
    await this.#file.write(bytes, this.#at);
    this.#at += bytes.length;
    this.#unsyncedBytes += bytes.length;
    if (this.#unsyncedBytes < syncBytes) return;
    await this.#file.sync();
    this.#unsyncedBytes = 0;
  }
}
