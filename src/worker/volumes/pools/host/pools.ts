// The pools of this host, in a directory beside the daemon's own, which an uninstall leaves alone.
//
// Each method changes a member under that member's lock, in the order that repairs.ts describes, and leaves the last
// steps to those rules. So the code that recovers from a crash also runs in every move.

import { existsSync, renameSync } from "node:fs";
import { mkdir, readdir, rm, stat } from "node:fs/promises";
import { join, relative } from "node:path";
import { type Log, messageOf, SwarmError } from "../../../../base/index.ts";
import type { PoolPoint, PoolStatus } from "../../../../gen/skep/v1/copies.ts";
import type { TreeSize } from "../../../../gen/skep/v1/transfer.ts";
import { dataName, isWithin } from "../../../../model/index.ts";
import { promoteInPool } from "../../promotion/host/live.ts";
import { hostStandbys } from "../../standby/host/pools.ts";
import type { StandbyPools } from "../../standby/snapshots.ts";
import type { VolumeFiles } from "../../transfer/files.ts";
import { inside } from "../../transfer/host/jail.ts";
import { measure } from "../../transfer/host/listing.ts";
import { cp } from "../../transfer/host/local-copy.ts";
import { readNote } from "../../transfer/host/notes.ts";
import { run } from "../../transfer/host/programs.ts";
import { preserveFlags } from "../../transfer/host/rsync.ts";
import { keyOf, type PauseWriters, type PoolMember, type PoolPromotion, type Pools } from "../pools.ts";
import { entryBytes } from "../space.ts";
import { sendEntry } from "./entries.ts";
import { makeHome, pathsOf } from "./member.ts";
import { Moves } from "./moves.ts";
import { obstacleOf, tryPool } from "./obstacles.ts";
import { type Manifest, manifestName, type Pool } from "./pool.ts";
import { Registry } from "./registry.ts";

const never = new AbortController().signal;

export class HostPools implements Pools {
  readonly sendEntry = sendEntry;
  readonly standbys: StandbyPools;
  /** The end of the repairs that `open` has begun. */
  ready: Promise<unknown> = Promise.resolve();
  pauseWriters: PauseWriters | undefined;
  readonly #files: Pick<VolumeFiles, "check" | "snapshot" | "discard">;
  readonly #log: Log;
  readonly #registry: Registry;
  readonly #moves: Moves;
  #trial: Promise<string> | undefined;

  private constructor(root: string, files: Pick<VolumeFiles, "check" | "snapshot" | "discard">, log: Log) {
    this.#registry = new Registry(root, log, async (...call) => this.pauseWriters?.(...call));
    this.#files = files;
    this.#log = log;
    this.standbys = hostStandbys(root, this.#registry.pools, (name) => this.#registry.poolNamed(name));
    this.#moves = new Moves(this.#registry, this.standbys, files, log);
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
      const pool = pools.#registry.poolNamed(name, manifest);
      const repairs = pool.members.map(({ id }) => pools.repair(id));
      pools.ready = Promise.allSettled([pools.ready, pool.removeIfUnused(), ...repairs]);
    }
    return pools;
  }

  close(): void {
    for (const pool of this.#registry.pools.values()) pool.close();
  }

  get members(): readonly PoolMember[] {
    return this.#registry.members;
  }

  get former(): readonly string[] {
    return [...this.#registry.pools.values()].flatMap(({ former }) => former.map(({ id }) => id));
  }

  contentOf(name: string): { readonly live: string; readonly bytes: number } | undefined {
    const pool = this.#registry.pools.get(name);
    return pool && existsSync(pool.live) ? { live: pool.live, bytes: pool.contentBytes } : undefined;
  }

  async expireFormer(nowMs: number): Promise<void> {
    for (const pool of this.#registry.pools.values())
      await pool.forgetFormer(({ keptUntilMs }) => keptUntilMs <= nowMs);
  }

  /** A success lasts until the daemon ends. */
  obstacle(): Promise<string> {
    const attempt = async (): Promise<string> => {
      await this.#files.check(undefined);
      if ([...this.#registry.pools.values()].some(({ live }) => existsSync(live))) return "";
      await tryPool(join(this.#registry.root, ".trial"));
      return "";
    };
    this.#trial ??= attempt().catch((error: unknown) => {
      this.#trial = undefined;
      return messageOf(error);
    });
    return this.#trial;
  }

  obstacleOf(directory: string): Promise<string> {
    return obstacleOf(directory, this.#registry.root, this.members);
  }

  async repair(id: string): Promise<void> {
    if (this.#registry.find(id)) await this.#registry.locked(id, () => this.#registry.settle(id));
  }

  async status(id: string, listsPoints: boolean): Promise<PoolStatus | undefined> {
    const fault = await this.repair(id).then(() => "", messageOf);
    // `keptUntilMs` is set if the data has left the pool, and only its restore points remain there.
    const { pool, keptUntilMs } = this.#keeperOf(id) ?? {};
    if (!pool) return undefined;
    if (keptUntilMs) await pool.mount().catch(() => undefined);
    const points = await pool.pointsOf(id);
    return {
      name: pool.name,
      ...(existsSync(pool.live) ? pool.space : { sizeBytes: 0, usedBytes: 0 }),
      fault: fault || ([...pool.faults.values()][0] ?? ""),
      points: points.filter((_, at) => listsPoints || at === 0 || at === points.length - 1),
      pointCount: points.length,
      keptUntilMs,
    };
  }

  copy(...call: Parameters<Pools["copy"]>): Promise<boolean> {
    return this.#moves.copy(...call);
  }

  switch(...call: Parameters<Pools["switch"]>): Promise<void> {
    return this.#moves.switch(...call);
  }

  /** For a restore: copies `source` into the pool, beside the member's files. `install` then swaps the two. */
  async stage(id: string, source: string, moveId: string, signal: AbortSignal): Promise<void> {
    const transfer = await this.#registry.begin(id, moveId);
    const { pool, member } = this.#registry.require(id);
    const { next } = pathsOf(pool, member);
    const size = await measure({ volume: source, signal, isLive: false });
    // A copy from a restore point of the same pool shares its blocks. Before Linux 5.18, that needs one mount for both.
    const isOwn = isWithin(source, pool.mountPath);
    await pool.reserve((isOwn ? 0 : size.bytes) + size.files * entryBytes);
    await mkdir(next);
    if (isOwn) {
      const paths = [`./${relative(pool.mountPath, source)}/.`, `./${relative(pool.mountPath, next)}`];
      await run([...cp, ...paths], { directories: { copy: pool.mountPath }, signal });
      await correctAcls(source, next, signal);
    } else await this.copyTree(source, next, signal);
    await run(["sync", "--file-system", next], { signal });
    transfer.staged = { bytes: size.bytes, files: size.files };
  }

  stagedSize(id: string, moveId: string): TreeSize | undefined {
    const transfer = this.#registry.transfers.get(id);
    return transfer?.moveId === moveId ? transfer.staged : undefined;
  }

  install(id: string, moveId: string, aside: Pick<PoolMember, "id" | "path"> | undefined): Promise<void> {
    const swap = async (): Promise<void> => {
      await this.#registry.settle(id);
      if (!this.stagedSize(id, moveId))
        throw new SwarmError("Aborted", `the restored copy of ${dataName(id)} was removed: try again`);
      const { pool, member } = this.#registry.require(id);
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
      this.#registry.transfers.delete(id);
      await run(["sync", "--file-system", data], { signal: never });
      if (aside) await this.#registry.settle(aside.id);
    };
    return this.#registry.locked(id, () => (aside ? this.#registry.locked(aside.id, swap) : swap()));
  }

  async promote(promotion: PoolPromotion): Promise<void> {
    const pool = this.#registry.pools.get(promotion.pool);
    if (pool === undefined) throw new SwarmError("NotFound", `it has no pool ${promotion.pool}`);
    const all = [...pool.members, ...promotion.members, ...promotion.members.flatMap(({ aside }) => aside ?? [])];
    const ids = [...new Set(all.map(({ id }) => id))].sort();
    const work = async (): Promise<void> => {
      for (const id of ids) this.#registry.transfers.delete(id);
      for (const id of ids) await this.#registry.settle(id);
      await promoteInPool(pool, promotion, this.#log);
      for (const id of ids) await this.#registry.settle(id);
    };
    // Takes the locks of all members, in sorted order, and then runs `work`.
    await ids.reduceRight((inner, id) => () => this.#registry.locked(id, inner), work)();
  }

  /**
   * The ID of the set-aside copy that this restore has left, or "" for none. Undefined: the restore is not installed.
   */
  async installed(id: string, moveId: string): Promise<string | undefined> {
    await this.repair(id);
    const { pool, member } = this.#registry.require(id);
    const { ino } = await stat(pathsOf(pool, member).data);
    return member.restore?.moveId === moveId && member.restore.inode === ino ? member.restore.aside : undefined;
  }

  async discard(id: string, moveId: string): Promise<void> {
    if (this.#registry.transfers.get(id)?.moveId === moveId) {
      this.#registry.transfers.delete(id);
      await this.#files.discard({ volume: id, moveId }, undefined, never);
    }
    await this.repair(id);
  }

  async discardAllBut(isKept: (moveId: string) => boolean): Promise<void> {
    // A set-aside copy leaves its pool without a leader's orders.
    for (const [id, { moveId }] of this.#registry.transfers)
      if (!isKept(moveId) && !this.#registry.find(id)?.member.isAside) await this.discard(id, moveId);
  }

  async whileRemovable<T>(id: string, remove: () => Promise<T>): Promise<T> {
    const result = await (this.#registry.find(id) ? this.#whileUnlinked(id, remove) : remove());
    for (const pool of this.#registry.pools.values())
      await pool.forgetFormer((each) => each.id === id).catch(() => undefined);
    return result;
  }

  #whileUnlinked<T>(id: string, remove: () => Promise<T>): Promise<T> {
    return this.#registry.locked(id, async () => {
      await this.#registry.endTransfer(id);
      // The user may be removing a volume whose pool is broken, or whose path has other files.
      const isSettled = await this.#registry.settle(id).then(
        () => true,
        () => false,
      );
      const { pool, member } = this.#registry.find(id) ?? {};
      if (!pool || !member) return remove();
      await pool.put({ ...member, phase: "removing" });
      try {
        if (isSettled) await rm(member.path, { force: true });
        return await remove();
      } finally {
        await this.#registry.settle(id).catch(() => undefined);
      }
    });
  }

  async erase(id: string): Promise<void> {
    await this.#registry.locked(id, async () => {
      await this.#registry.endTransfer(id);
      await this.#registry.settle(id);
      const { pool, member } = this.#registry.find(id) ?? {};
      if (!pool || !member) return;
      await rm(member.path, { force: true });
      // In this phase, and without a transfer, the repair deletes the pool's copy and forgets the member.
      await pool.put({ ...member, phase: "copying" });
      await this.#registry.settle(id);
    });
    for (const pool of this.#registry.pools.values()) {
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
    const { pool } = this.#keeperOf(id) ?? this.#registry.require(id);
    await pool.mount();
    const point = (await pool.pointsOf(id)).find((each) => each.id === pointId);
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

  async copyTree(
    volume: string,
    copy: string,
    signal: AbortSignal,
    only: Uint8Array = new Uint8Array(),
  ): Promise<void> {
    if (!existsSync(copy)) await mkdir(copy);
    const sources = only.length > 0 ? ["--parents", `./${Buffer.from(only).toString()}`] : ["."];
    await run([...cp, ...sources, inside.copy], { directories: { volume, copy }, signal });
    await correctAcls(volume, copy, signal);
  }

  async #mounted(name: string): Promise<Pool> {
    const pool = this.#registry.pools.get(name);
    if (!pool?.members.length) throw new SwarmError("NotFound", `it has no pool ${name}`);
    await pool.mount();
    return pool;
  }

  /** The pool that has the restore points of a member, or of a former one. */
  #keeperOf(id: string): { readonly pool: Pool; readonly keptUntilMs?: number } | undefined {
    const found = this.#registry.find(id);
    if (found && found.member.phase !== "copying") return { pool: found.pool };
    for (const pool of this.#registry.pools.values())
      for (const former of pool.former) if (former.id === id) return { pool, keptUntilMs: former.keptUntilMs };
    return undefined;
  }
}

/** cp lets a copy inherit the ACLs of its directory. */
function correctAcls(volume: string, copy: string, signal: AbortSignal): Promise<void> {
  const flags = [...preserveFlags, "--recursive", "--existing", "--append"];
  return run(["rsync", ...flags, "./", `${inside.copy}/`], { directories: { volume, copy }, signal });
}
