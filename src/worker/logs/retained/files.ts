// The directory with a node's retained lines. The list in memory is the truth, and `sweep` makes the directory match it.
//
// - Operations run one at a time, and no task or session waits for them.
// - Only gaps are synced, because Raft shares the disk. A name has the number of lines, so a reader notices what is lost.
// - An empty file records the setting, so that a node also retains requests after a reboot without a leader.
// - Ages run on the monotonic clock, so a step of the wall clock deletes nothing.
// - A disk that is short of space costs files only by the rule of model/nodes/shortage.ts.

import { Ages, type Clock, SwarmError } from "../../../base/index.ts";
import type { LogLine } from "../../../gen/skep/v1/logs.ts";
import { type Shortage, shortageAfter } from "../../../model/index.ts";
import type { HostDisks } from "../../disks.ts";
import type { LogDirectory } from "../failed-logs.ts";
import { costOf, gapsMax, requestBytesMax, roomOn, type Span, sum, withinBounds } from "./bounds.ts";
import { decodeBlocks, encodeBlock, type Loss, nameOf, type Origin, parseName, type Segment } from "./segment.ts";

/** A reader holds one segment of each replica in memory. */
const segmentBytes = requestBytesMax / 16;
/** A segment expires with its newest line, so it gets no further block once it spans this share of the retention. */
const spanShare = 1 / 8;

export interface Setting {
  /** 0: off. */
  readonly retentionMs: number;
  /** The percent of the disk that the files may fill it to. */
  readonly fillPercent: number;
}

export interface RetainedFilesModules {
  readonly clock: Clock;
  readonly disks?: HostDisks | undefined;
  readonly hasScratchCopy?: () => boolean;
  /** Runs before files are deleted, because the disk stayed nearly full. */
  readonly beforeDeletion?: () => Promise<void>;
}

const endlessDisk = { totalBytes: Number.MAX_SAFE_INTEGER, freeBytes: Number.MAX_SAFE_INTEGER };

export class RetainedFiles {
  /** Undefined until the leader or the directory has told it. The next sweep applies a change. */
  setting: Setting | undefined;
  readonly #directory: LogDirectory;
  readonly #clock: Clock;
  readonly #modules: RetainedFilesModules;
  readonly #ages: Ages;
  /** The IDs of the services of the last erasure. The copy of a log may outlast its task. */
  #erased: ReadonlySet<string> = new Set();
  /** Since when nothing is missing without a gap. Undefined while retention is off. */
  #beganMs: number | undefined;
  /** Ordered by number. Each is a file of lines, or a *gap*: an empty file whose `loss` says why some are missing. */
  #segments: Segment[] = [];
  /** 0 until the directory has been listed. */
  #firstOwnNumber = 0;
  #nextNumber = 0;
  #room = roomOn(endlessDisk, 100);
  #shortage: Shortage = {};
  #queue: Promise<unknown> = Promise.resolve();

  constructor(directory: LogDirectory, modules: RetainedFilesModules) {
    this.#directory = directory;
    this.#clock = modules.clock;
    this.#modules = modules;
    this.#ages = new Ages(modules.clock);
  }

  get isOn(): boolean {
    return Boolean(this.setting?.retentionMs);
  }

  get hasSpace(): boolean {
    return this.#room.mayGrow;
  }

  get beganMs(): number {
    return this.#beganMs ?? this.#clock.now();
  }

  get bytes(): number {
    return sum(this.#segments, costOf);
  }

  /** Whether an earlier daemon wrote the segment. */
  isInherited({ number }: Segment): boolean {
    return number < this.#firstOwnNumber;
  }

  list(): Promise<readonly Segment[]> {
    return this.#inTurn(async () => [...this.#segments]);
  }

  /** The earliest time that the files know of a container's lines. Never rejects. */
  async beganMsOf(id: string): Promise<number | undefined> {
    const own = (await this.list().catch(() => [])).filter(({ source }) => source === id);
    return own.flatMap(({ fromMs, lines, loss }) => (fromMs && (loss || lines) ? fromMs : [])).sort((a, b) => a - b)[0];
  }

  /** Applies the setting and the bounds. */
  async sweep(): Promise<void> {
    await this.#inTurn(() => this.#sweep());
  }

  /** Deletes the files and gaps of these services. */
  async erase(serviceIds: ReadonlySet<string>): Promise<void> {
    this.#erased = serviceIds;
    await this.replace(({ serviceId }) => serviceIds.has(serviceId));
    await this.sweep();
  }

  /** Stores lines as one block. `atMs` is the time of a block without lines. */
  append(origin: Origin, lines: readonly LogLine[], atMs = 0): Promise<void> {
    return this.#inTurn(async () => {
      if (!this.isOn || this.#erased.has(origin.serviceId)) return;
      if (!this.hasSpace) throw new SwarmError("ResourceExhausted", "the disk is full");
      const block = encodeBlock(lines);
      const times = lines.map(({ timestamp }) => timestamp).sort();
      const [fromMs = 0, toMs = 0] = [times[0], times.at(-1)].map((time) => Date.parse(time ?? "") || atMs).map(whole);
      const before = this.#openSegmentOf(origin, toMs) ?? this.#newSegment(origin, fromMs, toMs);
      const after = {
        ...before,
        fromMs: Math.min(before.fromMs, fromMs),
        toMs: Math.max(before.toMs, toMs),
        lines: before.lines + lines.length,
        bytes: before.bytes + block.length,
      };
      // Space is freed before the write, so the files never exceed their bound.
      const needsSweep = before.bytes === 0 || this.bytes - costOf(before) + costOf(after) > this.#room.bytesMax;
      if (!needsSweep || (await this.#sweep(after))) await this.#write(before, after, block);
    });
  }

  /** Records that lines are missing. If the disk is full, a later sweep stores the gap. */
  addGap(origin: Origin, fromMs: number, toMs: number, loss: Loss): Promise<void> {
    return this.replace(() => false, { ...origin, fromMs, toMs, loss });
  }

  /**
   * Deletes files and gaps, and leaves only the given gap for them. Never rejects. Each removed container causes several
   * calls, so this leaves the rest of the directory to the next sweep.
   */
  replace(isUnwanted: (each: Segment) => boolean, gap?: Origin & Span): Promise<void> {
    return this.#inTurn(async () => {
      const unwanted = this.#segments.filter(isUnwanted);
      const added =
        gap && this.isOn ? [{ ...this.#newSegment(gap, whole(gap.fromMs), whole(gap.toMs)), loss: gap.loss }] : [];
      this.#segments = [...this.#segments.filter((each) => !isUnwanted(each)), ...added];
      for (const each of added) this.#ageOf(each);
      await this.#changeDirectory(added.map(nameOf), unwanted.map(nameOf));
    }).catch(() => undefined);
  }

  /** Yields the lines of a segment block by block, and then a gap if some are missing. Never throws. */
  async *read(segment: Segment): AsyncGenerator<readonly LogLine[] | Segment, void, void> {
    let loss: Loss = "corrupt";
    const content = await this.#inTurn(async () => {
      const now = this.#segments.find(({ number }) => number === segment.number);
      if (now && !now.loss) return this.#directory.disk.readFile(this.#pathOf(nameOf(now)));
      loss = now?.loss ?? "space";
      return undefined;
    }).catch(() => undefined);
    let count = 0;
    for (const lines of content ? decodeBlocks(content.subarray(0, segment.bytes)) : []) {
      count += lines.length;
      yield lines;
    }
    if (count !== segment.lines) yield { ...segment, loss };
  }

  #newSegment({ serviceId, source, taskId, slot }: Origin, fromMs: number, toMs: number): Segment {
    return { number: this.#nextNumber++, serviceId, source, taskId, slot, fromMs, toMs, lines: 0, bytes: 0 };
  }

  #openSegmentOf({ serviceId, source }: Origin, atMs: number): Segment | undefined {
    const last = this.#segments.findLast((each) => each.source === source && each.serviceId === serviceId);
    // An inherited segment may have a torn end.
    if (!last || last.loss || this.isInherited(last) || last.bytes >= segmentBytes) return undefined;
    return Math.abs(atMs - last.fromMs) < (this.setting?.retentionMs ?? 0) * spanShare ? last : undefined;
  }

  async #write(before: Segment, after: Segment, block: Uint8Array): Promise<void> {
    const { disk } = this.#directory;
    const oldPath = this.#pathOf(nameOf(before));
    // If a step fails, the next sweep removes whichever name is not in the list.
    await using file = await disk.open(oldPath, { create: true });
    await file.write(block, before.bytes);
    await disk.rename(oldPath, this.#pathOf(nameOf(after)));
    const at = this.#segments.indexOf(before);
    this.#segments.splice(at < 0 ? this.#segments.length : at, 1, after);
    this.#ageOf(after);
  }

  /** The first call for a segment's time starts its clock, so it follows each write. */
  #ageOf({ number, toMs }: Segment): number {
    return this.#ages.of(`${number}`, toMs);
  }

  /** `growing` is a segment as it will be after a write. Returns whether the bounds keep it. */
  async #sweep(growing?: Segment): Promise<boolean> {
    const { retentionMs = 0, fillPercent = 0 } = this.setting ?? {};
    if (retentionMs === 0) {
      [this.#segments, this.#beganMs] = [[], undefined];
      await this.#matchDirectory([]);
      return false;
    }
    this.#beganMs ??= this.#clock.now();
    const space = await this.#measureSpace(fillPercent);
    const stored = this.#segments.find(({ number }) => number === growing?.number);
    const planned = this.#segments.map((each) => (growing && each === stored ? growing : each));
    if (growing && !stored) planned.push(growing);
    const kept = withinBounds(planned, space, (each) => this.#ageOf(each) > retentionMs);
    // The oldest gaps beyond the limit are forgotten, so the node vouches only for the time after them.
    const forgotten = new Set(kept.filter(({ loss }) => loss).slice(0, -gapsMax));
    for (const { toMs } of forgotten) this.#beganMs = Math.max(this.#beganMs, Math.min(toMs, this.#clock.now()));
    // The growing segment keeps its present size in the list until the write has succeeded.
    this.#segments = kept.flatMap((each) => (each === growing ? (stored ?? []) : forgotten.has(each) ? [] : each));
    const numbers = new Set(kept.map(({ number }) => `${number}`));
    for (const key of this.#ages.keys()) if (!numbers.has(key)) this.#ages.forget(key);
    const setting = ["setting", whole(this.#beganMs), retentionMs, fillPercent].join(".");
    await this.#matchDirectory([setting, ...this.#segments.map(nameOf)]);
    return growing !== undefined && kept.includes(growing);
  }

  /** The space that the files may take. */
  async #measureSpace(fillPercent: number): Promise<number> {
    const { disks, hasScratchCopy, beforeDeletion } = this.#modules;
    this.#room = roomOn((await disks?.measure(disks.dataDir)) ?? endlessDisk, fillPercent);
    const { bytesMax, lackingBytes } = this.#room;
    // A scratch copy borrows space that it will soon give back.
    const room = { lackingBytes, deletableBytes: this.bytes, isBorrowed: hasScratchCopy?.() ?? false };
    this.#shortage = shortageAfter(this.#shortage, room, this.#clock.monotonic());
    if (!this.#shortage.mustDelete) return bytesMax;
    await beforeDeletion?.();
    return Math.min(bytesMax, this.bytes - lackingBytes);
  }

  async #matchDirectory(wantedNames: readonly string[]): Promise<void> {
    const wanted = new Set(wantedNames);
    const names = new Set(await this.#directory.disk.list(this.#directory.path));
    await this.#changeDirectory([...wanted.difference(names)], [...names.difference(wanted)]);
  }

  /** Creates the empty files first, so that a crash loses no gap. A failure of that must not keep space from being freed. */
  async #changeDirectory(added: readonly string[], removed: readonly string[]): Promise<void> {
    const { disk, path } = this.#directory;
    try {
      if (added.length > 0) await disk.makeDirectory(path);
      for (const name of added) await (await disk.open(this.#pathOf(name), { create: true })).close();
      if (added.length > 0) await disk.syncDirectory(path);
    } finally {
      for (const name of removed) await disk.remove(this.#pathOf(name));
    }
  }

  async #load(): Promise<void> {
    const names = await this.#directory.disk.list(this.#directory.path);
    for (const name of names) {
      const [, beganMs, retentionMs, fillPercent] = /^setting\.(\d{1,15})\.(\d{1,10})\.(\d\d)$/.exec(name) ?? [];
      if (beganMs === undefined) continue;
      this.#beganMs = Number(beganMs);
      this.setting ??= { retentionMs: Number(retentionMs), fillPercent: Number(fillPercent) };
    }
    const all = names.flatMap((name) => parseName(name) ?? []).sort((a, b) => a.number - b.number);
    // A file without bytes in its name is left from a first write that did not finish.
    this.#segments = all.filter(({ bytes, loss }) => bytes > 0 || loss);
    this.#nextNumber = this.#firstOwnNumber = (all.at(-1)?.number ?? 0) + 1;
  }

  #inTurn<T>(operation: () => Promise<T>): Promise<T> {
    const result = this.#queue.then(async () => {
      if (this.#firstOwnNumber === 0) await this.#load();
      return operation();
    });
    this.#queue = result.catch(() => undefined);
    return result;
  }

  #pathOf(name: string): string {
    return `${this.#directory.path}/${name}`;
  }
}

const whole = (ms: number): number => Math.max(0, Math.floor(ms));
