// Gives containers the files that a deploy has sent, and removes a copy when no task of this node needs it.

import { type Log, mapAtMost } from "../../base/index.ts";
import type { CreateContainer, Engine, EngineMount } from "../../engine/index.ts";
import type { TaskAssignment } from "../../gen/skep/v1/dispatcher.ts";
import { TaskState } from "../../gen/skep/v1/objects.ts";
import type { Mount } from "../../gen/skep/v1/specs.ts";
import { isDataMount, mountsSentFiles, parseReplaced, sentFilesOf } from "../../model/index.ts";
import type { NodeFacts } from "../container/facts.ts";
import { Semaphore } from "../tasks/semaphore.ts";
import { type ClaimedVersion, Claims } from "./claims.ts";
import { isSameOwner, leastSeniority, type Owner, roleOf, type User } from "./ownership.ts";
import type { SentCopies, SyncedDirectories, SyncRequest } from "./storage.ts";

/** Mounts of one task that a node downloads at a time. */
const downloadsAtOnce = 3;
/** Mounts that are written together share their flushes. */
const mountsAtOnce = 64;

export interface FilesModules {
  readonly copies: SentCopies;
  /** Absent: `copies` refuses all files. */
  readonly syncedDirectories?: SyncedDirectories | undefined;
  readonly engine: Pick<Engine, "resolveUser">;
  readonly node: () => NodeFacts;
  readonly log: Log;
}

export interface TaskSync extends Pick<SyncRequest, "onlyIf"> {
  readonly task: TaskAssignment;
  readonly owner: Owner;
  readonly signal: AbortSignal;
  readonly onProgress?: (imageId: string, text: string) => void;
  /** Whether the task is about to start for the first time. Only then does `--replace-changed` apply. */
  readonly isFirstStart?: boolean;
}

interface ContainerUser {
  readonly image: string;
  readonly user?: string | undefined;
}

interface TaskUser {
  readonly id: string;
  readonly spec?: { readonly container?: ContainerUser | undefined } | undefined;
}

export class ProjectFiles {
  readonly claims = new Claims();
  readonly #modules: FilesModules;
  readonly #leases = new Set<() => readonly string[]>();
  #userChecks = 0;

  constructor(modules: FilesModules) {
    this.#modules = modules;
  }

  /** Keeps the task's copies on the node until the result is called. Undefined: it has no project files. */
  lease(task: { readonly assignment: TaskAssignment }): (() => Promise<void>) | undefined {
    if (imageIdsOf(task.assignment).length === 0) return undefined;
    return this.#lease(() => [...imageIdsOf(task.assignment), ...task.assignment.files.map(({ version }) => version)]);
  }

  /** Keeps these copies on the node, also without a task. */
  keep(ids: () => readonly string[]): void {
    this.#lease(ids);
  }

  /** Fetches files for a task that may come. With its container, they are the read-only copies that it would mount. */
  async fetch(ids: readonly string[], container: ContainerUser | undefined, signal: AbortSignal): Promise<void> {
    const check = { id: `standby-${++this.#userChecks}`, spec: { container } };
    const owner = container && (await this.ownerOf(check, signal));
    await mapAtMost(ids, downloadsAtOnce, (id) => this.#modules.copies.provide(id, owner, signal));
    await this.removeUnused();
  }

  /** Removes the copies that no task and no standby needs. */
  removeUnused(): Promise<void> {
    return this.#modules.copies.keepOnly(() => [...this.#leases].flatMap((each) => each()));
  }

  /** The user that the task runs as. NotFound: its image must be pulled first. */
  async ownerOf({ id, spec }: TaskUser, signal: AbortSignal, hasContainer = false): Promise<Owner> {
    const { image = "", user = "" } = spec?.container ?? {};
    const query = { image, user, name: `skep-user-check.${id}`, hasContainer };
    const ids = await this.#modules.engine.resolveUser?.(query, signal);
    return { uid: this.#root.uid + (ids?.uid ?? 0), gid: this.#root.gid + (ids?.gid ?? 0) };
  }

  /**
   * Fetches the files of the *synced directories*: the writable bind mounts into which Skep merges project files. No
   * container mounts these copies, so they need no owner.
   */
  async fetchSynced({ task, signal, onProgress }: Omit<TaskSync, "owner">): Promise<void> {
    const turns = new Semaphore(() => downloadsAtOnce);
    const ids = mountsOf(task).flatMap(({ files }) => files || []);
    await mapAtMost(ids, mountsAtOnce, (id) =>
      this.#modules.copies.provide(id, undefined, signal, { turns, onProgress: (text) => onProgress?.(id, text) }),
    );
  }

  /** Fetches all files, and mounts the read-only copies. `copiesAll`: a copy also replaces each synced directory. */
  async mountedIn(
    config: CreateContainer,
    { task, owner, signal, onProgress }: TaskSync,
    copiesAll = false,
  ): Promise<CreateContainer> {
    const copies = new Map<string | undefined, string>();
    const turns = new Semaphore(() => downloadsAtOnce);
    await mapAtMost(mountsOf(task), mountsAtOnce, async (mount) => {
      const id = sentFilesOf(mount);
      if (id === undefined) return;
      const isMounted = copiesAll || mountsSentFiles(mount);
      const options = { turns, onProgress: (text: string) => onProgress?.(id, text) };
      const copy = await this.#modules.copies.provide(id, isMounted ? owner : undefined, signal, options);
      if (isMounted) copies.set(mount.source, copy);
    });
    const Mounts = (config.HostConfig.Mounts ?? []).map((mount): EngineMount => {
      const Source = copies.get(mount.Source);
      return Source ? { Type: "bind", Source, Target: mount.Target, ReadOnly: true } : mount;
    });
    return { ...config, HostConfig: { ...config.HostConfig, Mounts } };
  }

  async repairCopies(task: TaskAssignment, signal: AbortSignal): Promise<void> {
    const turns = new Semaphore(() => downloadsAtOnce);
    await mapAtMost(imageIdsOf(task), mountsAtOnce, (id) => this.#modules.copies.repair(id, signal, { turns }));
  }

  /** Brings the task's synced directories to their desired version, and resolves with the conflicts. */
  async sync(request: TaskSync): Promise<readonly string[]> {
    // An outer directory comes first, while it is still empty.
    const paths = [...claimedVersionsOf(request.task, 0)].sort(([a], [b]) => a.length - b.length);
    const turns = new Semaphore(() => downloadsAtOnce);
    const conflicts = await mapAtMost(paths, mountsAtOnce, ([path, { version }]) =>
      this.claims.exclusively(path, () => this.#syncPath(path, version, request, turns)),
    );
    return [...new Set(conflicts.flat())];
  }

  async mayClaim(path: string, { seniority }: TaskAssignment): Promise<boolean> {
    return (await this.#modules.syncedDirectories?.mayClaim?.(path, seniority)) ?? false;
  }

  /**
   * Creates the missing source of a bind mount. `writer`: the task's user, if the task may write there. That user
   * claims the ownership, except for root, which can write anyway unless the task drops `DAC_OVERRIDE`.
   */
  async createDirectory(path: string, task: TaskAssignment, writer: Owner | undefined): Promise<void> {
    const isConfined =
      task.spec?.container?.capabilityDrop.some((name) => /^(CAP_)?(ALL|DAC_OVERRIDE)$/i.test(name)) ?? false;
    const claims = writer !== undefined && (!isSameOwner(writer, this.#root) || isConfined);
    const claimant = { ...(writer ?? this.#root), seniority: task.seniority };
    await this.#modules.syncedDirectories?.create(path, claimant, claims, writer && task.serviceName);
  }

  async #syncPath(
    path: string,
    own: string,
    { task, owner, onlyIf, signal, isFirstStart }: TaskSync,
    turns: Semaphore,
  ): Promise<readonly string[]> {
    signal.throwIfAborted();
    const { copies, syncedDirectories } = this.#modules;
    // Live tasks may come from different deploys. The latest deploy's version of the files comes first.
    const [desired = own, ...older] = this.claims.versionsAt(path);
    const ids = [desired];
    async function* otherVersions(): AsyncGenerator<string> {
      for (const id of await copies.otherVersions(desired, signal)) {
        ids.push(id);
        yield await copies.provide(id, undefined, signal, { turns });
      }
    }
    const release = this.#lease(() => ids);
    try {
      const source = await copies.provide(desired, undefined, signal, { turns });
      const user = this.#userAt(path, task, owner);
      const mount = mountsOf(task).find((each) => each.source === path && each.files === desired);
      const replaced = isFirstStart ? parseReplaced(mount?.replaceChanged).names : [];
      const request = { source, path, user, onlyIf, replaced, hasOlderTasks: older.length > 0, otherVersions };
      return (await syncedDirectories?.sync(request)) ?? [];
    } finally {
      await release();
    }
  }

  #userAt(path: string, task: TaskAssignment, owner: Owner): User {
    const isWritable = mountsOf(task).some((mount) => mount.source === path && isDataMount(mount));
    // `service run --user` must not take the files from the service.
    const writes = isWritable && !task.spec?.isOneOff;
    // A one-off task that only reads them must not keep them from a service that starts later.
    const yields = task.spec?.isOneOff && !isWritable;
    const isJob = task.desiredState === TaskState.COMPLETE;
    return {
      ...owner,
      service: task.spec?.isOneOff ? "" : task.serviceName,
      ...(task.seniority && { seniority: yields ? leastSeniority : task.seniority }),
      role: roleOf({ isRoot: owner.uid === this.#root.uid, isJob, writes }),
    };
  }

  get #root(): Owner {
    return this.#modules.node().remappedRoot ?? { uid: 0, gid: 0 };
  }

  #lease(ids: () => readonly string[]): () => Promise<void> {
    const { copies, log } = this.#modules;
    const leased = () => [...this.#leases].flatMap((each) => each());
    this.#leases.add(ids);
    return async () => {
      this.#leases.delete(ids);
      // Nothing can be removed if other leases still hold all these copies. The search begins with the newest, because
      // the task that has just synced a path usually has one of them.
      if (ids().every((id) => [...this.#leases].findLast((other) => other().includes(id)))) return;
      await copies
        .keepOnly(leased)
        // @log The files stay in the data directory until the next task with project files is removed.
        .catch((error: unknown) => log.warn("removing sent files failed", { error }));
    };
  }
}

/**
 * The version of the files that the task wants in each synced directory, by path. Among several tasks, the highest
 * `order` wins. Where the leader names no version, the task wants that of its own spec, with the given order.
 */
export function claimedVersionsOf(task: TaskAssignment, order: number): ReadonlyMap<string, ClaimedVersion> {
  const claimOf = (path: string, version: string) =>
    task.files.find((each) => each.path === path) ?? { version, order };
  return new Map(mountsOf(task).flatMap(({ source, files }) => (files ? [[source, claimOf(source, files)]] : [])));
}

const mountsOf = ({ spec }: TaskAssignment): readonly Mount[] => spec?.container?.mounts ?? [];
const imageIdsOf = (task: TaskAssignment): readonly string[] =>
  mountsOf(task).flatMap((mount) => sentFilesOf(mount) ?? []);
