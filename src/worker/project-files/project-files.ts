// Gives containers the files that a deploy has sent, and removes a copy when no task of this node names it.

import { type Log, storedImageId } from "../../base/index.js";
import type { CreateContainer, EngineMount } from "../../engine/index.js";
import type { ContainerSpec } from "../../gen/skep/v1/specs.js";
import { sentFilesOf } from "../../model/index.js";
import type { NodeFacts } from "../container/facts.js";

/** The node's copies of sent files. */
export interface SentCopies {
  /** Fetches the files unless this node has them, and resolves with their path. */
  provide(imageId: string, owner: Owner, signal: AbortSignal): Promise<string>;
  /** Removes the copies of all other images. `keptIds` is called when the removal has its turn. */
  keepOnly(keptIds: () => readonly string[]): Promise<void>;
}

export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

export interface FilesModules {
  readonly copies: SentCopies;
  readonly node: () => NodeFacts;
  readonly log: Log;
}

/** The sent files of one container. */
export interface ContainerFiles {
  mountedIn(config: CreateContainer, signal: AbortSignal): Promise<CreateContainer>;
  /** Call it when the container is gone. Never rejects. */
  release(): Promise<void>;
}

export class ProjectFiles {
  readonly #modules: FilesModules;
  /** The ids of the images of each container. */
  readonly #uses = new Set<readonly string[]>();

  constructor(modules: FilesModules) {
    this.#modules = modules;
  }

  /** Undefined: the container has no sent files. */
  of(container: ContainerSpec | undefined): ContainerFiles | undefined {
    const ids = container?.mounts.flatMap((mount) => sentFilesOf(mount) ?? []) ?? [];
    if (container === undefined || ids.length === 0) return undefined;
    this.#uses.add(ids);
    return {
      mountedIn: (config, signal) => this.#mountedIn(config, ids, signal),
      release: () => this.#release(ids),
    };
  }

  async #mountedIn(config: CreateContainer, ids: readonly string[], signal: AbortSignal): Promise<CreateContainer> {
    const owner = ownerOf(config.User ?? "", this.#modules.node());
    const Mounts: EngineMount[] = [];
    for (const mount of config.HostConfig.Mounts ?? []) {
      const id = mount.Type === "image" ? storedImageId(mount.Source ?? "") : undefined;
      const Source = id && ids.includes(id) ? await this.#modules.copies.provide(id, owner, signal) : undefined;
      Mounts.push(Source ? { Type: "bind", Source, Target: mount.Target, ReadOnly: true } : mount);
    }
    return { ...config, HostConfig: { ...config.HostConfig, Mounts } };
  }

  async #release(ids: readonly string[]): Promise<void> {
    const { copies, log } = this.#modules;
    this.#uses.delete(ids);
    await copies
      .keepOnly(() => [...this.#uses].flat())
      // @log The files stay in the data folder until the next task with sent files ends.
      .catch((error: unknown) => log.warn("removing sent files failed", { error }));
  }
}

/** The files belong to the container's user if its number is known, so that a key with the mode 0600 stays usable. */
function ownerOf(user: string, { remappedRoot = { uid: 0, gid: 0 } }: NodeFacts): Owner {
  const [, uid = "0", gid = "0"] = /^(\d{1,9})(?::(\d{1,9})|:.*)?$/.exec(user) ?? [];
  return { uid: remappedRoot.uid + Number(uid), gid: remappedRoot.gid + Number(gid) };
}
