// Opens the segments of a log. It reads them all, refuses damage, and cuts off a half-written end. Then it makes sure
// that everything it read is really on disk.

import { type Disk, messageOf } from "../../base/index.ts";
import type { Position } from "../../gen/skep/raft/v1/raft.ts";
import type { Sealer } from "../sealer.ts";
import { LogDamagedError, WrongKeyError } from "./errors.ts";
import type { Frame } from "./frame.ts";
import { checkHeader, fileHeaderBytes } from "./header.ts";
import { type Batch, decodeBatch } from "./records.ts";
import { Replay, type Replayed } from "./replay.ts";
import { type ScanEnd, scanFrames } from "./scan.ts";
import { fillWithZeros, type Segment, segmentNumber, segmentPath, tempName, writeDurably } from "./segment.ts";

export interface OpenedSegments {
  /** Oldest first; empty when there is no log yet. */
  readonly segments: readonly Segment[];
  /** The segment for the next frame; later ones are only prepared. */
  readonly current: Segment | undefined;
  readonly nextSequence: number;
  readonly replayed: Replayed;
  /** The part that was cut off, for a log line. */
  readonly cut: { readonly file: string; readonly offset: number } | undefined;
}

export async function openSegments(
  disk: Disk,
  directory: string,
  sealer: Sealer,
  snapshot: Position,
): Promise<OpenedSegments> {
  await disk.makeDirectory(directory);
  await disk.remove(`${directory}/${tempName}`);
  const segments: Segment[] = [];
  try {
    return await readSegments(disk, directory, new SegmentReader(sealer), segments, snapshot);
  } catch (error) {
    for (const segment of segments) await segment.file.close();
    throw error;
  }
}

/** Adds each segment that it opens to `segments`. */
async function readSegments(
  disk: Disk,
  directory: string,
  reader: SegmentReader,
  segments: Segment[],
  snapshot: Position,
): Promise<OpenedSegments> {
  for (const number of await listSegmentNumbers(disk, directory)) {
    const path = segmentPath(directory, number);
    const bytes = (await disk.readFile(path)) ?? new Uint8Array(0);
    checkHeader(path, bytes, "segment", number);
    const read = reader.read(path, bytes);
    segments.push({ number, path, file: await disk.open(path), bytes: bytes.length, ...read });
  }
  const { tornWrite } = reader;
  const replayed = reader.finish(snapshot);
  if (tornWrite) await cut(segments, tornWrite);
  const current = segments.findLast((segment) => segment.end > fileHeaderBytes) ?? segments[0];
  // After a kill or a failed sync, the last frame may exist only in the page cache. No other frame can, because each is
  // synced before the next is written (S2). After a failed sync the kernel considers the page clean, and another sync
  // would skip it. So the frame is written again in place.
  if (current && reader.last) await writeDurably(current.file, reader.last.bytes, reader.last.offset);
  await disk.syncDirectory(directory);
  const nextSequence = reader.nextSequence ?? 1;
  return {
    segments,
    current,
    nextSequence,
    replayed,
    cut: tornWrite && { file: tornWrite.path, offset: tornWrite.at },
  };
}

interface LastFrame {
  readonly path: string;
  readonly offset: number;
  readonly bytes: Uint8Array;
}

interface TornWrite {
  readonly path: string;
  readonly at: number;
  readonly until: number;
}

/** Reads the segments in order, and keeps what the next one must continue. */
class SegmentReader {
  readonly #sealer: Sealer;
  readonly #replay = new Replay();
  nextSequence: number | undefined;
  tornWrite: TornWrite | undefined;
  last: LastFrame | undefined;

  constructor(sealer: Sealer) {
    this.#sealer = sealer;
  }

  read(path: string, bytes: Uint8Array): { end: number; lastIndex: number } {
    const { frames, end } = scanFrames(bytes, fileHeaderBytes, this.nextSequence);
    let lastIndex = 0;
    for (const frame of frames) {
      lastIndex = Math.max(lastIndex, this.#replayFrame(path, frame));
      this.last = { path, offset: frame.offset, bytes: bytes.subarray(frame.offset, frame.end) };
    }
    // This segment continues the sequence without a gap. So the garbage at the end of an earlier segment has cost no
    // frame, and need not be cut off.
    if (frames.length > 0) this.tornWrite = undefined;
    this.#checkSegmentEnd(path, end);
    return { end: end.at, lastIndex };
  }

  finish(snapshot: Position): Replayed {
    return withLocation(this.last ?? { path: "", offset: 0 }, () => this.#replay.finish(snapshot));
  }

  #replayFrame(path: string, frame: Frame): number {
    const at = { path, offset: frame.offset };
    const batch = this.#decode(path, frame);
    withLocation(at, () => this.#replay.add(batch));
    this.nextSequence = frame.sequence + 1;
    return batch.entries.reduce((max, entry) => Math.max(max, entry.index), 0);
  }

  #decode(path: string, frame: Frame): Batch {
    let opened: Uint8Array;
    try {
      opened = this.#sealer.open(frame.payload);
    } catch (error) {
      throw new WrongKeyError(path, frame.offset, error);
    }
    return withLocation({ path, offset: frame.offset }, () => decodeBatch(opened));
  }

  #checkSegmentEnd(path: string, end: ScanEnd): void {
    if (end.kind === "clean") return;
    if (end.kind === "torn") {
      this.tornWrite ??= { path, at: end.at, until: end.until };
      return;
    }
    const bad = this.tornWrite ?? { path, at: end.at };
    throw new LogDamagedError(
      bad.path,
      bad.at,
      `the record is invalid, but a valid record follows in ${path} at ${end.goodAt}`,
    );
  }
}

/** Reports failures of `read` as damage at this place. */
function withLocation<T>(at: { readonly path: string; readonly offset: number }, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw new LogDamagedError(at.path, at.offset, messageOf(error));
  }
}

async function listSegmentNumbers(disk: Disk, directory: string): Promise<readonly number[]> {
  const numbers = (await disk.list(directory)).flatMap((name) => segmentNumber(name) ?? []);
  numbers.forEach((number, at) => {
    const before = numbers[at - 1];
    if (before !== undefined && number !== before + 1) {
      throw new LogDamagedError(segmentPath(directory, before + 1), 0, `the file is missing, but ${number} exists`);
    }
  });
  return numbers;
}

/** Cuts off a half-written frame, so that its remains are never read behind the frame that replaces it. */
async function cut(segments: readonly Segment[], tornWrite: TornWrite): Promise<void> {
  const torn = segments.find((segment) => segment.path === tornWrite.path);
  if (!torn) return;
  await fillWithZeros(torn.file, tornWrite.at, tornWrite.until);
  await torn.file.sync();
}
