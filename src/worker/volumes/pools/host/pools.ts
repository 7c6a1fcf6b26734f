// The pools of this host, in a directory beside the daemon's own, which an uninstall leaves alone.
//
// Each method changes a member under that member's lock, in the order that repairs.ts describes, and leaves the last
// steps to those rules. So the code that recovers from a crash also runs in every move.

import { randomUUID } from "node:crypto";
import { existsSync, renameSync, symlinkSync, unlinkSync } from "node:fs";
import { mkdir, readdir, readFile, realpath, rm, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { type Log, messageOf, SwarmError } from "../../../../base/index.ts";
import type { EngineVolume } from "../../../../engine/index.ts";
import type { PoolPoint, PoolStatus } from "../../../../gen/skep/v1/copies.ts";
import { Quiesce, TransferOrder, type TreeSize } from "../../../../gen/skep/v1/transfer.ts";
import {
  dataName,
  formerPointsKeptMs,
  hasSpareRoom,
  isBindDirectory,
  isPoolName,
  isUserHome,
  isWithin,
  megabytes,
  pathsOverlap,
} from "../../../../model/index.ts";
import { Semaphore } from "../../../tasks/semaphore.ts";
import { mountsBelow } from "../../file-systems.ts";
import { promoteInPool } from "../../promotion/host/live.ts";
import { hostStandbys } from "../../standby/host/pools.ts";
import { nameForMembers, type StandbyPools } from "../../standby/snapshots.ts";
import type { Step, StepResult, VolumeFiles } from "../../transfer/files.ts";
import { inside } from "../../transfer/host/jail.ts";
import { measure } from "../../transfer/host/listing.ts";
import { absent, flush, readNote } from "../../transfer/host/notes.ts";
import { run } from "../../transfer/host/programs.ts";
import { freeBytesAt } from "../../transfer/host/room.ts";
import { preserveFlags } from "../../transfer/host/rsync.ts";
import type { Point } from "../points.ts";
import { keyOf, type PauseWriters, type PoolMember, type PoolMove, type PoolPromotion, type Pools } from "../pools.ts";
import { sendEntry } from "./entries.ts";
import { createImage, mountImage, removeImage } from "./image.ts";
import { makeHome, move, pathsOf, settle } from "./member.ts";
import { type Manifest, manifestName, Pool, type StoredMember } from "./pool.ts";

/** The smallest file that mkfs.btrfs takes, with some margin. */
const trialBytes = 128 * 1024 * 1024;
/** The metadata of a file, for an estimate of the space that a copy takes. */
const entryBytes = 1_024;
const never = new AbortController().signal;

/** A move or a restore that has a copy. It ends with the daemon. */
interface Transfer {
  readonly moveId: string;
  /** The pass that the copy of a move has. */
  base?: string;
  staged?: TreeSize;
  /** Ends the pass that is under way, and waits for its programs. */
  stop?(): Promise<unknown>;
}

export class HostPools implements Pools {
  readonly sendEntry = sendEntry;
  readonly standbys: StandbyPools;
  /** The end of the repairs that `open` has begun. */
  ready: Promise<unknown> = Promise.resolve();
  pauseWriters: PauseWriters | undefined;
  readonly #root: string;
  readonly #files: Pick<VolumeFiles, "check" | "snapshot" | "discard">;
  readonly #log: Log;
  readonly #pools = new Map<string, Pool>();
  readonly #locks = new Map<string, Semaphore>();
  readonly #transfers = new Map<string, Transfer>();
  #trial: Promise<string> | undefined;

  private constructor(root: string, files: Pick<VolumeFiles, "check" | "snapshot" | "discard">, log: Log) {
    this.#root = root;
    this.#files = files;
    this.#log = log;
    this.standbys = hostStandbys(root, this.#pools, (name) => this.#poolNamed(name));
  }

  /** Reads the manifests. The mounts and repairs follow in the background. */
  static async open(
    root: string,
    files: Pick<VolumeFiles, "check" | "snapshot" | "discard">,
    log: Log,
  ): Promise<HostPools> {
    const pools = new HostPools(root, files, log);
    for (const name of await readdir(root).catch(() => [])) {
      const manifest = await readNote<Manifest>(join(root, name, manifestName)).catch(() => undefined);
      if (!manifest?.members) continue;
      const pool = pools.#newPool(name, manifest);
      pools.#pools.set(name, pool);
      const repairs = pool.members.map(({ id }) => pools.repair(id));
      pools.ready = Promise.allSettled([pools.ready, pool.removeIfUnused(), ...repairs]);
    }
    return pools;
  }

  close(): void {
    for (const pool of this.#pools.values()) pool.close();
  }

  get members(): readonly PoolMember[] {
    return [...this.#pools.values()].flatMap(({ name, members }) =>
      members.flatMap((member) => (member.phase === "copying" ? [] : { ...member, pool: name })),
    );
  }

  get former(): readonly string[] {
    return [...this.#pools.values()].flatMap(({ former }) => former.map(({ id }) => id));
  }

  contentOf(name: string): { readonly live: string; readonly bytes: number } | undefined {
    const pool = this.#pools.get(name);
    return pool && existsSync(pool.live) ? { live: pool.live, bytes: pool.contentBytes } : undefined;
  }

  async expireFormer(nowMs: number): Promise<void> {
    for (const pool of this.#pools.values()) await pool.forgetFormer(({ keptUntilMs }) => keptUntilMs <= nowMs);
  }

  /** Only a real mount shows that the kernel has Btrfs and loop devices. A success lasts until the daemon ends. */
  obstacle(): Promise<string> {
    const directory = join(this.#root, ".trial");
    const attempt = async (): Promise<string> => {
      await this.#files.check(undefined);
      if ([...this.#pools.values()].some(({ live }) => existsSync(live))) return "";
      await mkdir(directory, { recursive: true });
      try {
        await removeImage(directory);
        await createImage(directory, randomUUID(), trialBytes);
        await mountImage(directory);
      } finally {
        await removeImage(directory);
        await rm(directory, { recursive: true });
      }
      return "";
    };
    this.#trial ??= attempt().catch((error: unknown) => {
      this.#trial = undefined;
      return messageOf(error);
    });
    return this.#trial;
  }

  async obstacleOf(directory: string): Promise<string> {
    const path = await realpath(directory).catch(() => undefined);
    if (path === undefined || this.members.some(({ id }) => id === directory)) return "";
    const root = await realpath(this.#root).catch(() => this.#root);
    if (pathsOverlap(path, root) || this.members.some((member) => isWithin(member.path, path)))
      return "it overlaps a pool, or another directory in a pool";
    if (isUserHome(path)) return "it is a user's home";
    const checkout = [".git", "compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"];
    const marker = checkout.find((name) => existsSync(join(path, name)));
    if (marker) return `it contains ${marker}, and the root of a project must not become a symlink`;
    const mounts = mountsBelow(await readFile("/proc/self/mountinfo", "utf8"), "/");
    const mount = mounts.find(({ point }) => isWithin(point, path));
    return mount ? `${mount.point} is a mount point` : "";
  }

  async repair(id: string): Promise<void> {
    if (this.#find(id)) await this.#locked(id, () => this.#settle(id));
  }

  async status(id: string, listsPoints: boolean): Promise<PoolStatus | undefined> {
    const fault = await this.repair(id).then(() => "", messageOf);
    // `keptUntilMs` is set if the data has left the pool, and only its restore points remain there.
    const { pool, keptUntilMs } = this.#keeperOf(id) ?? {};
    if (!pool) return undefined;
    if (keptUntilMs) await pool.mount().catch(() => undefined);
    const points = await this.#pointsOf(pool, id);
    return {
      name: pool.name,
      ...(existsSync(pool.live) ? pool.space : { sizeBytes: 0, usedBytes: 0 }),
      fault: fault || ([...pool.faults.values()][0] ?? ""),
      points: points.filter((_, at) => listsPoints || at === 0 || at === points.length - 1),
      pointCount: points.length,
      keptUntilMs,
    };
  }

  async copy({ pool: name, moveId, ...member }: PoolMove, signal: AbortSignal, bytesMax = Number.POSITIVE_INFINITY) {
    const { id, path } = member;
    if (name !== "" && !isPoolName(name))
      throw new SwarmError("InvalidArgument", `${JSON.stringify(name)} is not a valid name of a pool`);
    const size = await measure({ volume: path, signal, isLive: true });
    const bytes = size.bytes + size.files * entryBytes;
    // With `bytesMax`, the data is small and unused, so `switch` copies it all, and no pass is made here.
    const isAtOnce = Number.isFinite(bytesMax);
    if (bytes > bytesMax || (isAtOnce && this.#transfers.has(id))) return false;
    const transfer = await this.#begin(id, moveId);
    // A pool's name moves the data into that pool, and an empty name moves it out of its pool.
    if (name !== "") {
      const obstacle = isBindDirectory(id) ? await this.obstacleOf(id) : "";
      if (obstacle || this.#find(id))
        throw new SwarmError("FailedPrecondition", obstacle || `${dataName(id)} is in a pool`);
      const pool = this.#poolNamed(nameForMembers(this.standbys, name));
      const { home, side, incoming } = pathsOf(pool, member);
      if (pool.members.length > 0) await pool.mount();
      const foreign = [home, side].find((each) => existsSync(each));
      if (foreign)
        throw new SwarmError("FailedPrecondition", `${foreign} has files that Skep does not know: move it away`);
      await pool.put({ ...member, phase: "copying" }).finally(() => pool.removeIfUnused());
      await pool.reserve(bytes);
      await makeHome(home, path);
      await mkdir(incoming);
    } else {
      const { side, outgoing } = pathsOf(this.#require(id).pool, member);
      if (!hasSpareRoom(size, await freeBytesAt(dirname(path))))
        throw new SwarmError(
          "ResourceExhausted",
          `the disk of ${dirname(path)} has too little free space for ${megabytes(bytes)}`,
        );
      await mkdir(side, { recursive: true, mode: 0o700 });
      await mkdir(outgoing);
    }
    // The second pass brings what the tasks wrote during the first, which shortens their stop.
    for (let count = isAtOnce ? 0 : 2; count > 0; count--) await this.#pass(id, transfer, Quiesce.NONE, signal);
    transfer.base ??= "";
    return true;
  }

  /**
   * Ends a move into or out of a pool while the tasks are stopped: a last pass, then the path becomes a link or a
   * directory.
   */
  switch(id: string, requireIdle: () => Promise<void>, signal: AbortSignal, keepsPoints = false): Promise<void> {
    return this.#locked(id, async () => {
      const transfer = this.#transfers.get(id);
      if (transfer?.base === undefined)
        throw new SwarmError("Unavailable", `its daemon has restarted since it copied ${dataName(id)}`);
      const { pool, member } = this.#require(id);
      const { side, data, incoming, former, outgoing } = pathsOf(pool, member);
      await this.#settle(id);
      await requireIdle();
      const copiedAtMs = Date.now();
      const { incomplete } = await this.#pass(id, transfer, Quiesce.STOP, signal);
      if (incomplete) throw new SwarmError("Aborted", incomplete);
      const isEntering = member.phase === "copying";
      const hasPoints = !isEntering && keepsPoints && (await this.#pointsOf(pool, id)).length > 0;
      const keptUntilMs = hasPoints ? copiedAtMs + formerPointsKeptMs : undefined;
      if (isEntering) await move(incoming, data);
      if (isEntering) await mkdir(side, { recursive: true, mode: 0o700 });
      await requireIdle();
      signal.throwIfAborted();
      this.#transfers.delete(id);
      try {
        await pool.put({ ...member, phase: isEntering ? "entering" : "leaving", copiedAtMs, keptUntilMs });
        this.#log.debug("pool step", { pool: pool.name, id, step: "switch" });
        // The path is missing for as short a time as possible.
        if (isEntering) {
          renameSync(member.path, former);
          symlinkSync(data, member.path);
        } else {
          unlinkSync(member.path);
          renameSync(outgoing, member.path);
        }
        for (const directory of [side, dirname(member.path)]) await flush(directory);
        // Record that the pool's copy is obsolete, which is what `copying` means without a transfer. Otherwise an empty
        // directory would pass for one that has replaced the link.
        if (!isEntering) await pool.put({ ...member, phase: "copying", keptUntilMs });
      } finally {
        await this.#files.discard({ volume: id, moveId: transfer.moveId }, undefined, never);
      }
      this.#log.info(isEntering ? "data moved into a pool" : "data moved out of a pool", { name: id, pool: pool.name });
    });
  }

  /** For a restore: copies `source` into the pool, beside the member's files. `install` then swaps the two. */
  async stage(id: string, source: string, moveId: string, signal: AbortSignal): Promise<void> {
    const transfer = await this.#begin(id, moveId);
    const { pool, member } = this.#require(id);
    const { next } = pathsOf(pool, member);
    const size = await measure({ volume: source, signal, isLive: false });
    // A copy from a restore point of the same pool shares its blocks.
    await pool.reserve((isWithin(source, dirname(pool.live)) ? 0 : size.bytes) + size.files * entryBytes);
    await mkdir(next);
    await this.copyTree(source, next, signal);
    await run(["sync", "--file-system", next], { signal });
    transfer.staged = { bytes: size.bytes, files: size.files };
  }

  stagedSize(id: string, moveId: string): TreeSize | undefined {
    const transfer = this.#transfers.get(id);
    return transfer?.moveId === moveId ? transfer.staged : undefined;
  }

  install(id: string, moveId: string, aside: Pick<PoolMember, "id" | "path"> | undefined): Promise<void> {
    const swap = async (): Promise<void> => {
      await this.#settle(id);
      if (!this.stagedSize(id, moveId))
        throw new SwarmError("Aborted", `the restored copy of ${dataName(id)} was removed: try again`);
      const { pool, member } = this.#require(id);
      const { data, next } = pathsOf(pool, member);
      await pool.put({ ...member, restore: { moveId, aside: aside?.id ?? "", inode: (await stat(next)).ino } });
      if (aside) {
        await pool.put({ ...aside, phase: "inside", isAside: true });
        await makeHome(pathsOf(pool, aside).home, aside.path);
      }
      this.#log.debug("pool step", { pool: pool.name, id, step: "install" });
      // Without `aside`, this fails unless `data` is empty.
      if (aside) renameSync(data, pathsOf(pool, aside).data);
      renameSync(next, data);
      this.#transfers.delete(id);
      await run(["sync", "--file-system", data], { signal: never });
      if (aside) await this.#settle(aside.id);
    };
    return this.#locked(id, () => (aside ? this.#locked(aside.id, swap) : swap()));
  }

  async promote(promotion: PoolPromotion): Promise<void> {
    const pool = this.#pools.get(promotion.pool);
    if (pool === undefined) throw new SwarmError("NotFound", `it has no pool ${promotion.pool}`);
    const all = [...pool.members, ...promotion.members, ...promotion.members.flatMap(({ aside }) => aside ?? [])];
    const ids = [...new Set(all.map(({ id }) => id))].sort();
    const work = async (): Promise<void> => {
      for (const id of ids) this.#transfers.delete(id);
      for (const id of ids) await this.#settle(id);
      await promoteInPool(pool, promotion, this.#log);
      for (const id of ids) await this.#settle(id);
    };
    // Takes the locks of all members, in sorted order, and then runs `work`.
    await ids.reduceRight((inner, id) => () => this.#locked(id, inner), work)();
  }

  /**
   * The ID of the set-aside copy that this restore has left, or "" for none. Undefined: the restore is not installed.
   */
  async installed(id: string, moveId: string): Promise<string | undefined> {
    await this.repair(id);
    const { pool, member } = this.#require(id);
    const { ino } = await stat(pathsOf(pool, member).data);
    return member.restore?.moveId === moveId && member.restore.inode === ino ? member.restore.aside : undefined;
  }

  async discard(id: string, moveId: string): Promise<void> {
    if (this.#transfers.get(id)?.moveId === moveId) {
      this.#transfers.delete(id);
      await this.#files.discard({ volume: id, moveId }, undefined, never);
    }
    await this.repair(id);
  }

  async discardAllBut(isKept: (moveId: string) => boolean): Promise<void> {
    // A set-aside copy leaves its pool without a leader's orders.
    for (const [id, { moveId }] of this.#transfers)
      if (!isKept(moveId) && !this.#find(id)?.member.isAside) await this.discard(id, moveId);
  }

  async whileRemovable<T>(id: string, remove: () => Promise<T>): Promise<T> {
    const result = await (this.#find(id) ? this.#whileUnlinked(id, remove) : remove());
    for (const pool of this.#pools.values()) await pool.forgetFormer((each) => each.id === id).catch(() => undefined);
    return result;
  }

  #whileUnlinked<T>(id: string, remove: () => Promise<T>): Promise<T> {
    return this.#locked(id, async () => {
      await this.#endTransfer(id);
      // The user may be removing a volume whose pool is broken, or whose path has other files.
      const isSettled = await this.#settle(id).then(
        () => true,
        () => false,
      );
      const { pool, member } = this.#find(id) ?? {};
      if (!pool || !member) return remove();
      await pool.put({ ...member, phase: "removing" });
      try {
        if (isSettled) await rm(member.path, { force: true });
        return await remove();
      } finally {
        await this.#settle(id).catch(() => undefined);
      }
    });
  }

  async erase(id: string): Promise<void> {
    await this.#locked(id, async () => {
      await this.#endTransfer(id);
      await this.#settle(id);
      const { pool, member } = this.#find(id) ?? {};
      if (!pool || !member) return;
      await rm(member.path, { force: true });
      // In this phase, and without a transfer, the repair deletes the pool's copy and forgets the member.
      await pool.put({ ...member, phase: "copying" });
      await this.#settle(id);
    });
    for (const pool of this.#pools.values()) {
      if (pool.former.some((each) => each.id === id)) await pool.forgetFormer((each) => each.id === id);
      const error = await pool.removeIfUnused();
      if (error) throw new SwarmError("FailedPrecondition", `the pool ${pool.name} was not removed: ${error}`);
    }
  }

  async hasChanged(name: string, pointId?: string): Promise<boolean> {
    return (await this.#mounted(name)).hasChanged(pointId);
  }

  async takePoint(name: string, ...rest: Parameters<Pool["takePoint"]>): Promise<PoolPoint> {
    return (await this.#mounted(name)).takePoint(...rest);
  }

  async withPoint<T>(id: string, pointId: string, work: (path: string) => Promise<T>): Promise<T> {
    const { pool } = this.#keeperOf(id) ?? this.#require(id);
    await pool.mount();
    const point = (await this.#pointsOf(pool, id)).find((each) => each.id === pointId);
    if (point === undefined)
      throw new SwarmError("NotFound", `${dataName(id)} no longer has the restore point ${pointId}`);
    using _held = pool.hold(point);
    const path = join(pool.pathOf(point), keyOf(id), "data");
    const [outcome] = await Promise.allSettled([work(path)]);
    // A program that reads a deleted snapshot may find it empty, and report no error.
    if (!existsSync(path))
      throw new SwarmError("Aborted", `the restore point ${pointId} was deleted to free space in its pool`);
    if (outcome.status === "rejected") throw outcome.reason;
    return outcome.value;
  }

  /** rsync corrects the ACLs that cp lets a copy inherit. */
  async copyTree(
    volume: string,
    copy: string,
    signal: AbortSignal,
    only: Uint8Array = new Uint8Array(),
  ): Promise<void> {
    if (!existsSync(copy)) await mkdir(copy);
    const options = { directories: { volume, copy }, signal };
    const sources = only.length > 0 ? ["--parents", `./${Buffer.from(only).toString()}`] : ["."];
    await run(["cp", "--archive", "--reflink=auto", ...sources, inside.copy], options);
    await run(["rsync", ...preserveFlags, "--recursive", "--existing", "--append", "./", `${inside.copy}/`], options);
  }

  /** Ends the member's earlier transfer, whose leader is gone, and deletes its copy. */
  #begin(id: string, moveId: string): Promise<Transfer> {
    return this.#locked(id, async () => {
      await this.#endTransfer(id);
      await this.#settle(id);
      const transfer = { moveId };
      this.#transfers.set(id, transfer);
      return transfer;
    });
  }

  /** A copy that still fills its directory could not be deleted. */
  async #endTransfer(id: string): Promise<void> {
    await this.#transfers.get(id)?.stop?.();
    this.#transfers.delete(id);
  }

  /** One pass of a move, as a backup makes it into its staging copy. The last one compares both trees. */
  async #pass(id: string, transfer: Transfer, quiesce: Quiesce, signal: AbortSignal): Promise<StepResult> {
    const { pool, member } = this.#require(id);
    const { home, side } = pathsOf(pool, member);
    const at = (mountpoint: string): EngineVolume => ({
      name: id,
      driver: "local",
      options: {},
      labels: {},
      mountpoint,
      createdAt: "",
      containers: [],
    });
    const pass = randomUUID().replaceAll("-", "");
    const order = TransferOrder.fromPartial({
      volume: id,
      moveId: transfer.moveId,
      pass,
      base: transfer.base ?? "",
      quiesce,
    });
    const staging = at(join(member.phase === "copying" ? home : side, "_data"));
    const stopped = new AbortController();
    const own = AbortSignal.any([signal, stopped.signal]);
    const step: Step = { order, signal: own, pipe: (bytes) => bytes };
    const passing = this.#files.snapshot(at(member.path), staging, step, (work) => work(own));
    transfer.stop = () => {
      stopped.abort(new SwarmError("Aborted", `another operation needs ${dataName(id)}`));
      return Promise.allSettled([passing]);
    };
    const result = await passing;
    transfer.base = pass;
    return result;
  }

  async #pointsOf(pool: Pool, id: string): Promise<readonly Point[]> {
    const points = await pool.points();
    const found = await Promise.all(
      points.map((point) => stat(join(pool.pathOf(point), keyOf(id), "data")).catch(absent)),
    );
    return points.filter((_, at) => found[at]);
  }

  async #settle(id: string): Promise<void> {
    const pool = this.#find(id)?.pool;
    if (pool) await settle(pool, id, this.#transfers.has(id), this.#log);
  }

  async #locked<T>(id: string, work: () => Promise<T>): Promise<T> {
    const lock = this.#locks.getOrInsertComputed(id, () => new Semaphore(() => 1));
    try {
      return await lock.run(0, work, never);
    } finally {
      if (!lock.isBusy && !lock.hasQueue) this.#locks.delete(id);
    }
  }

  async #mounted(name: string): Promise<Pool> {
    const pool = this.#pools.get(name);
    if (!pool?.members.length) throw new SwarmError("NotFound", `it has no pool ${name}`);
    await pool.mount();
    return pool;
  }

  #poolNamed(name: string): Pool {
    return this.#pools.getOrInsertComputed(name, () => this.#newPool(name, undefined));
  }

  #newPool(name: string, manifest: Manifest | undefined): Pool {
    return new Pool(join(this.#root, name), manifest, this.#log, async (...call) => this.pauseWriters?.(...call));
  }

  /** The pool that has the restore points of a member, or of a former one. */
  #keeperOf(id: string): { readonly pool: Pool; readonly keptUntilMs?: number } | undefined {
    const found = this.#find(id);
    if (found && found.member.phase !== "copying") return { pool: found.pool };
    for (const pool of this.#pools.values())
      for (const former of pool.former) if (former.id === id) return { pool, keptUntilMs: former.keptUntilMs };
    return undefined;
  }

  #find(id: string): { readonly pool: Pool; readonly member: StoredMember } | undefined {
    for (const pool of this.#pools.values())
      for (const member of pool.members) if (member.id === id) return { pool, member };
    return undefined;
  }

  #require(id: string): { readonly pool: Pool; readonly member: StoredMember } {
    const found = this.#find(id);
    if (found === undefined) throw new SwarmError("FailedPrecondition", `${dataName(id)} is not in a pool`);
    return found;
  }
}
