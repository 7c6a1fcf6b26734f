// Keeps project files in the data directory. A copy gets its name only when it is complete and flushed.

import { chmod, lstat, readdir, rename } from "node:fs/promises";
import { join, resolve } from "node:path";
import { makeDirectories } from "../../../base/host/index.ts";
import { messageOf, SwarmError } from "../../../base/index.ts";
import { sentRootName } from "../../../model/index.ts";
import { Semaphore } from "../../tasks/semaphore.ts";
import type { Owner } from "../ownership.ts";
import type { FetchOptions, SentCopies } from "../storage.ts";
import { assemble } from "./assemble.ts";
import { ignoring } from "./entries.ts";
import { flushDirectory } from "./flush.ts";
import { type IndexedImage, layersName } from "./layers.ts";
import { NewCopy } from "./new-copy.ts";
import { keepPacks } from "./packed-copy.ts";
import { sharedCalls } from "./shared-calls.ts";
import { onThread } from "./thread.ts";
import { restoreModes, unpack } from "./unpack.ts";

/** The managers' images of project files. */
export interface SentFilesSource extends Pick<SentCopies, "otherVersions"> {
  open(imageId: string, signal: AbortSignal): Promise<SentImage>;
}

/** An archive ends with an error if its bytes are wrong. */
export type SentImage = IndexedImage | { readonly archive: AsyncIterable<Uint8Array> };

/**
 * Downloads of project files per node at a time.
 * More than one task can use, so that a large project does not block other stacks.
 */
const downloadsMax = 4;
/**
 * The mode of the directory around a copy. Any other mode shows that the copy's permissions were restricted as a whole
 * (it was *made private*), so its files have lost their own modes.
 */
const intactMode = 0o755;
/** A copy is named `HASH-UID-GID`. One that no container mounts stays packed, and is named `HASH-packs`. */
const packedSuffix = "-packs";
const never = new AbortController().signal;

export class HostSentCopies implements SentCopies {
  readonly #directory: string;
  readonly #source: SentFilesSource;
  readonly #downloads = new Semaphore(() => downloadsMax);
  /** By the image's hash. */
  readonly #locks = new Map<string, { readonly turns: Semaphore; users: number }>();

  constructor(directory: string, source: SentFilesSource) {
    this.#directory = resolve(directory);
    this.#source = source;
  }

  /**
   * Resolves with the path of the files, and downloads them if needed. Without `owner`, any copy of the image will do.
   */
  async provide(
    imageId: string,
    owner: Owner | undefined,
    signal: AbortSignal,
    options: FetchOptions = {},
  ): Promise<string> {
    const wanted = join(this.#directory, hashOf(imageId) + suffixOf(owner));
    return this.#locked(hashOf(imageId), signal, async () => {
      const found = (await this.#intactCopies(imageId, signal, options)).find((copy) => !owner || copy === wanted);
      return join(found ?? (await this.#fetch(imageId, owner, signal, options).catch(failure(signal))), sentRootName);
    });
  }

  async repair(imageId: string, signal: AbortSignal, options: FetchOptions = {}): Promise<void> {
    await this.#locked(hashOf(imageId), signal, () => this.#intactCopies(imageId, signal, options));
  }

  otherVersions(imageId: string, signal: AbortSignal): Promise<readonly string[]> {
    return this.#source.otherVersions(imageId, signal);
  }

  async keepOnly(keptIds: () => readonly string[]): Promise<void> {
    const kept = () => new Set(keptIds().map(hashOf));
    const keptBefore = kept();
    for (const name of await this.#names()) {
      const [hash = ""] = name.split(/[-.]/, 1);
      if (keptBefore.has(hash)) continue;
      await this.#locked(hash, never, async () => {
        if (kept().has(hash)) return;
        const work = this.#workPathOf(hash);
        await remove(work);
        // A crash must not leave half a copy under its name.
        await rename(join(this.#directory, name), work).catch(ignoring("ENOENT"));
        await remove(work);
      });
    }
  }

  /**
   * Lists the image's complete copies. It restores lost modes in place, because running containers have mounted them.
   */
  async #intactCopies(imageId: string, signal: AbortSignal, options: FetchOptions): Promise<readonly string[]> {
    const { turns = new Semaphore(() => 1) } = options;
    const prefix = `${hashOf(imageId)}-`;
    const names = (await this.#names()).filter((name) => name.startsWith(prefix));
    const copies: string[] = [];
    for (const copy of names.map((name) => join(this.#directory, name))) {
      const needed = copy.endsWith(packedSuffix) ? layersName : sentRootName;
      if (!(await lstat(join(copy, needed)).catch(ignoring("ENOENT")))) continue;
      copies.push(copy);
      if (((await lstat(copy)).mode & 0o777) === intactMode) continue;
      const restore = () => this.#downloads.run(0, () => this.#restoreModes(imageId, copy, signal), signal);
      await turns.run(0, restore, signal).catch(failure(signal));
      await chmod(copy, intactMode);
    }
    return copies;
  }

  async #restoreModes(imageId: string, directory: string, signal: AbortSignal): Promise<void> {
    const image = await this.#source.open(imageId, signal);
    // Only copies of archives were ever made private.
    if (!("archive" in image)) return;
    const copy = new NewCopy(directory, undefined);
    await restoreModes(image.archive, copy);
    await copy.flush();
  }

  /** Resolves with the directory of the new copy. */
  async #fetch(imageId: string, owner: Owner | undefined, signal: AbortSignal, options: FetchOptions): Promise<string> {
    const { turns = new Semaphore(() => 1), onProgress = () => {} } = options;
    const work = this.#workPathOf(hashOf(imageId));
    const copy = new NewCopy(work, owner);
    const download = async (): Promise<{ readonly suffix: string; readonly written: readonly string[] }> => {
      const image = await this.#source.open(imageId, signal);
      if ("archive" in image) {
        await unpack(image.archive, copy);
        return { suffix: suffixOf(owner), written: copy.names };
      }
      // With an owner, the files are unpacked for a container to mount. The copies of other versions (`others`) can
      // supply the unchanged ones.
      const [suffix, build] = owner ? [suffixOf(owner), assemble] : [packedSuffix, keepPacks];
      const others = (await this.#names()).flatMap((name) =>
        name.endsWith(suffix) ? join(this.#directory, name) : [],
      );
      return { suffix, written: await build(image, copy, others, onProgress) };
    };
    try {
      await remove(work);
      await makeDirectories(work, 0o700);
      await chmod(work, intactMode);
      const { suffix, written } = await turns.run(0, () => this.#downloads.run(0, download, signal), signal);
      // The task's other downloads go first, so that one flush covers them.
      await turns.run(1, () => Promise.resolve(), signal);
      await copy.flush(written);
      const path = join(this.#directory, hashOf(imageId) + suffix);
      await remove(path);
      await onThread("rename", work, path);
      await flushDirectory(this.#directory);
      return path;
    } catch (error) {
      await remove(work).catch(() => undefined);
      throw error;
    }
  }

  #locked<T>(hash: string, signal: AbortSignal, work: () => Promise<T>): Promise<T> {
    const lock = this.#locks.getOrInsertComputed(hash, () => ({ turns: new Semaphore(() => 1), users: 0 }));
    lock.users += 1;
    return lock.turns.run(0, work, signal).finally(() => {
      lock.users -= 1;
      if (lock.users === 0) this.#locks.delete(hash);
    });
  }

  #names(): Promise<readonly string[]> {
    return namesIn(this.#directory);
  }

  #workPathOf(hash: string): string {
    return join(this.#directory, `${hash}.unfinished`);
  }
}

/** For an engine behind a TCP address, which may belong to another host. */
export const remoteSentCopies: SentCopies = {
  provide: () =>
    Promise.reject(new SwarmError("Unimplemented", "a node with a remote engine cannot mount project files")),
  repair: () => Promise.resolve(),
  otherVersions: () => Promise.resolve([]),
  keepOnly: () => Promise.resolve(),
};

function failure(signal: AbortSignal): (error: unknown) => never {
  return (error) => {
    signal.throwIfAborted();
    throw new SwarmError("FailedPrecondition", `fetching the project files failed: ${messageOf(error)}`);
  };
}

const namesIn = sharedCalls(async (path) => (await readdir(path).catch(ignoring("ENOENT"))) ?? []);
const suffixOf = (owner: Owner | undefined): string => `-${owner?.uid ?? 0}-${owner?.gid ?? 0}`;
const hashOf = (imageId: string): string => imageId.slice(imageId.lastIndexOf(":") + 1);
const remove = (path: string): Promise<void> => onThread("removeTree", path);
