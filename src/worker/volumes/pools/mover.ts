// Moves this node's volumes and directories into and out of pools, and keeps containers away while a path changes.

import { messageOf, SwarmError } from "../../../base/index.ts";
import type { ContainerSummary, EngineVolume } from "../../../engine/index.ts";
import type { PoolStatus } from "../../../gen/skep/v1/copies.ts";
import { dataName, isBindDirectory, isWithin, pathsOverlap, poolFamily } from "../../../model/index.ts";
import { taskFromLabels, taskLabel } from "../../container/names.ts";
import type { EngineModules } from "../../engine-modules.ts";
import { Semaphore } from "../../tasks/semaphore.ts";
import { type HostFiles, resolveLinks, toCopyUser } from "../copies.ts";
import type { VolumeMarks } from "../marks.ts";
import { refuseUnmovable } from "../transfer/step-volumes.ts";
import type { SyncStateModules } from "../transfer/sync-state.ts";
import { withTrueStates } from "../transfer/true-states.ts";
import type { PoolMember, Pools } from "./pools.ts";

/** @limit Volumes: bytes that move into a pool before a task's start; more are copied while the task runs */
const atStartBytesMax = 64 * 1024 * 1024;

export interface PoolMoverModules extends EngineModules, SyncStateModules {
  readonly pools: Pools;
  readonly files?: HostFiles | undefined;
  readonly marks?: VolumeMarks | undefined;
}

export class PoolMover {
  readonly pools: Pools;
  readonly files: HostFiles | undefined;
  readonly #modules: PoolMoverModules;
  /** The mounts of each container that is being started. The engine does not list it as running yet. */
  readonly #starts = new Set<readonly string[]>();
  /**
   * The switches under way, each with its volume. A *switch* makes the volume's path lead to the finished copy of its
   * data.
   */
  readonly #switches = new Map<Promise<unknown>, string>();
  readonly #recreations = new Semaphore(() => 1);
  /** The moves of `enterAtStart`, by volume. Two tasks that share a new volume and start together share one move. */
  readonly #atStart = new Map<string, Promise<void>>();

  constructor(modules: PoolMoverModules) {
    this.pools = modules.pools;
    this.files = modules.files;
    this.#modules = modules;
  }

  // A *pool* is a file system that can take snapshots, and its *members* are the volumes and directories in it.
  memberOf(id: string): PoolMember | undefined {
    return this.pools.members.find((member) => member.id === id);
  }

  /** Repairs the members that these mounts reach. Throws unless a container may start on them. */
  async repair(sources: readonly string[], signal: AbortSignal): Promise<void> {
    for (const { id, path } of this.pools.members) {
      if (!sources.some((source) => isWithin(source, id) || isWithin(source, path))) continue;
      await this.#recreations.run(0, () => this.#recreate(id, signal), signal);
      await this.pools.repair(id);
    }
  }

  /** Repairs the members among `names`, and returns their states. Without names, it only reports all volumes. */
  async statuses(names: readonly string[], listsPoints: boolean, signal: AbortSignal) {
    const found = new Map<string, PoolStatus>();
    for (const id of new Set([...this.pools.members.map((each) => each.id), ...this.pools.former])) {
      if (names.length > 0 ? !names.includes(id) : isBindDirectory(id)) continue;
      if (names.length > 0) await this.repair([id], signal).catch(() => undefined);
      const status = await this.pools.status(id, listsPoints);
      const isReceiving = status && this.pools.standbys.of(status.name)?.index?.isReceiving;
      if (status) found.set(id, isReceiving ? { ...status, isReceiving } : status);
    }
    return found;
  }

  /** Waits for the switches of these mounts, and keeps off further ones until the result is disposed. */
  async admit(sources: readonly string[]): Promise<Disposable> {
    for (;;) {
      const ends = [...this.#switches].flatMap(([end, id]) =>
        sources.some((each) => pathsOverlap(each, id)) ? end : [],
      );
      if (ends.length === 0) break;
      await Promise.allSettled(ends);
    }
    this.#starts.add(sources);
    return { [Symbol.dispose]: () => this.#starts.delete(sources) };
  }

  /** Moves small data that no container uses, so that a new project needs no stop. The leader moves all other data. */
  enterAtStart(id: string, pool: string, moveId: string, signal: AbortSignal): Promise<void> {
    const enter = async (): Promise<void> => {
      if (this.memberOf(id) || (await this.pools.obstacle()) !== "") return;
      await this.#requireIdle(await this.describe(id, signal), signal);
      await this.moveAtOnce(id, pool, moveId, signal, atStartBytesMax);
    };
    return this.#atStart.getOrInsertComputed(id, () =>
      enter()
        .catch((error: unknown) =>
          this.#modules.log.debug("data stays outside its pool", { id, reason: messageOf(error) }),
        )
        .finally(() => this.#atStart.delete(id)),
    );
  }

  /** For data that no container uses. */
  async moveAtOnce(id: string, pool: string, moveId: string, signal: AbortSignal, bytesMax?: number): Promise<void> {
    try {
      if (await this.copy(id, pool, moveId, signal, bytesMax)) await this.switch(id, signal);
    } finally {
      await this.pools.discard(id, moveId);
    }
  }

  /** Copies the data into the pool, or out of its pool if `pool` is empty. False: there is nothing to switch. */
  async copy(id: string, pool: string, moveId: string, signal: AbortSignal, bytesMax?: number): Promise<boolean> {
    if (poolFamily(this.memberOf(id)?.pool ?? "") === poolFamily(pool)) return false;
    const obstacle = pool && (await this.pools.obstacle());
    if (obstacle) throw new SwarmError("FailedPrecondition", `it cannot make a pool: ${obstacle}`);
    const member = await this.describe(id, signal);
    // The leader cannot stop a standalone container or a global task (slot 0), so it would stop the others in vain.
    const stays = (await this.#users(member, signal)).find(
      ({ labels }) => !(taskLabel in labels) || taskFromLabels(labels).slot === 0,
    );
    if (stays) throw inUse(stays.name, id);
    return this.pools.copy({ ...member, pool, moveId }, signal, bytesMax);
  }

  async switch(id: string, signal: AbortSignal, keepsPoints = false): Promise<void> {
    const { syncedDirectories, files } = this.#modules;
    const realPath = async () => (await resolveLinks(id, files))?.realPath ?? id;
    const work = async (): Promise<void> => {
      const member = await this.describe(id, signal);
      const state = isBindDirectory(id) && (await syncedDirectories?.exportState?.(await realPath()));
      await this.pools.switch(id, () => this.#requireIdle(member, signal), signal, keepsPoints);
      if (state) await syncedDirectories?.importState?.(await realPath(), await realPath(), state);
    };
    const end = work();
    this.#switches.set(end, id);
    await end.finally(() => this.#switches.delete(end));
  }

  /** What a pool records about the data. A volume gets a *mark*, which tells it from a later one with the same name. */
  async describe(id: string, signal: AbortSignal): Promise<Omit<PoolMember, "pool">> {
    const { engine, files, marks } = this.#modules;
    const known = this.memberOf(id);
    if (known) return known;
    const missing = new SwarmError("NotFound", `it has no ${dataName(id)}`);
    if (isBindDirectory(id)) {
      const facts = await files?.look(id, true);
      if (facts === undefined || facts.isFile) throw missing;
      return { id, path: facts.realPath ?? id };
    }
    const [volume] = await engine.describeVolumes(signal, id);
    if (volume === undefined) throw missing;
    refuseUnmovable(volume);
    return { id, path: volume.mountpoint, labels: volume.labels, mark: await marks?.ensure(volume) };
  }

  /** Throws if a container uses the data. Starts are checked first, so one that ends meanwhile is seen as running. */
  async #requireIdle(member: Omit<PoolMember, "pool">, signal: AbortSignal): Promise<void> {
    const isStarting = [...this.#starts].some((sources) => sources.some((each) => pathsOverlap(each, member.id)));
    if (isStarting) throw new SwarmError("Aborted", `a task is starting on ${dataName(member.id)}`);
    const [user] = await this.#users(member, signal);
    if (user) throw inUse(user.name, member.id);
  }

  /** The running containers that would keep the old files, or see a symlink that leads nowhere. Readers count too. */
  async #users({ id, path }: Omit<PoolMember, "pool">, signal: AbortSignal): Promise<readonly ContainerSummary[]> {
    const { engine, files } = this.#modules;
    const realPathOf = async (each: string) =>
      (await resolveLinks(each, files).catch(() => undefined))?.realPath ?? each;
    const real = await realPathOf(path);
    // Once the directory is a symlink, a container that mounts its parent could no longer follow it.
    const countsParents = isBindDirectory(id) && !this.memberOf(id);
    const reaches = (source: string): boolean => isWithin(source, real) || (countsParents && isWithin(real, source));
    const users: ContainerSummary[] = [];
    for (const container of await engine.list({}, signal)) {
      const sources = [...container.writable, ...(container.readable ?? [])];
      const paths = await Promise.all(sources.filter(isBindDirectory).map(realPathOf));
      if (sources.includes(id) || paths.some(reaches)) users.push(container);
    }
    return (await withTrueStates(users, engine, signal)).filter((each) => toCopyUser(each).isRunning);
  }

  /** While a pool is not mounted, the engine's prune removes the names of its volumes, but not their files. */
  async #recreate(id: string, signal: AbortSignal): Promise<void> {
    const { engine, marks, log } = this.#modules;
    const find = async (): Promise<EngineVolume | undefined> => (await engine.describeVolumes(signal, id))[0];
    if (this.memberOf(id)?.labels === undefined || (await find())) return;
    // This waits for a removal through Skep that is under way. After one, the volume is no member, and is not
    // recreated.
    await this.pools.repair(id);
    const { labels, mark } = this.memberOf(id) ?? {};
    if (labels === undefined) return;
    await engine.createVolume(id, labels, signal);
    const volume = await find();
    if (volume) await marks?.ensure(volume, mark);
    log.info("volume recreated from its pool", { name: id });
  }
}

function inUse(container: string, id: string): SwarmError {
  return new SwarmError("FailedPrecondition", `container ${container} is using ${dataName(id)}: stop it first`);
}
