// One manager's copy of the history: a directory with a file for each series.
//
// The history must not harm the present:
// 1. No file is synced, and one operation runs at a time, because Raft shares the disk and the thread pool.
// 2. Nothing here rejects. A failed operation leaves a gap, and the other files are still written.
// 3. A nearly full disk gets new samples, which are small, but nothing from other copies. `shortageAfter` decides when
//    series lose all but their last day.

import { type Disk, type DiskFile, type Environment, free, messageOf, own, ProblemLog } from "../../../base/index.ts";
import type { DiskSpace, UsageBlock, UsageCopyAnswer, UsageSamples } from "../../../gen/skep/v1/dispatcher.ts";
import { type LocalUsageCopy, type NewRequest, type Shortage, shortageAfter } from "../../../model/index.ts";
import { fileSlots, minuteRing, monthRing, positionOf, Slots, slotBytesOf } from "./rings.ts";
import { erasedKeyPrefix, figuresOf, type Kind, kindOf, seriesName } from "./series.ts";

/** In the data directory. */
const usageDirectory = "usage";

/** @limit History: series of usage; a node has about four, a service one, and a site one more */
const seriesMax = 6_000;
/** @limit History: free bytes on a manager's disk below which it may delete usage, or 5% of a small disk */
const freeBytesMin = 512 * 1024 * 1024;
const freeShareMin = 0.05;
/** At most 54 kB, because heartbeats and the statuses of a deploy share the stream. */
export const blocksPerMessage = 4;
/** A slow disk drops the samples of further requests. */
const openRequestsMax = 100;
const closeWaitMs = 1_000;
/** The leader has sent the last samples of a removed service within this time. */
const lateSamplesMs = 90_000;
const hourMs = 3_600_000;

type UsageCopyModules = Pick<Environment, "clock" | "log"> & { readonly disk: Disk };
export type CopyRequest = NewRequest<"copyUsage">["value"];
export type CopyAnswer = Omit<UsageCopyAnswer, "number">;

export class UsageCopy implements LocalUsageCopy {
  readonly #modules: UsageCopyModules;
  readonly #writing: ProblemLog;
  readonly #startedMs: number;
  /** The monotonic time of each file's last sample, least recent first. */
  readonly #files = new Map<string, number>();
  #isListed = false;
  /** By the name of a series that has just been erased: the anonymous one that takes its late samples, as zeros. */
  readonly #erased = new Map<string, { readonly blankName: string; readonly untilMs: number }>();
  #queue: Promise<unknown> = Promise.resolve();
  #openRequests = 0;
  #shortage: Shortage = {};
  /** What was deleted to free the disk, until there is space for it again. */
  #deletedBytes = 0;
  #sweepMs: number;
  #isClosed = false;
  #hasWarnedOfLimit = false;

  constructor(modules: UsageCopyModules) {
    this.#modules = modules;
    // @log The usage history of this manager has gaps. The other managers' copies fill them.
    const messages = { failureMessage: "usage history not accessible", recoveryMessage: "usage history accessible" };
    this.#writing = new ProblemLog(messages, modules.log);
    this.#startedMs = modules.clock.monotonic();
    // A host may boot with a wrong clock, by which all files would have expired.
    this.#sweepMs = this.#startedMs + hourMs;
  }

  async names(): Promise<string[]> {
    return (await this.#inTurn(async () => [...this.#files.keys()])) ?? [];
  }

  /** A file's first slots, each with the samples of one period. A missing or unreadable file counts as empty. */
  async read(name: string, kind: Kind, slots = fileSlots): Promise<Slots> {
    const file = await this.#inTurn(async () => (this.#files.has(name) ? this.#read(name, kind, slots) : undefined));
    return file ?? new Slots(name, kind, slots);
  }

  /**
   * Handles a request of the leader. It stores new `samples` and the `blocks` that other copies had of `series`. Given
   * the leader's `digests` (one hash for each block of `series`), it returns the blocks that differ.
   */
  async answer({ tick, samples, series, blocks, digests, wantsNames }: CopyRequest): Promise<CopyAnswer> {
    if (this.#openRequests >= openRequestsMax) return { digests: [], blocks: [], names: [], isIncomplete: true };
    this.#openRequests += 1;
    for (const [name, { untilMs }] of this.#erased)
      if (untilMs < this.#modules.clock.monotonic()) this.#erased.delete(name);
    const stored: (boolean | undefined)[] = [];
    for (const each of samples) stored.push(await this.#inTurn(() => this.#add(each)));
    if (samples.length > 0 && stored.every(Boolean)) this.#writing.recovered();
    const kind = kindOf(series);
    if (kind && blocks.length > 0) stored.push(await this.#inTurn(() => this.#merge(series, kind, blocks, tick)));
    using file = kind && digests.length > 0 ? await this.read(series, kind) : undefined;
    const names = wantsNames ? await this.names() : [];
    this.#openRequests -= 1;
    if (samples.length > 0 && this.#modules.clock.monotonic() >= this.#sweepMs) void this.#removeExpired(tick);
    return {
      digests: file?.digests(tick) ?? [],
      blocks: file?.blocksFor(digests, tick).slice(0, blocksPerMessage) ?? [],
      names,
      isIncomplete: this.#deletedBytes > 0 || !stored.every(Boolean),
    };
  }

  /**
   * Deletes the usage of these services. Each file is replaced by an anonymous one with the same timestamps and figures
   * of 0, because samples that simply vanished would be reported as gaps. False: it failed.
   */
  async erase(services: readonly string[], key: string): Promise<boolean> {
    const isDone = await this.#inTurn(async () => {
      for (const [at, service] of services.entries())
        for (const kind of ["service", "site"] as const)
          await this.#erase(kind, seriesName(kind, service), seriesName(kind, `${erasedKeyPrefix}${key}-${at}`));
      return true;
    });
    return isDone ?? false;
  }

  async #erase(kind: Kind, name: string, blankName: string): Promise<void> {
    this.#erased.set(name, { blankName, untilMs: this.#modules.clock.monotonic() + lateSamplesMs });
    if (!this.#files.has(name)) return;
    if (!this.#files.has(blankName)) {
      // A user may have deleted the file.
      using stored = await this.#read(name, kind).catch(() => new Slots(name, kind, fileSlots));
      await using file = await this.#create(blankName);
      await file.write(stored.blankAs(blankName).bytes, 0);
      this.#files.set(blankName, -Infinity);
    }
    await this.#remove(name);
  }

  /** `isBorrowed`: a temporary copy of Skep's takes up space that will come back, so nothing is deleted for it. */
  async diskMeasured({ freeBytes, totalBytes }: DiskSpace, isBorrowed: boolean, beforeDeletion: () => Promise<void>) {
    const neededBytes = Math.min(freeBytesMin, totalBytes * freeShareMin);
    if (freeBytes > 2 * neededBytes + this.#deletedBytes) this.#deletedBytes = 0;
    // The files are sparse. Only `#shrink` finds out how far below this bound they are.
    const deletableBytes = this.#files.size * monthRing.slots * slotBytesOf("site");
    const room = { lackingBytes: neededBytes - freeBytes, deletableBytes, isBorrowed };
    this.#shortage = shortageAfter(this.#shortage, room, this.#modules.clock.monotonic());
    if (this.#shortage.mustDelete) await this.#shrink(room.lackingBytes, beforeDeletion);
  }

  /** Writes the last samples, and resolves once no file is open. Later operations do nothing. */
  async close(): Promise<void> {
    const { clock } = this.#modules;
    const untilMs = clock.monotonic() + closeWaitMs;
    while (this.#openRequests > 0 && clock.monotonic() < untilMs) await this.#inTurn(async () => {});
    this.#isClosed = true;
    await this.#queue;
  }

  /** Runs the operation after all earlier ones. Undefined: it failed. */
  #inTurn<T>(operation: () => Promise<T>): Promise<T | undefined> {
    const run = async () => {
      if (this.#isClosed) return undefined;
      const names = this.#isListed ? [] : await this.#modules.disk.list(usageDirectory);
      for (const name of names.filter(kindOf)) this.#files.set(name, -Infinity);
      this.#isListed = true;
      return operation();
    };
    const result = this.#queue.then(run).catch((error: unknown) => {
      this.#writing.failed({ error: messageOf(error) });
      return undefined;
    });
    this.#queue = result;
    return result;
  }

  async #read(name: string, kind: Kind, slots = fileSlots): Promise<Slots> {
    await using file = await this.#modules.disk.open(pathOf(name));
    const content = await file.read(Math.min(slots * slotBytesOf(kind), await file.size()), 0);
    const read = new Slots(name, kind, slots, content);
    free(own(content));
    return read;
  }

  async #add({ series, ticks, values }: UsageSamples): Promise<boolean> {
    const blankName = this.#erased.get(series)?.blankName;
    if (blankName) return this.#add({ series: blankName, ticks, values: values.map(() => 0) });
    const kind = kindOf(series);
    if (kind === undefined || !(await this.#makeRoomFor(series))) return true;
    const width = figuresOf[kind].length;
    const slotBytes = slotBytesOf(kind);
    this.#files.delete(series);
    this.#files.set(series, this.#modules.clock.monotonic());
    await using file = await this.#create(series);
    // A *tick* is the time of a sample. Each goes into the fine ring of the last day, and the coarse one of the month.
    for (const ring of [minuteRing, monthRing]) {
      for (const position of new Set(ticks.map((tick) => positionOf(ring, tick)))) {
        const slot = new Slots(series, kind, 1, await file.read(slotBytes, position * slotBytes));
        for (const [at, tick] of ticks.entries())
          if (positionOf(ring, tick) === position) slot.add(ring, tick, values.slice(at * width, (at + 1) * width));
        await file.write(slot.bytes, position * slotBytes);
      }
    }
    return true;
  }

  async #merge(name: string, kind: Kind, blocks: readonly UsageBlock[], tick: number): Promise<boolean> {
    // The disk is nearly full, or was until history was deleted, so nothing from other copies is stored.
    if (this.#shortage.sinceMs !== undefined || this.#deletedBytes > 0) return false;
    if (this.#erased.has(name) || !this.#hasRoomFor(name)) return true;
    this.#files.getOrInsert(name, -Infinity);
    await using file = await this.#create(name);
    using stored = await this.#read(name, kind);
    for (const { index, slots } of stored.merge(blocks, tick)) await file.write(slots, index * slots.length);
    return true;
  }

  #hasRoomFor(name: string): boolean {
    return this.#files.has(name) || this.#files.size < seriesMax;
  }

  /** At the limit, a new series replaces the one that has been idle for longest. */
  async #makeRoomFor(name: string): Promise<boolean> {
    if (this.#hasRoomFor(name)) return true;
    const [[oldest, writtenMs] = ["", Infinity]] = this.#files;
    // After a start, a file that is still in use has had no sample yet.
    const isIdle = Math.max(writtenMs, this.#startedMs) <= this.#modules.clock.monotonic() - hourMs;
    if (isIdle) return this.#remove(oldest).then(() => true);
    // @log The swarm has too many nodes, services and sites, so the usage of new ones is not stored.
    if (!this.#hasWarnedOfLimit) this.#modules.log.warn("no room for more series of usage", { series: name });
    this.#hasWarnedOfLimit = true;
    return false;
  }

  async #removeExpired(tick: number): Promise<void> {
    const nowMs = this.#modules.clock.monotonic();
    this.#sweepMs = nowMs + 24 * hourMs;
    for (const name of await this.names()) {
      await this.#inTurn(async () => {
        const kind = kindOf(name);
        const isIdle = (this.#files.get(name) ?? nowMs) < nowMs - hourMs;
        if (kind && isIdle && (await this.#read(name, kind)).isExpired(tick)) await this.#remove(name);
      });
    }
  }

  /** Cuts files down to their last day until they have freed this much, or none if all of them would free less. */
  async #shrink(lackingBytes: number, beforeDeletion: () => Promise<void>): Promise<void> {
    const chosen = new Map<string, Kind>();
    let bytes = 0;
    // The series of nodes show where the history has gaps, so they all go, and first.
    const isNode = (name: string) => Number(kindOf(name) === "node");
    for (const name of (await this.names()).sort((a, b) => isNode(b) - isNode(a))) {
      const kind = kindOf(name);
      if (kind === undefined || (bytes >= lackingBytes && kind !== "node")) break;
      using file = await this.read(name, kind);
      bytes += file.usedIn(monthRing) * slotBytesOf(kind);
      chosen.set(name, kind);
    }
    if (bytes < lackingBytes) return;
    await beforeDeletion();
    this.#deletedBytes += bytes;
    // @log Free some space. This manager keeps the last day, and then gets the rest back from the other managers.
    this.#modules.log.warn("disk nearly full, deleting usage history", { bytes });
    for (const [name, kind] of chosen)
      await this.#inTurn(async () => {
        await using file = await this.#modules.disk.open(pathOf(name));
        await file.truncate(monthRing.first * slotBytesOf(kind));
      });
  }

  async #remove(name: string): Promise<void> {
    await this.#modules.disk.remove(pathOf(name));
    this.#files.delete(name);
  }

  /** Opens a file, and creates it if need be. A user may delete the directory at any time. */
  #create(name: string): Promise<DiskFile> {
    const { disk } = this.#modules;
    const open = () => disk.open(pathOf(name), { create: true });
    return open().catch(() => disk.makeDirectory(usageDirectory).then(open));
  }
}

const pathOf = (name: string): string => `${usageDirectory}/${name}`;
