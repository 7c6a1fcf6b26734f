// Gives containers the files that a deploy has sent, and removes a copy when no task of this node names it.

import type { Log } from "../../base/index.js";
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

/** The node's own folders, which tasks write. */
export interface LaidFolders {
  /** Resolves with the paths that keep their own content, although the project has other content for them. */
  lay(request: LayRequest, signal: AbortSignal): Promise<readonly string[]>;
}

export interface LayRequest {
  /** A path from `SentCopies`. */
  readonly source: string;
  readonly path: string;
  readonly owner: Owner;
  readonly onlyIfEmpty: boolean;
}

export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

export interface FilesModules {
  readonly copies: SentCopies;
  /** Absent: `copies` refuses all files. */
  readonly laidFolders?: LaidFolders | undefined;
  readonly node: () => NodeFacts;
  readonly log: Log;
}

/** The sent files of one container. */
export interface ContainerFiles {
  /** Fetches all files, and mounts the read-only copies. `copiesAll`: a copy also stands in for each laid folder. */
  mountedIn(config: CreateContainer, signal: AbortSignal, copiesAll?: boolean): Promise<CreateContainer>;
  /** As in `LaidFolders`, for all bind mounts with files. */
  lay(options: Pick<LayRequest, "onlyIfEmpty">, signal: AbortSignal): Promise<readonly string[]>;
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
    const provide = (id: string, signal: AbortSignal) =>
      this.#modules.copies.provide(id, this.#ownerOf(container), signal);
    return {
      async mountedIn(config, signal, copiesAll = false) {
        const copies = new Map<string | undefined, string>();
        for (const mount of container.mounts) {
          const id = sentFilesOf(mount);
          const copy = id && (await provide(id, signal));
          if (copy && (copiesAll || !mount.files)) copies.set(mount.source, copy);
        }
        const Mounts = (config.HostConfig.Mounts ?? []).map((mount): EngineMount => {
          const Source = copies.get(mount.Source);
          return Source ? { Type: "bind", Source, Target: mount.Target, ReadOnly: true } : mount;
        });
        return { ...config, HostConfig: { ...config.HostConfig, Mounts } };
      },
      lay: async (options, signal) => {
        const kept: string[] = [];
        // An outer folder comes first, while it is still empty.
        for (const { source: path, files } of container.mounts.toSorted((a, b) => a.source.length - b.source.length)) {
          if (!files) continue;
          const request = { ...options, source: await provide(files, signal), path, owner: this.#ownerOf(container) };
          kept.push(...((await this.#modules.laidFolders?.lay(request, signal)) ?? []));
        }
        return [...new Set(kept)];
      },
      release: () => this.#release(ids),
    };
  }

  /** The files belong to the container's user if its number is known, so that a key with the mode 0600 stays usable. */
  #ownerOf({ user }: ContainerSpec): Owner {
    const root = this.#modules.node().remappedRoot ?? { uid: 0, gid: 0 };
    const [, uid = "0", gid = "0"] = /^(\d{1,9})(?::(\d{1,9})|:.*)?$/.exec(user) ?? [];
    return { uid: root.uid + Number(uid), gid: root.gid + Number(gid) };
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
