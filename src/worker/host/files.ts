// Looks at a directory on this host, and reads its size and its last write.

import { readFileSync, type Stats } from "node:fs";
import { lstat, opendir, readFile, realpath, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { SwarmError, wallTime } from "../../base/index.ts";
import type { CopyUsage } from "../../gen/skep/v1/copies.ts";
import { directoryMark, directoryPlaceholders } from "../../model/index.ts";
import type { HostSyncedDirectories } from "../project-files/host/directories.ts";
import { listFiles } from "../project-files/host/listing.ts";
import type { Inspected } from "../project-files/host/operations.ts";
import { onThread } from "../project-files/host/thread.ts";
import { Semaphore } from "../tasks/semaphore.ts";
import type { DirectoryFacts, HostFiles } from "../volumes/copies.ts";
import { type HostMount, isOnSharedFileSystem, mountsBelow } from "../volumes/file-systems.ts";
import { prepareOverlay } from "./overlay.ts";

/** Node has four threads for files, and the Raft log needs them too. */
const readsMax = 2;
/** A walk lets the other walks read after this many entries. */
const entriesPerTurn = 256;
/** For more paths than this, starting a thread is quicker than a trip through the pool for each system call. */
const singleLooksMax = 16;
/** Keeps every byte of a name that is not UTF-8. */
const encoding = "latin1";

export class RealFiles implements HostFiles {
  readonly dataDirectory: string | undefined;
  readonly prepareOverlay = prepareOverlay;
  readonly #reads = new Semaphore(() => readsMax);

  /** A directory on a file system that hangs takes one thread, however often the leader asks. */
  readonly #checks = new Map<string, Promise<DirectoryFacts | undefined>>();
  readonly #realPaths = new Map<string, Promise<string | undefined>>();
  readonly #syncChecks = new Map<string, Promise<DirectoryFacts["laid"]>>();

  readonly #synced: Pick<HostSyncedDirectories, "describe"> | undefined;
  /** Likewise, at most one `lookAll` has a thread. */
  #isInspecting = false;

  constructor(synced?: Pick<HostSyncedDirectories, "describe">, dataDirectory?: string) {
    this.#synced = synced;
    this.dataDirectory = dataDirectory;
  }

  /** Undefined: the path does not exist. `isBrief` skips a directory's comparison with its synced project files. */
  async look(path: string, isBrief = false): Promise<DirectoryFacts | undefined> {
    const links = await this.resolve(path);
    const facts =
      links && (await this.#once(this.#checks, path, () => factsOf(path, links.realPath).catch(goneIsUndefined)));
    return this.#withSyncState(path, facts, isBrief);
  }

  /** Whether a synced directory has only unmodified project files, apart from these directories inside it. */
  async isUnchangedApart(path: string, apart: readonly string[]): Promise<boolean> {
    const real = (await this.resolve(path))?.realPath ?? path;
    const inside = apart.map((each) => real + each.slice(path.length));
    return (await this.#synced?.describe(real, inside).catch(() => undefined))?.isUnchangedApart ?? false;
  }

  /**
   * `look` for many paths on one thread, or only `resolve` for those in `resolvedOnly`. The result may leave out any
   * path, which the caller then looks at by itself.
   */
  async lookAll(paths: readonly string[], resolvedOnly: ReadonlySet<string>, isBrief = false) {
    const found = new Map<string, Partial<DirectoryFacts> | undefined>();
    if (paths.length <= singleLooksMax || this.#isInspecting) return found;
    this.#isInspecting = true;
    // Each path comes with the number of names to list. One more than all placeholders shows whether it has content.
    const asked = paths.map((path) => [path, resolvedOnly.has(path) ? 0 : directoryPlaceholders.size + 1] as const);
    // A batch of its own, so that no sync hangs with it.
    const inspected = await onThread("inspectAll", "inspect/", asked).catch(() => []);
    this.#isInspecting = false;
    const mounts = mountInfo();
    for (const [path, each] of inspected) {
      if (each === undefined || resolvedOnly.has(path)) found.set(path, each && linksOf(path, each.realPath));
      else found.set(path, await this.#withSyncState(path, toFacts(path, each, mounts), isBrief));
    }
    return found;
  }

  /** Adds `laid`, the state of the project files that Skep has synced to the path. */
  async #withSyncState(path: string, facts: DirectoryFacts | undefined, isBrief: boolean) {
    if (facts === undefined || (isBrief && !facts.isFile)) return facts;
    const describe = async () => this.#synced?.describe(facts.realPath ?? path).catch(() => undefined);
    const laid = await this.#once(this.#syncChecks, path, describe);
    return laid ? { ...facts, laid } : facts;
  }

  async resolve(path: string): Promise<Pick<DirectoryFacts, "realPath"> | undefined> {
    // A check that hangs has a thread already.
    await this.#checks.get(path);
    const real = await this.#once(this.#realPaths, path, () => realpath(path).catch(goneIsUndefined));
    return real === undefined ? undefined : linksOf(path, real);
  }

  /** Shares one check between all callers that ask about the path meanwhile. The order -1 goes before the walks. */
  #once<T>(checks: Map<string, Promise<T>>, path: string, check: () => Promise<T>): Promise<T> {
    const answer =
      checks.get(path) ?? this.#reads.run(-1, check, new AbortController().signal).finally(() => checks.delete(path));
    checks.set(path, answer);
    return answer;
  }

  submounts(path: string): Promise<readonly HostMount[] | undefined> {
    const read = async (): Promise<readonly HostMount[] | undefined> => {
      const real = await realpath(path).catch(goneIsUndefined);
      return real === undefined ? undefined : mountsBelow(await readFile("/proc/self/mountinfo", "utf8"), real);
    };
    return this.#reads.run(-1, read, new AbortController().signal);
  }

  list(path: string): Promise<string[]> {
    return this.#reads.run(0, () => listFiles(path), new AbortController().signal);
  }

  async measure(path: string, signal: AbortSignal): Promise<CopyUsage | undefined> {
    const walk = new Walk(path);
    // The race ends the wait for a file system that hangs.
    const own = AbortSignal.any([signal]);
    const aborted = new Promise((resolve) => own.addEventListener("abort", resolve, { once: true }));
    await Promise.race([this.#run(walk, own), aborted]);
    return walk.usage;
  }

  async #run(walk: Walk, signal: AbortSignal): Promise<void> {
    const turns = walk.turns();
    try {
      while (!(await this.#reads.run(0, () => turns.next(), signal)).done);
    } catch {
      await turns.return();
    }
  }
}

/** For an engine behind a TCP address, which may belong to another host. */
export const remoteFiles: HostFiles = {
  look: () =>
    Promise.reject(new SwarmError("Unimplemented", "its engine is remote, so it cannot access bind mount directories")),
  measure: () => Promise.resolve(undefined),
};

const linksOf = (path: string, realPath: string): Pick<DirectoryFacts, "realPath"> =>
  realPath === path ? {} : { realPath };

async function factsOf(path: string, realPath = path): Promise<DirectoryFacts> {
  const stats = await stat(realPath, { bigint: true });
  if (!stats.isDirectory()) return toFacts(path, { realPath }, mountInfo());
  // A directory that the daemon may not read counts as content.
  const names = await firstNamesIn(realPath).catch(() => ["unreadable"]);
  return toFacts(path, { realPath, directory: { birthtimeNs: stats.birthtimeNs, ino: stats.ino, names } }, mountInfo());
}

function toFacts(path: string, { realPath, directory }: Inspected, mounts: string): DirectoryFacts {
  const facts = { isShared: isOnSharedFileSystem(mounts, realPath), ...linksOf(path, realPath) };
  if (directory === undefined) return { ...facts, isEmpty: false, isFile: true };
  const isEmpty = directory.names.length === 0;
  const hasOnlyPlaceholders = !isEmpty && directory.names.every((name) => directoryPlaceholders.has(name));
  return { ...facts, mark: directoryMark(directory), isEmpty, ...(hasOnlyPlaceholders && { hasOnlyPlaceholders }) };
}

/** The kernel has this text in memory. An asynchronous read would take a trip through the thread pool for each page. */
function mountInfo(): string {
  try {
    return readFileSync("/proc/self/mountinfo", "utf8");
  } catch {
    return "";
  }
}

/** Lists names until it finds one that is not a placeholder such as `.gitkeep`. */
async function firstNamesIn(directory: string): Promise<readonly string[]> {
  const names: string[] = [];
  for await (const { name } of await opendir(directory)) {
    names.push(name);
    if (!directoryPlaceholders.has(name)) break;
  }
  return names;
}

/** Follows no link below the root, and enters no other file system. */
class Walk {
  readonly #root: string;
  readonly #linked = new Set<number>();
  #bytes = 0;
  #diskBytes = 0;
  #files = 0;
  #newestMs = 0;
  #changedMs = 0;
  #directoryMs = 0;
  #state: "walking" | "missing" | "whole" = "walking";
  #hasGaps = false;
  #isAsCreated = false;

  constructor(root: string) {
    this.#root = root;
  }

  get usage(): CopyUsage | undefined {
    if (this.#state === "missing") return undefined;
    return {
      bytes: this.#bytes,
      diskBytes: this.#diskBytes,
      files: this.#files,
      lastWrite: this.#files > 0 ? wallTime(Math.floor(this.#newestMs)) : undefined,
      lastChange: this.#files > 0 ? wallTime(Math.floor(this.#changedMs)) : undefined,
      ...(this.#directoryMs > 0 && { lastDirectoryChange: wallTime(Math.floor(this.#directoryMs)) }),
      isPartial: this.#hasGaps || this.#state === "walking",
      ...(this.#isAsCreated && { isAsCreated: true }),
    };
  }

  async *turns(): AsyncGenerator<void, void> {
    const root = await stat(this.#root).catch(() => undefined);
    if (root === undefined) {
      this.#state = "missing";
      return;
    }
    const directories = root.isDirectory() ? [Buffer.from(this.#root).toString(encoding)] : [];
    if (!root.isDirectory()) this.#count(root);
    // A root that was only created, renamed or given an owner has lost nothing.
    else if (root.mtimeMs > root.birthtimeMs) this.#directoryMs = root.mtimeMs;
    this.#isAsCreated = root.isFile() && (await isAsCreated(this.#root, root));
    for (let directory = directories.pop(); directory !== undefined; directory = directories.pop()) {
      try {
        yield* this.#read(directory, root.dev, directories);
      } catch (error) {
        this.#hasGaps ||= !isGone(error);
      }
      yield;
    }
    this.#state = "whole";
  }

  async *#read(directory: string, device: number, directories: string[]): AsyncGenerator<void, void> {
    let entries = 0;
    for await (const { name } of await opendir(Buffer.from(directory, encoding), { encoding })) {
      const path = `${directory}/${name}`;
      const found = await lstat(Buffer.from(path, encoding)).catch(goneIsUndefined);
      if (found?.isDirectory() === false) this.#count(found);
      else if (found?.dev === device) {
        directories.push(path);
        this.#directoryMs = Math.max(this.#directoryMs, found.mtimeMs);
      }
      if (++entries % entriesPerTurn === 0) yield;
    }
  }

  #count({ nlink, ino, size, blocks, mtimeMs, ctimeMs }: Stats): void {
    if (nlink > 1 && this.#linked.has(ino)) return;
    if (nlink > 1) this.#linked.add(ino);
    this.#bytes += size;
    this.#diskBytes += blocks * 512;
    this.#files += 1;
    this.#newestMs = Math.max(this.#newestMs, mtimeMs);
    this.#changedMs = Math.max(this.#changedMs, ctimeMs);
  }
}

/** Writing a small file takes less than this, and starting a container takes more. */
const creationMs = 50;

/** Whether nobody has changed the file since it was created. */
async function isAsCreated(path: string, { birthtimeMs, ctimeMs }: Stats): Promise<boolean> {
  const directory = await stat(dirname(path)).catch(() => undefined);
  // Where the system has no times of birth, Node gives 0 or the ctime.
  return directory !== undefined && directory.birthtimeMs !== directory.ctimeMs && ctimeMs - birthtimeMs < creationMs;
}

function isGone(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return code === "ENOENT" || code === "ENOTDIR";
}

function goneIsUndefined(error: unknown): undefined {
  if (!isGone(error)) throw error;
  return undefined;
}
