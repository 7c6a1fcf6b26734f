// Keeps sent files in the data folder. A copy has its name only when it is complete and flushed, and never changes.

import { lstat, readdir, rename, rm } from "node:fs/promises";
import { join, resolve } from "node:path";
import { makeFolders } from "../../../base/host/index.js";
import { messageOf, SwarmError } from "../../../base/index.js";
import { sentRootName } from "../../../model/index.js";
import { Semaphore } from "../../tasks/semaphore.js";
import type { Owner, SentCopies } from "../project-files.js";
import { flush, unpack } from "./unpack.js";

/** The archive of an image with sent files. It ends with an error if its bytes are wrong. */
export type ReadSentFiles = (imageId: string, signal: AbortSignal) => AsyncIterable<Uint8Array>;

const unfinished = "unfinished";

export class HostSentCopies implements SentCopies {
  readonly #folder: string;
  readonly #read: ReadSentFiles;
  /** A manager allows a node only a few connections, and a removal must not meet a fetch. */
  readonly #turns = new Semaphore(() => 1);

  constructor(folder: string, read: ReadSentFiles) {
    this.#folder = resolve(folder);
    this.#read = read;
  }

  async provide(imageId: string, owner: Owner, signal: AbortSignal): Promise<string> {
    const copy = join(this.#folder, `${hashOf(imageId)}-${owner.uid}-${owner.gid}`);
    const path = join(copy, sentRootName);
    const fetch = async (): Promise<void> => {
      if (await lstat(path).catch(() => undefined)) return;
      const work = join(this.#folder, unfinished);
      try {
        for (const each of [work, copy]) await remove(each);
        await makeFolders(work, 0o700);
        await unpack(this.#read(imageId, signal), work, owner);
        await rename(work, copy);
        await flush(this.#folder);
      } catch (error) {
        await remove(work).catch(() => undefined);
        signal.throwIfAborted();
        throw new SwarmError("FailedPrecondition", `fetching the project's files failed: ${messageOf(error)}`);
      }
    };
    await this.#turns.run(0, fetch, signal);
    return path;
  }

  keepOnly(keptIds: () => readonly string[]): Promise<void> {
    const sweep = async (): Promise<void> => {
      const kept = new Set(keptIds().map(hashOf));
      const work = join(this.#folder, unfinished);
      await remove(work);
      for (const name of await readdir(this.#folder).catch(() => [])) {
        if (kept.has(name.split("-", 1)[0] ?? "")) continue;
        // A crash must not leave half a copy under its name.
        await rename(join(this.#folder, name), work);
        await remove(work);
      }
    };
    return this.#turns.run(1, sweep, new AbortController().signal);
  }
}

/** For an engine behind a TCP address, which may belong to another host. */
export const remoteSentCopies: SentCopies = {
  provide: () => Promise.reject(new SwarmError("Unimplemented", "its engine is remote, so it cannot mount sent files")),
  keepOnly: () => Promise.resolve(),
};

const hashOf = (imageId: string): string => imageId.slice(imageId.lastIndexOf(":") + 1);
const remove = (path: string): Promise<void> => rm(path, { recursive: true, force: true });
