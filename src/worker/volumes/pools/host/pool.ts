// One pool on this host: its manifest, its space and its restore points.
//
//     NAME/pool.img, mount.sh    the Btrfs file, and the script that mounts it
//     NAME/pool.json             the manifest, which is readable without the mount
//     NAME/mnt/live/KEY/data     the files of a member
//     NAME/mnt/points/POINT      a read-only snapshot of `live`
//     NAME/standby.json, mnt/standby    the snapshots that it sends to a standby, or receives as one

import { randomBytes, randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { chmod, mkdir, readdir, rename, rm, rmdir, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { type Log, messageOf, SwarmError } from "../../../../base/index.ts";
import { Semaphore } from "../../../tasks/semaphore.ts";
import { HostSnapshots } from "../../standby/host/snapshots.ts";
import { absent, flush, writeNote } from "../../transfer/host/notes.ts";
import {
  cheapestPoint,
  expiredPoints,
  type Point,
  type PointCause,
  parsePoints,
  pointName,
  sparePoints,
} from "../points.ts";
import { keyOf, type PauseWriters, type PoolMember } from "../pools.ts";
import type { Phase } from "../repairs.ts";
import { type Space, sizeFor, spareBytesOf } from "../space.ts";
import { currentSnapshots } from "./generations.ts";
import { addUnit, createImage, mountImage, removeImage, removeUnit, shell } from "./image.ts";
import { SpaceWatch } from "./space-watch.ts";

export const manifestName = "pool.json";
const never = new AbortController().signal;

export interface Manifest {
  readonly uuid: string;
  readonly members: readonly StoredMember[];
  readonly former?: readonly FormerMember[];
}

/** Data that has moved out. The pool stays for its restore points. */
export interface FormerMember {
  readonly id: string;
  readonly keptUntilMs: number;
}

/** A *member* is a volume or a bind-mounted directory whose files are in the pool. */
export interface StoredMember extends Omit<PoolMember, "pool"> {
  readonly phase: Phase;
  /** When the last pass into the pool began. A later change of the original directory is not in the pool. */
  readonly copiedAtMs?: number;
  /** Present: it becomes a former member when it has left. */
  readonly keptUntilMs?: number | undefined;
  /** Its directory below the mount, if a promotion has left it outside `live`. */
  readonly home?: string;
  /** The last restore. It has happened if `data` has this inode. */
  readonly restore?: { readonly moveId: string; readonly aside: string; readonly inode: number };
}

export class Pool {
  readonly name: string;
  readonly mountPath: string;
  readonly live: string;
  readonly snapshots: HostSnapshots;
  /** What keeps the pool from its work, by topic. */
  readonly faults = new Map<"mount" | "space" | "point", string>();
  readonly #directory: string;
  readonly #log: Log;
  /** For the manifest, and for making, mounting and deleting the file. */
  readonly #changes = new Semaphore(() => 1);
  readonly #taking = new Semaphore(() => 1);
  /** The ids of the points that are being read, once for each reader. */
  readonly #read: string[] = [];
  readonly #watch: SpaceWatch;
  #manifest: Manifest | undefined;

  constructor(directory: string, manifest: Manifest | undefined, log: Log, pauseWriters?: PauseWriters) {
    this.name = basename(directory);
    this.#directory = directory;
    this.mountPath = join(directory, "mnt");
    this.live = join(this.mountPath, "live");
    this.#manifest = manifest;
    this.#log = log;
    const watched = {
      uuid: () => this.#manifest?.uuid ?? "",
      hasPoints: async () => this.snapshots.canGiveWay || (await this.points()).length > 0,
      hasSparePoints: async () => (await this.#sparePoints()).length > 0,
      dropCheapest: (onlySpare: boolean) => this.#dropCheapest(onlySpare),
      pauseUntil: async (end: Promise<void>) => pauseWriters?.(this.name, end),
    };
    this.#watch = new SpaceWatch({ name: this.name, directory, live: this.live, faults: this.faults, ...watched }, log);
    this.snapshots = new HostSnapshots(this);
  }

  get members(): readonly StoredMember[] {
    return this.#manifest?.members ?? [];
  }

  get former(): readonly FormerMember[] {
    return this.#manifest?.former ?? [];
  }

  /** Mounts the pool unless it is mounted. */
  async mount(): Promise<void> {
    if (!this.#watch.isRunning || !existsSync(this.live)) await this.#changes.run(0, () => this.#open(), never);
  }

  /** Makes a pool without members. `keep` runs before anything can remove it as unused. */
  create(keep: () => Promise<void>): Promise<void> {
    return this.#changes.run(0, () => this.#create().then(keep), never);
  }

  /** Adds or changes a member. The first one creates the pool. */
  put(member: StoredMember): Promise<void> {
    const write = async (): Promise<void> => {
      if (this.members.length === 0) await this.#create();
      await this.#store([...this.members.filter(({ id }) => id !== member.id), member]);
    };
    return this.#changes.run(0, write, never);
  }

  /** Changes all members in one write. */
  replace(members: readonly StoredMember[]): Promise<void> {
    const former = () => this.former.filter(({ id }) => !members.some((member) => member.id === id));
    return this.#changes.run(0, () => this.#store(members, former()), never);
  }

  /** The pool goes with its last member, unless it has former ones. */
  async drop(id: string): Promise<void> {
    const write = (): Promise<void> => {
      const { phase, keptUntilMs } = this.members.find((each) => each.id === id) ?? {};
      const others = this.former.filter((each) => each.id !== id);
      // A removed member gives up its restore points. One that has moved out keeps them until `keptUntilMs`.
      const former = phase === "removing" ? others : keptUntilMs ? [...others, { id, keptUntilMs }] : this.former;
      return this.#store(
        this.members.filter((each) => each.id !== id),
        former,
      );
    };
    await this.#changes.run(0, write, never);
    await this.removeIfUnused();
  }

  /** Forgets the former members that `isOver` selects. A pool without members also gives way on a nearly full disk. */
  async forgetFormer(isOver: (former: FormerMember) => boolean): Promise<void> {
    if (this.former.length === 0) return;
    const givesWay = this.members.length === 0 && spareBytesOf(this.#watch.disk) < 0;
    const kept = () => this.former.filter((each) => !givesWay && !isOver(each));
    if (kept().length === this.former.length) return;
    // @log The data had left the pool, which was kept only for its restore points.
    if (givesWay) this.#log.warn("a former pool gave way, because its disk is nearly full", { pool: this.name });
    await this.#changes.run(0, () => this.#store(this.members, kept()), never);
    await this.removeIfUnused();
  }

  /** Never rejects. Resolves with the reason of a failure. */
  removeIfUnused(): Promise<string | void> {
    const remove = async (): Promise<void> => {
      if (this.#manifest === undefined || this.members.length + this.former.length > 0) return;
      // The pool still has snapshots that it sent to a standby, or received as one.
      if (this.snapshots.hasIndex) return;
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
    return this.#changes.run(0, remove, never).catch((error: unknown) => {
      // @log The pool has no members, but still takes disk space. Skep tries again when the daemon restarts.
      this.#log.warn("removing a pool failed", { pool: this.name, error: messageOf(error) });
      return messageOf(error);
    });
  }

  close(): void {
    this.#watch.stop();
  }

  get space(): Space {
    return this.#watch.space;
  }

  /** Stays the same while nothing writes to the pool. Undefined: writes are in memory, or the kernel does not tell. */
  get idleStamp(): string | undefined {
    return this.#watch.idleStamp;
  }

  get contentBytes(): number {
    return this.#watch.contentBytes;
  }

  reserve(bytes: number): Promise<void> {
    return this.#watch.reserve(bytes);
  }

  async points(): Promise<readonly Point[]> {
    return parsePoints((await readdir(join(this.mountPath, "points")).catch(absent)) ?? []);
  }

  /** The restore points that have the files of a member, or of a former one. */
  async pointsOf(id: string): Promise<readonly Point[]> {
    const points = await this.points();
    const found = await Promise.all(
      points.map((point) => stat(join(this.pathOf(point), keyOf(id), "data")).catch(absent)),
    );
    return points.filter((_, at) => found[at]);
  }

  pathOf(point: Point): string {
    return join(this.mountPath, "points", pointName(point));
  }

  /** Without `pointId`, the newest point is compared. */
  async hasChanged(pointId?: string): Promise<boolean> {
    const point = (await this.points()).findLast(({ id }) => id === (pointId ?? id));
    return !point || !(await currentSnapshots(this.mountPath)).has(this.pathOf(point));
  }

  /** Flushes the pool, so that a snapshot is quick. Throws if there is no space for one, or it would be incomplete. */
  async prepareSnapshot(): Promise<void> {
    const full = this.faults.get("space");
    if (full) throw new SwarmError("ResourceExhausted", full);
    const flushed = "btrfs subvolume list -o live; sync -f live";
    const nested = /path (.*)/.exec(await shell(this.mountPath, flushed))?.[1];
    if (nested) {
      const text = `the pool ${this.name} contains the Btrfs subvolume ${nested}, whose files a snapshot would lack`;
      this.faults.set("point", text);
      throw new SwarmError("FailedPrecondition", text);
    }
    this.faults.delete("point");
  }

  /**
   * Takes a restore point. The snapshot gets its name only after `whileStill` has confirmed that nothing wrote
   * meanwhile.
   */
  takePoint(cause: PointCause, whileStill: (take: () => Promise<void>) => Promise<void>): Promise<Point> {
    const take = async (): Promise<Point> => {
      await this.prepareSnapshot();
      await shell(this.mountPath, "[ ! -e points/new ] || btrfs -q subvolume delete points/new");
      let timeMs = 0;
      await whileStill(async () => {
        timeMs = Date.now();
        await shell(this.mountPath, "exec btrfs -q subvolume snapshot -r live points/new").catch((error: unknown) => {
          this.faults.set("point", `the pool ${this.name} gets no restore points: ${messageOf(error)}`);
          throw error;
        });
      });
      const points = await this.points();
      const point = { number: (points.at(-1)?.number ?? 0) + 1, timeMs, cause, id: randomBytes(8).toString("hex") };
      await rename(join(this.mountPath, "points/new"), this.pathOf(point));
      await flush(join(this.mountPath, "points"));
      for (const old of expiredPoints([...points, point])) if (!this.#read.includes(old.id)) await this.#delete(old);
      return point;
    };
    return this.#taking.run(0, take, never);
  }

  /**
   * Deletes all restore points of a pool that lives on only as a standby, without members. No restore can name them.
   */
  async dropUnreachablePoints(): Promise<void> {
    if (this.members.length + this.former.length > 0) return;
    for (const point of await this.points()) await this.#delete(point);
  }

  /** Keeps a point from expiring. It is still deleted if the application's data needs the space. */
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
      this.mountPath,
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
    this.#watch.start();
    await addUnit(this.#directory).catch((error: unknown) => {
      // @log After a reboot, the pool is mounted only when the daemon starts.
      this.#log.warn("writing the systemd unit of a pool failed", { pool: this.name, error: messageOf(error) });
    });
  }

  async #store(members: readonly StoredMember[], former = this.former): Promise<void> {
    const manifest = { uuid: this.#manifest?.uuid ?? randomUUID(), members, former };
    const path = join(this.#directory, manifestName);
    await writeNote(`${path}.new`, manifest);
    await rename(`${path}.new`, path);
    this.#manifest = manifest;
    await flush(this.#directory);
  }

  async #sparePoints(): Promise<readonly Point[]> {
    return sparePoints(await this.points(), ({ id }) => this.#read.includes(id));
  }

  /**
   * Frees space by deleting one restore point, or else the snapshots for a standby. False: nothing could be deleted.
   */
  async #dropCheapest(onlySpare: boolean): Promise<boolean> {
    const candidates = await (onlySpare ? this.#sparePoints() : this.points());
    const point = cheapestPoint(candidates, ({ id }) => this.#read.includes(id));
    if (point === undefined) {
      if (onlySpare || !this.snapshots.canGiveWay) return false;
      await this.snapshots.giveWay();
      // @log The disk has too little free space for the pool to grow. The standby then needs a full copy.
      this.#log.warn("the snapshots for a standby gave way to the application's data", { pool: this.name });
      return true;
    }
    await this.#delete(point);
    // @log The disk has too little free space for the pool to grow. Free some, or the other points go too.
    this.#log.warn("a restore point gave way to the application's data", { pool: this.name, point: point.id });
    return true;
  }

  async #delete(point: Point): Promise<void> {
    await shell(this.mountPath, 'btrfs -q subvolume delete "$1" || [ ! -e "$1" ]', this.pathOf(point));
  }
}
