// Lets the steps of a transfer treat a bind folder as a volume whose name is its path.
//
// A folder's staging copy is a volume of the engine, so sweeps find it. The files of a move or restore lie beside the folder
// instead, because only a rename replaces the folder at once. A label of the staging volume then names the folder.

import { SwarmError } from "../../../base/index.js";
import type { Engine, EngineVolume } from "../../../engine/index.js";
import { copyName, folderKey, isBindFolder, isWithin, parseCopyName } from "../../../model/index.js";
import type { SyncedDirectories } from "../../project-files/storage.js";

/** The folders of the engine's host. */
export interface HostFolders {
  /** The path without links. The path need not exist. */
  resolve(path: string): Promise<string>;
  /** Throws if the path is something other than a folder. */
  exists(path: string): Promise<boolean>;
  /** Throws if a rename cannot replace the folder. */
  requireReplaceable(path: string): Promise<void>;
  /** Also makes the parents. Only root can enter a private folder. */
  make(path: string, isPrivate?: boolean): Promise<void>;
  /** Renames a directory within its parent, and flushes the change. */
  rename(from: string, to: string): Promise<void>;
  /** Removes the folder of a staging copy whose files are gone. */
  removeStaging(path: string): Promise<void>;
}

const besideLabel = "skep.staging.beside";

/** The name that the staging copies of a volume or a folder begin with. */
export function stagingBaseOf(id: string): string {
  return isBindFolder(id) ? `folder${folderKey(id)}` : id;
}

/** The labels of a staging copy that will replace the volume or the folder. */
export function replacingLabels(id: string): EngineVolume["labels"] {
  return isBindFolder(id) ? { [besideLabel]: id } : {};
}

export class VolumesAndFolders {
  readonly #engine: Engine;
  readonly #hostFolders: HostFolders | undefined;
  readonly #synced: SyncedDirectories | undefined;

  constructor(engine: Engine, folders: HostFolders | undefined, synced: SyncedDirectories | undefined) {
    this.#synced = synced;
    this.#engine = engine;
    this.#hostFolders = folders;
  }

  async find(name: string, signal: AbortSignal): Promise<EngineVolume | undefined> {
    if (isBindFolder(name)) return this.#findFolder(name, signal);
    const [volume] = await this.#engine.describeVolumes(signal, name);
    const beside = volume && (await this.#stagingPathOf(volume));
    return volume && beside ? { ...volume, mountpoint: `${beside}/_data` } : volume;
  }

  /** Leaves an existing volume or folder as it is. */
  async create(name: string, labels: EngineVolume["labels"], signal: AbortSignal): Promise<void> {
    if (isBindFolder(name)) return this.#folders.make(await this.#pathOf(name));
    const beside = await this.#stagingPathOf({ name, labels });
    if (beside) await this.#folders.requireReplaceable(await this.#pathOf(labels[besideLabel] ?? ""));
    await this.#engine.createVolume(name, labels, signal);
    if (beside === undefined) return;
    await this.#synced?.createParents?.(beside);
    await this.#folders.make(beside, true);
    await this.#folders.make(`${beside}/_data`);
  }

  async removeStaging(staging: EngineVolume, signal: AbortSignal): Promise<void> {
    const beside = await this.#stagingPathOf(staging);
    if (beside) await this.#folders.removeStaging(beside);
    await this.#engine.removeVolume(staging.name, signal);
  }

  async #findFolder(path: string, signal: AbortSignal): Promise<EngineVolume | undefined> {
    const mountpoint = await this.#pathOf(path);
    if (!(await this.#folders.exists(mountpoint))) return undefined;
    const containers = (await this.#engine.list({}, signal)).filter(({ writable }) =>
      writable.some((source) => isWithin(source, path) || isWithin(source, mountpoint)),
    );
    const name = parseCopyName(path) ? mountpoint : path;
    return { name, driver: "local", options: {}, labels: {}, mountpoint, createdAt: "", containers };
  }

  /** The real path of a copy. A copy lies beside the real folder, because a link may lead to another disk. */
  async #pathOf(path: string): Promise<string> {
    const copy = parseCopyName(path);
    const real = await this.#folders.resolve(copy?.volume ?? path);
    return copy ? copyName(real, copy.kind, copy.suffix) : real;
  }

  /** Undefined: the volume's files are in the engine's own folder. */
  async #stagingPathOf({ name, labels }: Pick<EngineVolume, "name" | "labels">): Promise<string | undefined> {
    const copy = parseCopyName(name);
    const folder = labels[besideLabel] ?? "";
    if (copy?.kind !== "staging" || !isBindFolder(folder) || copy.volume !== stagingBaseOf(folder)) return undefined;
    return this.#pathOf(copyName(folder, "staging", copy.suffix));
  }

  get #folders(): HostFolders {
    if (this.#hostFolders === undefined) throw new SwarmError("Unimplemented", "it cannot access bind mounts");
    return this.#hostFolders;
  }
}
