// Gives restic a directory for its cache and its unfinished packs. Without a cache, restic asks the target for each
// directory of each snapshot. The directory lasts only as long as the work, and gives way when its disk or the memory
// runs short.

import { randomUUID } from "node:crypto";
import { readdir, rm, statfs } from "node:fs/promises";
import { freemem } from "node:os";
import { join, resolve } from "node:path";
import { makeDirectories } from "../../base/host/index.ts";

/** Space that restic's cache leaves free on the disk. */
const diskReserveBytes = 512 * 1024 * 1024;
/** Memory that restic's cache leaves free when the disk has no space for it. */
const memoryReserveBytes = 128 * 1024 * 1024;
const pollMs = 100;
/** A place that ran short is passed over for this long, so the next try takes another. */
const avoidMs = 60 * 60_000;

export interface ScratchPlace {
  /** A directory that holds nothing else. */
  readonly open: () => Promise<string>;
  readonly isMemory: boolean;
}

export interface ScratchDirectory {
  readonly path: string;
  /** Aborted when the space runs short. */
  readonly crowded: AbortSignal;
  close(): Promise<void>;
}

export class Scratch {
  readonly #places: readonly ScratchPlace[];
  readonly #avoidedUntilMs = new Map<ScratchPlace, number>();
  /** By repository: the directory's name and its paths, while several calls share it. */
  readonly #kept = new Map<string, { readonly name: string; readonly paths: Set<string> }>();
  #swept: Promise<unknown> | undefined;

  /** `places`: the best first. */
  constructor(places: readonly ScratchPlace[]) {
    this.#places = places;
  }

  /** Lets the calls on this repository share one cache until `work` ends. */
  async keep<T>(repository: string, work: () => Promise<T>): Promise<T> {
    const kept = this.#kept.getOrInsertComputed(repository, () => ({ name: randomUUID(), paths: new Set<string>() }));
    try {
      return await work();
    } finally {
      this.#kept.delete(repository);
      for (const path of kept.paths) await remove(path);
    }
  }

  /**
   * Takes the first place with twice its reserve. `writtenBytes` may go to the same disk. Undefined: none has space.
   */
  async open(repository: string, writtenBytes = 0): Promise<ScratchDirectory | undefined> {
    this.#swept ??= Promise.allSettled(this.#places.map(sweep));
    await this.#swept;
    for (const place of this.#places) {
      if (performance.now() < (this.#avoidedUntilMs.get(place) ?? 0)) continue;
      const directory = await this.#openAt(place, repository, place.isMemory ? 0 : writtenBytes).catch(() => undefined);
      if (directory) return directory;
    }
    return undefined;
  }

  async #openAt(place: ScratchPlace, repository: string, writtenBytes: number): Promise<ScratchDirectory | undefined> {
    const root = await place.open();
    const reserveBytes = place.isMemory ? memoryReserveBytes : diskReserveBytes;
    await makeDirectories(root, 0o700);
    if ((await freeBytesOf(root, place)) - writtenBytes < 2 * reserveBytes) return undefined;
    const kept = this.#kept.get(repository);
    const path = resolve(root, kept?.name ?? randomUUID());
    await makeDirectories(path, 0o700);
    kept?.paths.add(path);
    const crowded = new AbortController();
    const look = async (): Promise<void> => {
      if ((await freeBytesOf(root, place)) >= reserveBytes) return;
      this.#avoidedUntilMs.set(place, performance.now() + avoidMs);
      crowded.abort();
    };
    const timer = setInterval(() => void look().catch(() => undefined), pollMs);
    const close = async (): Promise<void> => {
      clearInterval(timer);
      if (crowded.signal.aborted || !this.#kept.get(repository)?.paths.has(path)) await remove(path);
    };
    return { path, crowded: crowded.signal, close };
  }
}

/** Removes what an earlier daemon left. */
async function sweep(place: ScratchPlace): Promise<void> {
  const root = await place.open();
  for (const name of await readdir(root)) await remove(join(root, name));
}

async function freeBytesOf(path: string, { isMemory }: ScratchPlace): Promise<number> {
  const { bavail, bsize } = await statfs(path);
  return Math.min(bavail * bsize, isMemory ? freemem() : Number.POSITIVE_INFINITY);
}

function remove(path: string): Promise<void> {
  return rm(path, { recursive: true, force: true, maxRetries: 3 }).catch(() => undefined);
}
