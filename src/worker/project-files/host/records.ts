// Stores on the node which project files it has written into each directory, so that the next sync can tell them from a
// task's changes. The records survive `swarm leave`, as the directories do.

import { lstat, readdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { makeDirectories } from "../../../base/host/index.ts";
import { tryParseJson } from "../../../base/index.ts";
import { directoryKey } from "../../../model/index.ts";
import type { User } from "../ownership.ts";
import { type Entry, ignoring } from "./entries.ts";
import { flush, flushDirectory } from "./flush.ts";
import type { History } from "./history.ts";
import { sharedCalls } from "./shared-calls.ts";
import { onThread } from "./thread.ts";

/** The record of one synced directory. One that was stored in format 6 has only the first three fields. */
export interface SyncRecord {
  /** The directory's birth time. It tells the directory from a later one at its path, such as a restored one. */
  readonly birth: string;
  /** The files that the last sync wrote, by name. */
  readonly base: readonly (readonly [string, Entry])[];
  /** What an interrupted sync was about to write or remove. */
  readonly pending: readonly (readonly [string, Entry])[];
  readonly path?: string;
  /** Identifies the version of the project files that was synced last, if that left no conflict. */
  readonly source?: string | undefined;
  readonly owner?: User;
  /** Earlier versions of the files, by which a sync recognizes them in a restored directory. */
  readonly history?: History;
}

/** Age at which a node forgets a synced directory that no longer exists. */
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
    const write = () => onThread("writeText", unfinished, JSON.stringify({ ...record, path }));
    await write().catch(() => makeDirectories(this.#directory, 0o700).then(write));
    await flush(unfinished);
    await onThread("rename", unfinished, this.#fileOf(path));
    await flushDirectory(this.#directory);
  }

  remove(path: string): Promise<void> {
    return rm(this.#fileOf(path), { force: true });
  }

  /** Yields the records of all paths below this one. */
  async *below(path: string): AsyncIterable<readonly [path: string, record: T]> {
    for (const name of (await readdir(this.#directory).catch(ignoring("ENOENT"))) ?? []) {
      const file = join(this.#directory, name);
      const record = name.endsWith(".json") ? await readRecord<T & { path?: string }>(file) : undefined;
      if (record?.path?.startsWith(`${path}/`)) yield [record.path, record];
    }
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
    return join(this.#directory, `${directoryKey(path)}.json`);
  }
}

export const birthOf = (path: string): Promise<string> => onThread("birthOf", path);

const readText = sharedCalls((file) => readFile(file, "utf8").catch(ignoring("ENOENT")));

async function readRecord<T>(file: string): Promise<T | undefined> {
  const text = await readText(file);
  return text === undefined ? undefined : (tryParseJson(text) as T | undefined);
}
