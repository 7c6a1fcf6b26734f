// Stores what this node has done to each directory. The records outlive its membership, as the directories do.

import { lstat, open, readdir, readFile, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { makeFolders } from "../../../base/host/index.js";
import { tryParseJson } from "../../../base/index.js";
import { folderKey } from "../../../model/index.js";
import type { User } from "../ownership.js";
import { type Entry, ignoring } from "./entries.js";
import { flush } from "./flush.js";
import type { History } from "./history.js";

/** Format 6 has only the first three fields. */
export interface SyncRecord {
  /** Tells the directory from a later one at its path, such as a restored one. */
  readonly birth: string;
  readonly base: readonly (readonly [string, Entry])[];
  /** What an interrupted sync was about to write. */
  readonly pending: readonly (readonly [string, Entry])[];
  readonly path?: string;
  /** The copy that was synced last, if that left no conflict. */
  readonly source?: string | undefined;
  readonly owner?: User;
  readonly history?: History;
}

/** @limit Stacks: age at which a node forgets a synced directory that no longer exists */
const forgetAfterMs = 30 * 24 * 3_600_000;

export class PathRecords<T> {
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
  }

  read(path: string): Promise<T | undefined> {
    return readRecord(this.#fileOf(path));
  }

  async write(path: string, record: T): Promise<void> {
    const unfinished = `${this.#fileOf(path)}.tmp`;
    await makeFolders(this.#directory, 0o700);
    await using file = await open(unfinished, "w", 0o600);
    await file.writeFile(JSON.stringify({ ...record, path }));
    await file.sync();
    await rename(unfinished, this.#fileOf(path));
    await flush(this.#directory);
  }

  /** Removes the old records of deleted directories. */
  async prune(): Promise<void> {
    for (const name of (await readdir(this.#directory).catch(ignoring("ENOENT"))) ?? []) {
      const file = join(this.#directory, name);
      const isOld = async () => Date.now() - (await lstat(file)).mtimeMs > forgetAfterMs;
      const path =
        name.endsWith(".json") && (await isOld()) ? (await readRecord<{ path?: string }>(file))?.path : undefined;
      // A sync may have recreated the directory meanwhile.
      if (path && !(await lstat(path).catch(ignoring("ENOENT"))) && (await isOld())) await rm(file);
    }
  }

  #fileOf(path: string): string {
    return join(this.#directory, `${folderKey(path)}.json`);
  }
}

/** A file has none, because programs replace a file to change it. */
export async function birthOf(path: string): Promise<string> {
  const stats = await lstat(path, { bigint: true }).catch(ignoring("ENOENT"));
  return stats?.isDirectory() ? String(stats.birthtimeNs || stats.ino) : "";
}

async function readRecord<T>(file: string): Promise<T | undefined> {
  return tryParseJson((await readFile(file, "utf8").catch(ignoring("ENOENT"))) ?? "") as T | undefined;
}
