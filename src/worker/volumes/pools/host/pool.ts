// One pool on this host: its manifest, its space and its restore points.
//
//     NAME/pool.img, mount.sh    the Btrfs file, and the script that mounts it
//     NAME/pool.json             the manifest, which is readable without the mount
//     NAME/mnt/live/KEY/data     the files of a member
//     NAME/mnt/points/POINT      a read-only snapshot of `live`

import { randomBytes, randomUUID } from "node:crypto";
import { existsSync, readFileSync, statfsSync } from "node:fs";
import { chmod, mkdir, readdir, rename, rm, rmdir, stat, statfs } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { type Log, messageOf, SwarmError } from "../../../../base/index.ts";
import { megabytes } from "../../../../model/index.ts";
import { Semaphore } from "../../../tasks/semaphore.ts";
import { absent, flush, writeNote } from "../../transfer/host/notes.ts";
import { cheapestPoint, expiredPoints, type Point, type PointCause, parsePoints, pointName } from "../points.ts";
import type { PoolMember } from "../pools.ts";
import type { Phase } from "../repairs.ts";
import { hasRoom, nextSpaceStep, sizeFor } from "../space.ts";
import { addUnit, createImage, growImage, mountImage, removeImage, removeUnit, shell } from "./image.ts";

export const manifestName = "pool.json";
const spacePollMs = 200;
/** A writer gets room for this many more polls at its present rate. */
const pollsAhead = 10;
const spaceRetryMs = 5_000;
/** Moving in leaves at least this much room in a pool that cannot grow as far as it should. */
const spareBytesMin = 96 * 1024 * 1024;
const never = new AbortController().signal;

export interface Manifest {
  readonly uuid: string;
  readonly members: readonly StoredMember[];
}

export interface StoredMember extends Omit<PoolMember, "pool"> {
  readonly phase: Phase;
  /** When the last pass into the pool began. A later change of the original directory is not in the pool. */
  readonly copiedAtMs?: number;
  /** The last restore. It has happened if `data` has this inode. */
  readonly restore?: { readonly moveId: string; readonly aside: string; readonly inode: number };
}

export class Pool {
  readonly name: string;
  readonly live: string;
  /** What keeps the pool from its work, by topic. */
  readonly faults = new Map<"mount" | "space" | "point", string>();
  readonly #directory: string;
  readonly #mount: string;
  readonly #log: Log;
  /** For the manifest, and for making, mounting and deleting the file. */
  readonly #changes = new Semaphore(() => 1);
  readonly #growth = new Semaphore(() => 1);
  readonly #snapshots = new Semaphore(() => 1);
  /** The ids of the points that are being read, once for each reader. */
  readonly #read: string[] = [];
  #manifest: Manifest | undefined;
  #watch: NodeJS.Timeout | undefined;
  /** What the copies that have their room have yet to write. */
  #reservedBytes = 0;

  constructor(directory: string, manifest: Manifest | undefined, log: Log) {
    this.name = basename(directory);
    this.#directory = directory;
    this.#mount = join(directory, "mnt");
    this.live = join(this.#mount, "live");
    this.#manifest = manifest;
    this.#log = log;
  }

  get members(): readonly StoredMember[] {
    return this.#manifest?.members ?? [];
  }

  /** Mounts the pool unless it is mounted. */
  async mount(): Promise<void> {
    if (!this.#watch || !existsSync(this.live)) await this.#changes.run(0, () => this.#open(), never);
  }

  /** Adds or changes a member. The first one creates the pool. */
  put(member: StoredMember): Promise<void> {
    const write = async (): Promise<void> => {
      if (this.members.length === 0) await this.#create();
      await this.#store([...this.members.filter(({ id }) => id !== member.id), member]);
    };
    return this.#changes.run(0, write, never);
  }

  /** The pool goes with its last member. */
  async drop(id: string): Promise<void> {
    await this.#changes.run(0, () => this.#store(this.members.filter((each) => each.id !== id)), never);
    await this.removeIfUnused();
  }

  /** Never rejects. */
  async removeIfUnused(): Promise<void> {
    const remove = async (): Promise<void> => {
      if (this.#manifest === undefined || this.members.length > 0) return;
      if (existsSync(join(this.#directory, "pool.img"))) await this.#open();
      // The manifest alone must not decide that a pool has no files.
      if ((await readdir(this.live).catch(absent))?.length) throw new Error(`${this.live} still has files`);
      this.close();
      await removeUnit(this.#directory);
      await removeImage(this.#directory);
      await rm(join(this.#directory, manifestName));
      this.#manifest = undefined;
      this.faults.clear();
      await rmdir(this.#directory);
      this.#log.info("pool removed", { pool: this.name });
    };
    await this.#changes.run(0, remove, never).catch((error: unknown) => {
      // @log The pool has no members, but still takes disk space. Skep tries again when the daemon restarts.
      this.#log.warn("removing a pool failed", { pool: this.name, error: messageOf(error) });
    });
  }

  close(): void {
    clearInterval(this.#watch);
    this.#watch = undefined;
  }

  /** Counts the writes that are still in memory, which `statfs` leaves out. The kernel answers both without the disk. */
  get space(): { readonly sizeBytes: number; readonly usedBytes: number } {
    const { blocks, bavail, bsize } = statfsSync(this.live);
    const dirtyBytes = Number(
      readFileSync(`/sys/fs/btrfs/${this.#manifest?.uuid}/allocation/data/bytes_may_use`, "utf8"),
    );
    return { sizeBytes: blocks * bsize, usedBytes: Math.min(blocks * bsize, (blocks - bavail) * bsize + dirtyBytes) };
  }

  /** Grows the pool for a copy. No restore point gives way to it. */
  async reserve(bytes: number): Promise<void> {
    await this.#growth.run(0, () => this.#makeRoom(bytes, false), never);
    const { sizeBytes, usedBytes } = this.space;
    this.#reservedBytes = bytes;
    if (sizeBytes - usedBytes >= bytes + spareBytesMin) return;
    const text = `the disk of ${dirname(this.#directory)} has too little free space for ${megabytes(bytes)} more in the pool ${this.name}`;
    throw new SwarmError("ResourceExhausted", text);
  }

  async points(): Promise<readonly Point[]> {
    return parsePoints((await readdir(join(this.#mount, "points")).catch(absent)) ?? []);
  }

  pathOf(point: Point): string {
    return join(this.#mount, "points", pointName(point));
  }

  async hasChanged(pointId?: string): Promise<boolean> {
    const newest = (await this.points()).findLast(({ id }) => id === (pointId ?? id));
    // The command flushes the pool, and ends its output with the last transaction that has changed the subvolume.
    const script = 'for path; do btrfs subvolume find-new "$path" 9000000000000000000; done';
    const said = await shell(this.#mount, script, this.live, ...(newest ? [this.pathOf(newest)] : []));
    const [live, saved] = [...said.matchAll(/marker was (\d+)/g)].map(([, number]) => Number(number));
    return live === undefined || saved === undefined || live > saved;
  }

  /** The snapshot gets its name only after `whileStill` has confirmed that nothing wrote meanwhile. */
  takePoint(cause: PointCause, whileStill: (take: () => Promise<void>) => Promise<void>): Promise<Point> {
    const take = async (): Promise<Point> => {
      const full = this.faults.get("space");
      if (full) throw new SwarmError("ResourceExhausted", full);
      const flushed =
        "[ ! -e points/new ] || btrfs -q subvolume delete points/new; btrfs subvolume list -o live; sync -f live";
      const nested = /path (.*)/.exec(await shell(this.#mount, flushed))?.[1];
      if (nested) {
        const text = `the pool ${this.name} contains the Btrfs subvolume ${nested}, whose files a snapshot would lack`;
        this.faults.set("point", text);
        throw new SwarmError("FailedPrecondition", text);
      }
      this.faults.delete("point");
      let timeMs = 0;
      await whileStill(async () => {
        timeMs = Date.now();
        await shell(this.#mount, "exec btrfs -q subvolume snapshot -r live points/new");
      });
      const points = await this.points();
      const point = { number: (points.at(-1)?.number ?? 0) + 1, timeMs, cause, id: randomBytes(8).toString("hex") };
      await rename(join(this.#mount, "points/new"), this.pathOf(point));
      await flush(join(this.#mount, "points"));
      for (const old of expiredPoints([...points, point])) if (!this.#read.includes(old.id)) await this.#delete(old);
      return point;
    };
    return this.#snapshots.run(0, take, never);
  }

  /** Keeps a point from expiring. It still gives way to the application. */
  hold({ id }: Point): Disposable {
    this.#read.push(id);
    return { [Symbol.dispose]: () => void this.#read.splice(this.#read.indexOf(id), 1) };
  }

  async #create(): Promise<void> {
    if (this.#manifest === undefined) {
      if (existsSync(join(this.#directory, "pool.img")))
        throw new SwarmError(
          "FailedPrecondition",
          `${this.#directory} has a pool without a valid ${manifestName}: move it away`,
        );
      // A user reaches a directory through its symlink, so the way must be open whatever the daemon's umask.
      await mkdir(this.#directory, { recursive: true });
      for (const path of [dirname(this.#directory), this.#directory]) await chmod(path, 0o755);
      await this.#store([]);
      for (const path of [dirname(this.#directory), dirname(dirname(this.#directory))]) await flush(path);
    }
    if (!existsSync(join(this.#directory, "pool.img"))) {
      await createImage(this.#directory, this.#manifest?.uuid ?? "", sizeFor(0));
      this.#log.info("pool created", { pool: this.name });
    }
    await this.#open();
    await shell(
      this.#mount,
      "[ -e live ] || btrfs -q subvolume create live; mkdir -p -m 700 points; chmod 755 . live; sync -f .",
    );
  }

  async #open(): Promise<void> {
    try {
      await mountImage(this.#directory);
    } catch (error) {
      const text = `the pool in ${this.#directory} cannot be mounted: ${messageOf(error)}`;
      this.faults.set("mount", text);
      throw new SwarmError("FailedPrecondition", text);
    }
    this.faults.delete("mount");
    this.#watch ??= this.#watchSpace();
    await addUnit(this.#directory).catch((error: unknown) => {
      // @log After a reboot, the pool is mounted only when the daemon starts.
      this.#log.warn("writing the systemd unit of a pool failed", { pool: this.name, error: messageOf(error) });
    });
  }

  async #store(members: readonly StoredMember[]): Promise<void> {
    const manifest = { uuid: this.#manifest?.uuid ?? randomUUID(), members };
    const path = join(this.#directory, manifestName);
    await writeNote(`${path}.new`, manifest);
    await rename(`${path}.new`, path);
    this.#manifest = manifest;
    await flush(this.#directory);
  }

  #watchSpace(): NodeJS.Timeout {
    let before = Number.POSITIVE_INFINITY;
    let lastAddedBytes = 0;
    let pauseEndMs = 0;
    const look = async (): Promise<void> => {
      const space = this.space;
      const allBytes = Math.max(0, space.usedBytes - before);
      const addedBytes = Math.max(0, allBytes - this.#reservedBytes);
      this.#reservedBytes -= allBytes - addedBytes;
      // The smaller of two samples, so that a single large write does not grow the pool.
      const comingBytes = Math.min(addedBytes, lastAddedBytes) * pollsAhead;
      before = space.usedBytes;
      lastAddedBytes = addedBytes;
      if (hasRoom({ ...space, comingBytes })) return void this.faults.delete("space");
      if (this.#growth.isBusy || performance.now() < pauseEndMs) return;
      const hasGrown = await this.#growth.run(0, () => this.#makeRoom(comingBytes, true), never).catch(messageOf);
      if (hasGrown === true) return;
      pauseEndMs = performance.now() + spaceRetryMs;
      const why = hasGrown || `the disk of ${dirname(this.#directory)} is nearly full`;
      if (!hasRoom({ ...this.space, comingBytes: 0 }))
        this.faults.set("space", `the pool ${this.name} is running out of space, and cannot grow: ${why}`);
    };
    // A pool that a user has unmounted has no space to watch.
    return setInterval(() => void look().catch(() => undefined), spacePollMs).unref();
  }

  /** Returns whether the pool has its room. */
  async #makeRoom(expectedBytes: number, mayDropPoints: boolean): Promise<boolean> {
    for (let comingBytes = expectedBytes; ;) {
      const disk = await statfs(this.#directory);
      const point = mayDropPoints ? cheapestPoint(await this.points(), ({ id }) => this.#read.includes(id)) : undefined;
      const { sizeBytes, usedBytes } = this.space;
      // A crash may have come between the growth of the file and that of its file system.
      const { size: fileBytes } = await stat(join(this.#directory, "pool.img"));
      const diskFreeBytes = disk.bavail * disk.bsize + Math.max(0, fileBytes - sizeBytes);
      const diskBytes = disk.blocks * disk.bsize;
      const step = nextSpaceStep({ sizeBytes, usedBytes, comingBytes, hasPoints: !!point, diskBytes, diskFreeBytes });
      if (step === "fine" || step === "full") return step === "fine";
      if (step !== "dropPoint") {
        await growImage(this.#directory, Math.max(step, fileBytes));
        if (this.space.sizeBytes <= sizeBytes) return false;
        this.#log.info("pool grown", { pool: this.name, bytes: step });
      } else if (point && comingBytes === 0) {
        await this.#delete(point);
        await shell(
          this.#mount,
          "btrfs -q filesystem sync .; btrfs -q subvolume sync -s 1 .; btrfs -q filesystem sync .",
        );
        // @log The disk has too little free space for the pool to grow. Free some, or the other points go too.
        this.#log.warn("a restore point gave way to the application's data", { pool: this.name, point: point.id });
      }
      // A forecast may grow the pool, but only real use costs a restore point.
      if (step === "dropPoint") comingBytes = 0;
    }
  }

  async #delete(point: Point): Promise<void> {
    await shell(this.#mount, 'btrfs -q subvolume delete "$1" || [ ! -e "$1" ]', this.pathOf(point));
  }
}
