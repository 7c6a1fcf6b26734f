// Builds a missing directory beside its place, and renames it when it is complete. It has nothing to merge, so it needs
// neither a rename for each file nor a record of pending changes.

import { hash } from "node:crypto";
import { hostname } from "node:os";
import { basename, dirname, join } from "node:path";
import type { SyncRequest } from "../storage.ts";
import { createdMode } from "./created.ts";
import { flushDirectory } from "./flush.ts";
import { birthOf, type PathRecords, type SyncRecord } from "./records.ts";
import type { Source } from "./source.ts";
import { onThread } from "./thread.ts";
import { Tree, temporaryPrefix } from "./tree.ts";

export class FirstSync {
  readonly #records: PathRecords<SyncRecord>;
  readonly #dataDirectory: string;

  constructor(records: PathRecords<SyncRecord>, dataDirectory: string) {
    this.#records = records;
    this.#dataDirectory = dataDirectory;
  }

  /**
   * Writes the project's files to a path that has never been synced. False: that has failed, or the path exists by now,
   * and nothing has changed.
   */
  async run(request: SyncRequest, files: Source): Promise<boolean> {
    const { path } = request;
    await this.removeUnfinished(path);
    if (await this.#build(request, files).catch(() => false)) {
      await flushDirectory(dirname(path));
      return true;
    }
    await this.#records.remove(path);
    await this.removeUnfinished(path);
    return false;
  }

  /** Removes what an interrupted run has left. */
  async removeUnfinished(path: string): Promise<void> {
    await onThread("removeExposedTree", await this.#temporaryPathOf(path));
  }

  async #build({ path, source, user: owner }: SyncRequest, files: Source): Promise<boolean> {
    const temporary = await this.#temporaryPathOf(path);
    await using tree = new Tree(temporary, owner, () => createdMode);
    const base = await tree.createFrom(files);
    await tree.flush();
    // The record tells later syncs what was written (`base`). It identifies the directory by its birth time, which the
    // rename keeps.
    await this.#records.write(path, { birth: await birthOf(temporary), base, pending: [], history: [], owner, source });
    const [isRenamed = false] = await onThread("replaceAll", `${dirname(path)}/`, [
      [basename(path), basename(temporary), undefined],
    ]);
    return isRenamed;
  }

  /** It differs for each node, because several may fill one path of a network file system. */
  async #temporaryPathOf(path: string): Promise<string> {
    const key = [hostname(), await birthOf(`${this.#dataDirectory}/.`), path].join("\0");
    return join(dirname(path), temporaryPrefix + hash("sha256", key).slice(0, 16));
  }
}
