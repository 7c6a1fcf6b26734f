// Tells the paths that Skep has made on this host from those of its users, and deletes them for `stack erase`.
//
// A path is Skep's if it was created for a mount, synced with project files, or put in place by a move or a restore. Its
// birth time shows that it is still that directory.

import { existsSync } from "node:fs";
import { lstat, readdir, readFile, realpath, rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { isWithin, parseCopyName } from "../../../model/index.ts";
import { mountsBelow } from "../../volumes/file-systems.ts";
import { emptyDirectory } from "../../volumes/transfer/host/staging.ts";
import type { MadePaths } from "../storage.ts";
import { ignoring } from "./entries.ts";
import { birthOf, PathRecords } from "./records.ts";
import type { ReplacedFiles } from "./replaced.ts";

/** What the records of created, synced and installed paths have in common. */
interface PathRecord {
  readonly birth: string;
  readonly owner?: { readonly service?: string };
  readonly writer?: string;
}

export class HostMadePaths implements MadePaths {
  readonly #records: Readonly<Record<"synced" | "created" | "installed" | "carried", PathRecords<PathRecord>>>;
  readonly #replaced: ReplacedFiles;

  constructor(recordsDirectory: string, replaced: ReplacedFiles) {
    const at = (name: string) => new PathRecords<PathRecord>(join(recordsDirectory, name));
    this.#records = { synced: at("."), created: at("created"), installed: at("installed"), carried: at("deleted") };
    this.#replaced = replaced;
  }

  async noteInstalled(path: string): Promise<void> {
    await this.#records.installed.write(path, { birth: await birthOf(path) });
  }

  prune(): Promise<void> {
    return this.#records.installed.prune();
  }

  async pathsOf(services: ReadonlySet<string>): Promise<readonly string[]> {
    const paths: string[] = [];
    for (const records of [this.#records.synced, this.#records.created])
      for await (const [path, { writer, owner }] of records.below(""))
        if (services.has(writer ?? owner?.service ?? "")) paths.push(path);
    return paths;
  }

  /** Lists the set-aside and staging copies that moves and restores have left beside the path. */
  async copiesOf(path: string): Promise<readonly string[]> {
    const copies = new Set<string>();
    for (const each of [path, await realpath(path).catch(() => path)])
      for (const name of (await readdir(dirname(each)).catch(ignoring("ENOENT", "ENOTDIR"))) ?? [])
        if (parseCopyName(name)?.volume === basename(each)) copies.add(join(dirname(each), name));
    return [...copies];
  }

  /** Returns why the path must not be deleted, or "" if it may be. Undefined: it does not exist. */
  async obstacleOf(path: string): Promise<string | undefined> {
    const found = await lstat(path).catch(ignoring("ENOENT", "ENOTDIR"));
    if (found === undefined) return undefined;
    if (found.isSymbolicLink()) return "it is a symlink";
    const real = await realpath(path);
    const mounts = mountsBelow(await readFile("/proc/self/mountinfo", "utf8"), "/");
    const mount = mounts.find(({ point }) => isWithin(point, real));
    if (mount) return `${mount.point} is a mount point`;
    const birth = await birthOf(real);
    const describes = async (records: PathRecords<PathRecord>): Promise<boolean> =>
      [await records.read(path), await records.read(real)].some((record) => record?.birth === birth);
    if (await describes(this.#records.created)) return "";
    // A sync, a move or a restore may have taken over a user's checkout.
    if (existsSync(join(real, ".git"))) return "it is a Git checkout";
    const isMade =
      parseCopyName(path) || (await describes(this.#records.synced)) || (await describes(this.#records.installed));
    return isMade ? "" : "Skep did not create it";
  }

  async erase(path: string, signal: AbortSignal): Promise<void> {
    const names = new Set([path, await realpath(path).catch(() => path)]);
    if ((await lstat(path).catch(ignoring("ENOENT", "ENOTDIR")))?.isDirectory()) await emptyDirectory(path, signal);
    await rm(path, { recursive: true, force: true }).catch(ignoring("ENOTDIR"));
    for (const name of names) {
      await this.#replaced.erase(name);
      for (const records of Object.values(this.#records)) {
        for await (const [nested] of records.below(name)) await records.remove(nested);
        await records.remove(name);
      }
    }
  }
}
