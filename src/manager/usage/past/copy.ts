// One manager's copy of the history: a directory with a file for each series.
//
// The history must not harm the present:
// 1. No file is synced, and one operation runs at a time, because Raft shares the disk and the thread pool.
// 2. Nothing here rejects. A failed operation leaves a gap, and the other files are still written.
// 3. A nearly full disk gets new samples, which are small, but nothing from other copies. `shortageAfter` decides when
//    series lose all but their last day.

import {
  type Clock,
  type Disk,
  type DiskFile,
  free,
  type Log,
  messageOf,
  own,
  ProblemLog,
} from "../../../base/index.ts";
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

export interface UsageCopyModules {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Log;
}

export type CopyRequest = NewRequest<"copyUsage">["value"];
export type CopyAnswer = Omit<UsageCopyAnswer, "number">;

export class UsageCopy implements LocalUsageCopy {
  readonly #modules: UsageCopyModules;
  readonly #writing: ProblemLog;
  readonly #startedMs: number;
  /** The monotonic time of each file's last sample, least recent first. */
  #files: Map<string, number> | undefined;
  /**
   * By the name of each series that has just been erased: the anonymous series that takes its late samples, as zeros.
   */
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
    return (await this.#inTurn(async (files) => [...files.keys()])) ?? [];
  }

  /**
   * The first slots of a file; a *slot* has the samples of one period. A missing or unreadable file counts as empty.
   */
  async read(name: string, kind: Kind, slots = fileSlots): Promise<Slots> {
    const file = await this.#inTurn(async (files) => (files.has(name) ? this.#read(name, kind, slots) : undefined));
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
    for (const each of samples) stored.push(await this.#inTurn((files) => this.#add(each, files)));
    if (samples.length > 0 && stored.every(Boolean)) this.#writing.recovered();
    const kind = kindOf(series);
    if (kind && blocks.length > 0)
      stored.push(await this.#inTurn((files) => this.#merge(series, kind, blocks, tick, files)));
    const file = kind && digests.length > 0 ? await this.read(series, kind) : undefined;
    const names = wantsNames ? await this.names() : [];
    this.#openRequests -= 1;
    if (samples.length > 0 && this.#modules.clock.monotonic() >= this.#sweepMs) void this.#removeExpired(tick);
    const answer = {
      digests: file?.digests(tick) ?? [],
      blocks: file?.blocksFor(digests, tick).slice(0, blocksPerMessage) ?? [],
      names,
      isIncomplete: this.#deletedBytes > 0 || !stored.every(Boolean),
    };
    file?.release();
    return answer;
  }

  /**
   * Deletes the usage of these services. Each file is replaced by an anonymous one with the same timestamps and figures
   * of 0, because samples that simply vanished would be reported as gaps. False: it failed.
   */
  async erase(services: readonly string[], key: string): Promise<boolean> {
    const isDone = await this.#inTurn(async (files) => {
      for (const [at, service] of services.entries()) {
        for (const kind of ["service", "site"] as const) {
          const name = seriesName(kind, service);
          const blankName = seriesName(kind, `${erasedKeyPrefix}${key}-${at}`);
          this.#erased.set(name, { blankName, untilMs: this.#modules.clock.monotonic() + lateSamplesMs });
          if (!files.has(name)) continue;
          // A user may have deleted the file.
          const stored = await this.#read(name, kind).catch(() => new Slots(name, kind, fileSlots));
          const { bytes } = stored.blankAs(blankName);
          if (!files.has(blankName)) await this.#withFile(blankName, true, (file) => file.write(bytes, 0));
          files.set(blankName, files.get(blankName) ?? -Infinity);
          await this.#remove(name, files);
        }
      }
      return true;
    });
    return isDone ?? false;
  }

  /** `isBorrowed`: a temporary copy of Skep's takes up space that will come back, so nothing is deleted for it. */
  async diskMeasured({ freeBytes, totalBytes }: DiskSpace, isBorrowed: boolean, beforeDeletion: () => Promise<void>) {
    const neededBytes = Math.min(freeBytesMin, totalBytes * freeShareMin);
    if (freeBytes > 2 * neededBytes + this.#deletedBytes) this.#deletedBytes = 0;
    // The files are sparse. Only `#shrink` finds out how far below this bound they are.
    const deletableBytes = (this.#files?.size ?? 0) * monthRing.slots * slotBytesOf("site");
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
  #inTurn<T>(operation: (files: Map<string, number>) => Promise<T>): Promise<T | undefined> {
    const result = this.#queue
      .then(async () => (this.#isClosed ? undefined : operation((this.#files ??= await this.#list()))))
      .catch((error: unknown) => {
        this.#writing.failed({ error: messageOf(error) });
        return undefined;
      });
    this.#queue = result;
    return result;
  }

  async #list(): Promise<Map<string, number>> {
    const names = await this.#modules.disk.list(usageDirectory);
    return new Map(names.filter(kindOf).map((name) => [name, -Infinity]));
  }

  #read(name: string, kind: Kind, slots = fileSlots): Promise<Slots> {
    return this.#withFile(name, false, (file) => readSlots(file, name, kind, slots));
  }

  async #add({ series, ticks, values }: UsageSamples, files: Map<string, number>): Promise<boolean> {
    const blankName = this.#erased.get(series)?.blankName;
    if (blankName) return this.#add({ series: blankName, ticks, values: values.map(() => 0) }, files);
    const kind = kindOf(series);
    if (kind === undefined || !(await this.#makeRoomFor(series, files))) return true;
    const width = figuresOf[kind].length;
    const slotBytes = slotBytesOf(kind);
    files.delete(series);
    files.set(series, this.#modules.clock.monotonic());
    await this.#withFile(series, true, async (file) => {
      // A file has two ring buffers: a fine one for the last day, and a coarse one for the longer history. A *tick* is
      // the time of a sample.
      for (const ring of [minuteRing, monthRing]) {
        for (const position of new Set(ticks.map((tick) => positionOf(ring, tick)))) {
          const slot = new Slots(series, kind, 1, await file.read(slotBytes, position * slotBytes));
          for (const [at, tick] of ticks.entries())
            if (positionOf(ring, tick) === position) slot.add(ring, tick, values.slice(at * width, (at + 1) * width));
          await file.write(slot.bytes, position * slotBytes);
        }
      }
    });
    return true;
  }

  async #merge(name: string, kind: Kind, blocks: readonly UsageBlock[], tick: number, files: Map<string, number>) {
    // The disk is nearly full, or was until history was deleted, so nothing from other copies is stored.
    if (this.#shortage.sinceMs !== undefined || this.#deletedBytes > 0) return false;
    if (this.#erased.has(name) || (!files.has(name) && files.size >= seriesMax)) return true;
    files.set(name, files.get(name) ?? -Infinity);
    await this.#withFile(name, true, async (file) => {
      const stored = await readSlots(file, name, kind, fileSlots);
      const changed = stored.merge(blocks, tick);
      stored.release();
      for (const { index, slots } of changed) await file.write(slots, index * slots.length);
    });
    return true;
  }

  /** At the limit, a new series replaces the one that has been idle for longest. */
  async #makeRoomFor(name: string, files: Map<string, number>): Promise<boolean> {
    if (files.has(name) || files.size < seriesMax) return true;
    const [[oldest, writtenMs] = ["", Infinity]] = files;
    // After a start, a file that is still in use has had no sample yet.
    if (Math.max(writtenMs, this.#startedMs) > this.#modules.clock.monotonic() - hourMs) {
      if (this.#hasWarnedOfLimit) return false;
      this.#hasWarnedOfLimit = true;
      // @log The swarm has too many nodes, services and sites, so the usage of new ones is not stored.
      this.#modules.log.warn("no room for more series of usage", { series: name });
      return false;
    }
    await this.#remove(oldest, files);
    return true;
  }

  async #removeExpired(tick: number): Promise<void> {
    const nowMs = this.#modules.clock.monotonic();
    this.#sweepMs = nowMs + 24 * hourMs;
    for (const name of await this.names()) {
      await this.#inTurn(async (files) => {
        const kind = kindOf(name);
        const isIdle = (files.get(name) ?? nowMs) < nowMs - hourMs;
        if (kind && isIdle && (await this.#read(name, kind)).isExpired(tick)) await this.#remove(name, files);
      });
    }
  }

  /** Cuts files down to their last day until they have freed this much, or none if all of them would free less. */
  async #shrink(lackingBytes: number, beforeDeletion: () => Promise<void>): Promise<void> {
    const chosen = new Map<string, Kind>();
    let bytes = 0;
    // The series of nodes show where the history has gaps, so they all go, and first.
    for (const name of (await this.names()).sort(
      (a, b) => Number(kindOf(b) === "node") - Number(kindOf(a) === "node"),
    )) {
      const kind = kindOf(name);
      if (kind === undefined || (bytes >= lackingBytes && kind !== "node")) break;
      const file = await this.read(name, kind);
      bytes += file.usedIn(monthRing) * slotBytesOf(kind);
      file.release();
      chosen.set(name, kind);
    }
    if (bytes < lackingBytes) return;
    await beforeDeletion();
    this.#deletedBytes += bytes;
    // @log Free some space. This manager keeps the last day, and then gets the rest back from the other managers.
    this.#modules.log.warn("disk nearly full, deleting usage history", { bytes });
    for (const [name, kind] of chosen)
      await this.#inTurn(() =>
        this.#withFile(name, false, (file) => file.truncate(monthRing.first * slotBytesOf(kind))),
      );
  }

  async #remove(name: string, files: Map<string, number>): Promise<void> {
    await this.#modules.disk.remove(`${usageDirectory}/${name}`);
    files.delete(name);
  }

  async #withFile<T>(name: string, create: boolean, use: (file: DiskFile) => Promise<T>): Promise<T> {
    const { disk } = this.#modules;
    const path = `${usageDirectory}/${name}`;
    // A user may delete the directory at any time.
    const file = await disk.open(path, { create }).catch(async (error: unknown) => {
      if (!create) throw error;
      await disk.makeDirectory(usageDirectory);
      return disk.open(path, { create });
    });
    try {
      return await use(file);
    } finally {
      await file.close();
    }
  }
}

async function readSlots(file: DiskFile, name: string, kind: Kind, count: number): Promise<Slots> {
  const content = await file.read(Math.min(count * slotBytesOf(kind), await file.size()), 0);
  const slots = new Slots(name, kind, count, content);
  free(own(content));
  return slots;
}
