// Watches the free space of one *pool*, a Btrfs image file with volumes and their snapshots (restore points). It grows
// the file or deletes snapshots, as space.ts decides.
//
// Restore points give way in the background, because that takes seconds, and the pool may have to grow meanwhile. If it
// cannot, a fast writer is paused until the points have freed their blocks.

import { existsSync, readFileSync, statfsSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type Log, messageOf, SwarmError } from "../../../../base/index.ts";
import { megabytes } from "../../../../model/index.ts";
import { Semaphore } from "../../../tasks/semaphore.ts";
import {
  type Disk,
  forecast,
  hasRoom,
  isUrgent,
  metadataForecast,
  nextLookMs,
  nextSpaceStep,
  type Space,
  type SpaceFacts,
  type SpaceStep,
} from "../space.ts";
import { growImage, shell } from "./image.ts";
import { OpenCounter } from "./open-counter.ts";

const retryMs = 1_000;
/** Moving in leaves at least this much room in a pool that cannot grow as far as it should. */
const spareBytesMin = 96 * 1024 * 1024;
const never = new AbortController().signal;
/** The next wakeup of each period. It costs more than a look, so the pools with the same period share it. */
const wakeups = new Map<number, Promise<unknown>>();

export interface WatchedPool {
  readonly name: string;
  readonly directory: string;
  readonly live: string;
  readonly faults: { set(topic: "space", text: string): void; delete(topic: "space"): void };
  uuid(): string;
  hasPoints(): Promise<boolean>;
  hasSparePoints(): Promise<boolean>;
  /** Deletes the restore point that is worth least. False: there is none, or none that is spare. */
  dropCheapest(onlySpare: boolean): Promise<boolean>;
  /** Pauses the pool's writers until `end` settles, or for as long as a pause may last. */
  pauseUntil(end: Promise<void>): Promise<unknown>;
}

type Wish = Pick<SpaceFacts, "comingBytes" | "hasPoints" | "hasSparePoints"> & { readonly copiedBytes: number };
type Refusal = Exclude<SpaceStep, number>;

export class SpaceWatch {
  readonly #pool: WatchedPool;
  readonly #log: Log;
  readonly #growth = new Semaphore(() => 1);
  /** The bytes of the writes that are still in memory. */
  readonly #unwritten = new OpenCounter(() => this.#pathOf("allocation/data/bytes_may_use"));
  /** Identifies the loop that is running. */
  #loop: symbol | undefined;
  #last: { readonly usedBytes: number; readonly contentBytes: number; readonly atMs: number } | undefined;
  /** The forecast: what a fast writer is about to add. */
  #comingBytes = 0;
  /** What Btrfs has assigned to chunks. */
  #assignedBytes = 0;
  /** What the copies that have their room have yet to write. */
  #reservedBytes = 0;
  /** How long the last growth took. */
  #growthMs = 0;
  #dropping: Promise<void> | undefined;
  #isPausing = false;

  constructor(pool: WatchedPool, log: Log) {
    this.#pool = pool;
    this.#log = log;
  }

  get isRunning(): boolean {
    return this.#loop !== undefined;
  }

  start(): void {
    if (!this.isRunning) void this.#keepLooking();
  }

  stop(): void {
    this.#loop = undefined;
    this.#last = undefined;
    this.#unwritten.close();
  }

  /** Counts the writes that are still in memory, which `statfs` leaves out. The kernel answers both without the disk. */
  get space(): Space {
    const { blocks, bavail, bsize } = statfsSync(this.#pool.live);
    const usedBytes = (blocks - bavail) * bsize + this.#unwritten.value;
    return { sizeBytes: blocks * bsize, usedBytes: Math.min(blocks * bsize, usedBytes) };
  }

  /** The content of all files, in `live` and in the restore points. */
  get contentBytes(): number {
    return this.#counter("data/bytes_used") + this.#counter("data/bytes_reserved") + this.#unwritten.value;
  }

  /** The number of the newest transaction, which every change begins. Linux 5.11 has added it. */
  get idleStamp(): string | undefined {
    const path = this.#pathOf("generation");
    return this.#unwritten.value === 0 && existsSync(path) ? readFileSync(path, "utf8") : undefined;
  }

  get disk(): Disk {
    const { blocks, bavail, bsize } = statfsSync(this.#pool.directory);
    return { diskBytes: blocks * bsize, diskFreeBytes: bavail * bsize };
  }

  /** Grows the pool for a copy. No restore point gives way to it. */
  async reserve(bytes: number): Promise<void> {
    await this.#grow({ copiedBytes: bytes, comingBytes: 0, hasPoints: false });
    const { sizeBytes, usedBytes } = this.space;
    this.#reservedBytes = bytes;
    if (sizeBytes - usedBytes >= bytes + spareBytesMin) return;
    const { name, directory } = this.#pool;
    const text = `the disk of ${dirname(directory)} has too little free space for ${megabytes(bytes)} more in the pool ${name}`;
    throw new SwarmError("ResourceExhausted", text);
  }

  #counter(name: string): number {
    return Number(readFileSync(this.#pathOf(`allocation/${name}`), "utf8"));
  }

  #pathOf(name: string): string {
    return `/sys/fs/btrfs/${this.#pool.uuid()}/${name}`;
  }

  async #keepLooking(): Promise<void> {
    const loop = Symbol();
    this.#loop = loop;
    await wakeupWithin(0);
    // A pool that a user has unmounted has no space to watch.
    while (this.#loop === loop) await wakeupWithin(await this.#look().catch(() => retryMs));
  }

  /** Returns the time until the next look. */
  async #look(): Promise<number> {
    const { name, directory, faults } = this.#pool;
    const space = this.space;
    if (space.usedBytes !== this.#last?.usedBytes)
      this.#assignedBytes = this.#counter("data/disk_total") + this.#counter("metadata/disk_total");
    const comingBytes = Math.max(this.#forecast(space), metadataForecast(space, this.#assignedBytes));
    if (hasRoom({ ...space, comingBytes })) {
      faults.delete("space");
      return nextLookMs(space);
    }
    const points = { hasPoints: await this.#pool.hasPoints(), hasSparePoints: await this.#pool.hasSparePoints() };
    let failure: string | undefined;
    const step = await this.#grow({ copiedBytes: 0, comingBytes, ...points }).catch((error: unknown) => {
      failure = messageOf(error);
    });
    const now = { ...this.space, comingBytes: 0 };
    // A forecast may grow the pool, but only real use costs a restore point.
    if (hasRoom(now)) faults.delete("space");
    else if (step === "dropSpare") this.#giveWay({ onlySpare: true });
    else if (step === "dropPoint") this.#giveWay({ pausesWriters: isUrgent({ ...now, comingBytes }) });
    else if (step !== "fine") {
      const why = failure ?? `the disk of ${dirname(directory)} is nearly full`;
      faults.set("space", `the pool ${name} is running out of space, and cannot grow: ${why}`);
      if (isUrgent(now) && points.hasPoints) this.#giveWay({ pausesWriters: true });
    }
    // `fine`: the pool has grown enough, so the next look follows at once.
    return step === "fine" ? 0 : failure ? retryMs : nextLookMs(now);
  }

  /** Only the content of files counts, because Btrfs takes the space for its metadata in large steps. */
  #forecast({ usedBytes }: Space): number {
    const atMs = performance.now();
    const contentBytes = usedBytes === this.#last?.usedBytes ? this.#last.contentBytes : this.contentBytes;
    const last = this.#last ?? { contentBytes, atMs };
    const allBytes = Math.max(0, contentBytes - last.contentBytes);
    const addedBytes = Math.max(0, allBytes - this.#reservedBytes);
    this.#reservedBytes -= allBytes - addedBytes;
    this.#last = { usedBytes, contentBytes, atMs };
    const look = { addedBytes, afterMs: atMs - last.atMs, growthMs: this.#growthMs };
    this.#comingBytes = forecast(this.#comingBytes, look);
    return this.#comingBytes;
  }

  /** Returns why the pool grows no further. */
  #grow({ copiedBytes, ...facts }: Wish): Promise<Refusal> {
    const { name, directory } = this.#pool;
    const grow = async (): Promise<Refusal> => {
      for (;;) {
        const { disk, space } = this;
        // A crash may have come between the growth of the file and that of its file system.
        const fileBytes = statSync(join(directory, "pool.img")).size;
        const diskFreeBytes = disk.diskFreeBytes + Math.max(0, fileBytes - space.sizeBytes);
        const step = nextSpaceStep({
          ...space,
          ...disk,
          ...facts,
          diskFreeBytes,
          usedBytes: space.usedBytes + copiedBytes,
        });
        if (typeof step !== "number") return step;
        const startMs = performance.now();
        await growImage(directory, Math.max(step, fileBytes));
        this.#growthMs = performance.now() - startMs;
        if (this.space.sizeBytes <= space.sizeBytes) return "full";
        this.#log.info("pool grown", { pool: name, bytes: step, durationMs: Math.round(this.#growthMs) });
      }
    };
    return this.#growth.run(0, grow, never);
  }

  /**
   * Deletes restore points in the background. Spare ones are those that may be deleted although the pool could grow.
   */
  #giveWay({ onlySpare = false, pausesWriters = false }): void {
    this.#dropping ??= this.#dropPoints(onlySpare)
      .catch(() => undefined)
      .finally(() => (this.#dropping = undefined));
    if (!pausesWriters || this.#isPausing) return;
    this.#isPausing = true;
    void this.#pool
      .pauseUntil(this.#dropping)
      .catch(() => undefined)
      .finally(() => (this.#isPausing = false));
  }

  /** A deleted file may be in every point, so each round deletes twice as many. */
  async #dropPoints(onlySpare: boolean): Promise<void> {
    for (let batch = 1; !hasRoom({ ...this.space, comingBytes: 0 }); batch *= 2) {
      let count = 0;
      while (count < batch && (await this.#pool.dropCheapest(onlySpare))) count++;
      if (count === 0) return;
      const freed = "btrfs -q filesystem sync .; btrfs -q subvolume sync -s 1 .; btrfs -q filesystem sync .";
      await shell(dirname(this.#pool.live), freed);
    }
  }
}

function wakeupWithin(ms: number): Promise<unknown> {
  return wakeups.getOrInsertComputed(ms, () => sleep(ms, undefined, { ref: false }).then(() => wakeups.delete(ms)));
}
