// Lets the steps of a transfer treat a bind directory as a volume whose name is its path.
//
// A directory's staging copy is a volume of the engine, so sweeps find it. The files of a move or restore lie beside
// the directory instead, because only a rename replaces the directory at once. A label of the staging volume then names
// the directory.

import { SwarmError } from "../../../base/index.ts";
import type { Engine, EngineVolume } from "../../../engine/index.ts";
import { copyName, directoryKey, isBindDirectory, isWithin, parseCopyName } from "../../../model/index.ts";
import type { SyncedDirectories } from "../../project-files/storage.ts";

/** The directories of the engine's host. */
export interface HostDirectories {
  /** The path without links. The path need not exist. */
  resolve(path: string): Promise<string>;
  /** Throws if the path is something other than a directory. */
  exists(path: string): Promise<boolean>;
  /** Throws if a rename cannot replace the directory. */
  requireReplaceable(path: string): Promise<void>;
  /** Also makes the parents. Only root can enter a private directory. */
  make(path: string, isPrivate?: boolean): Promise<void>;
  /** Renames a directory within its parent, and flushes the change. */
  rename(from: string, to: string): Promise<void>;
  /** Removes the directory of a staging copy whose files are gone. */
  removeStaging(path: string): Promise<void>;
}

const besideLabel = "skep.staging.beside";

/** The name that the staging copies of a volume or a directory begin with. */
export function stagingBaseOf(id: string): string {
  return isBindDirectory(id) ? `folder${directoryKey(id)}` : id;
}

/** The labels of a staging copy that will replace the volume or the directory. */
export function replacingLabels(id: string): EngineVolume["labels"] {
  return isBindDirectory(id) ? { [besideLabel]: id } : {};
}

export class VolumesAndDirectories {
  readonly #engine: Engine;
  readonly #hostDirectories: HostDirectories | undefined;
  readonly #synced: SyncedDirectories | undefined;

  constructor(engine: Engine, directories: HostDirectories | undefined, synced: SyncedDirectories | undefined) {
    this.#synced = synced;
    this.#engine = engine;
    this.#hostDirectories = directories;
  }

  async find(name: string, signal: AbortSignal): Promise<EngineVolume | undefined> {
    if (isBindDirectory(name)) return this.#findDirectory(name, signal);
    const [volume] = await this.#engine.describeVolumes(signal, name);
    const beside = volume && (await this.#stagingPathOf(volume));
    return volume && beside ? { ...volume, mountpoint: `${beside}/_data` } : volume;
  }

  /** Leaves an existing volume or directory as it is. */
  async create(name: string, labels: EngineVolume["labels"], signal: AbortSignal): Promise<void> {
    if (isBindDirectory(name)) return this.#directories.make(await this.#pathOf(name));
    const beside = await this.#stagingPathOf({ name, labels });
    if (beside) await this.#directories.requireReplaceable(await this.#pathOf(labels[besideLabel] ?? ""));
    await this.#engine.createVolume(name, labels, signal);
    if (beside === undefined) return;
    await this.#synced?.createParents?.(beside);
    await this.#directories.make(beside, true);
    await this.#directories.make(`${beside}/_data`);
  }

  async removeStaging(staging: EngineVolume, signal: AbortSignal): Promise<void> {
    const beside = await this.#stagingPathOf(staging);
    if (beside) await this.#directories.removeStaging(beside);
    await this.#engine.removeVolume(staging.name, signal);
  }

  async #findDirectory(path: string, signal: AbortSignal): Promise<EngineVolume | undefined> {
    const mountpoint = await this.#pathOf(path);
    if (!(await this.#directories.exists(mountpoint))) return undefined;
    const containers = (await this.#engine.list({}, signal)).filter(({ writable }) =>
      writable.some((source) => isWithin(source, path) || isWithin(source, mountpoint)),
    );
    const name = parseCopyName(path) ? mountpoint : path;
    return { name, driver: "local", options: {}, labels: {}, mountpoint, createdAt: "", containers };
  }

  /** The real path of a copy. A copy lies beside the real directory, because a link may lead to another disk. */
  async #pathOf(path: string): Promise<string> {
    const copy = parseCopyName(path);
    // The directory may have moved into a pool, and its set-aside copies stay beside its link.
    if (copy?.kind === "aside" && (await this.#directories.exists(path))) return this.#directories.resolve(path);
    const real = await this.#directories.resolve(copy?.volume ?? path);
    return copy ? copyName(real, copy.kind, copy.suffix) : real;
  }

  /** Undefined: the volume's files are in the engine's own directory. */
  async #stagingPathOf({ name, labels }: Pick<EngineVolume, "name" | "labels">): Promise<string | undefined> {
    const copy = parseCopyName(name);
    const directory = labels[besideLabel] ?? "";
    if (copy?.kind !== "staging" || !isBindDirectory(directory) || copy.volume !== stagingBaseOf(directory))
      return undefined;
    return this.#pathOf(copyName(directory, "staging", copy.suffix));
  }

  get #directories(): HostDirectories {
    if (this.#hostDirectories === undefined) throw new SwarmError("Unimplemented", "it cannot access bind mounts");
    return this.#hostDirectories;
  }
}
