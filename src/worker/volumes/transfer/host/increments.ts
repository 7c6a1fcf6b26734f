// Keeps the listings of each volume's last backup, so that the next backup reads only what has changed.
//
// A file is trusted if it was the same before the last flush and at the backup's moment. Its pages were then clean, so
// each later write gives it a new ctime. Without these listings, a backup reads every file.

import { appendFile, readdir, readFile, realpath, rename, rm, stat, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { isKind, SwarmError } from "../../../../base/index.ts";
import type { EngineVolume } from "../../../../engine/index.ts";
import type { TreeSize } from "../../../../gen/skep/v1/transfer.ts";
import { showsEveryWrite } from "../../file-systems.ts";
import type { Increments, SparseCopy, Step } from "../files.ts";
import { inside } from "./jail.ts";
import { compare, type Entry, encoding, entriesOf, listingName, selectFiles } from "./listing.ts";
import { absent, flush, made, type Notes, readNote, shortNameOf, writeNote } from "./notes.ts";
import { run } from "./programs.ts";
import { differingFiles, pickSample } from "./sample.ts";
import { emptyDirectory, requireCommitted, sidePath, sparseParentOf, treePath } from "./staging.ts";

/** The space of a directory or a link. */
const blockBytes = 4_096;
/**
 * Bounds the memory of the search for *lookalikes*: changed files that have kept their length and mtime, so that restic
 * would skip them. With more changed files, one is assumed to exist.
 */
const searchedMax = 100_000;
/** `all`: the listing at the backup's moment. A backup in place has none. */
const names = { note: "note", trusted: "trusted", all: "all" } as const;

/** Written last. */
interface Saved {
  readonly snapshotId: string;
  readonly mountpoint: string;
}

export class HostIncrements implements Increments {
  readonly #notes: Notes;

  constructor(notes: Notes) {
    this.#notes = notes;
  }

  async knows(volume: string, snapshotId: string | undefined): Promise<boolean> {
    return (await this.trustedPath(volume, snapshotId)) !== undefined;
  }

  /** The listing of a snapshot's trusted files. Undefined: the node does not know that snapshot. */
  async trustedPath(volume: string, snapshotId: string | undefined): Promise<string | undefined> {
    if (snapshotId === undefined) return undefined;
    const directory = this.#directoryOf(volume);
    const saved = await readNote<Saved>(join(directory, names.note));
    return saved?.snapshotId === snapshotId ? join(directory, names.trusted) : undefined;
  }

  /** The space that a staging copy of the listed volume takes. */
  async spaceOfCopy(listing: string, size: TreeSize, { order, signal }: Omit<Step, "pipe">): Promise<number> {
    const trusted = await this.trustedPath(order.volume, order.parents[order.volume]);
    if (trusted === undefined) return size.bytes;
    try {
      const { files, fileBytes, others } = await compare(trusted, listing, signal);
      return Math.min(size.bytes, fileBytes + (files + others) * blockBytes);
    } catch (error) {
      if (signal.aborted || !isKind(error, "Unknown")) throw error;
      // A damaged listing must not fail every later backup.
      await this.forget(order.volume);
      return size.bytes;
    }
  }

  /**
   * Describes a staging copy in which holes stand for the files that are unchanged since the *parent*, the last backup.
   */
  async sparseCopyOf(staging: EngineVolume, { order, signal }: Step): Promise<SparseCopy | undefined> {
    const parentId = await sparseParentOf(staging);
    if (parentId === undefined) return undefined;
    const { pass, size } = await requireCommitted(staging, "any");
    const trusted = await this.trustedPath(order.volume, parentId);
    if (trusted === undefined) throw new SwarmError("Aborted", "the listing of the last backup was removed");
    const notes = await this.#notes.use(order, (path) => Promise.resolve(path));
    const listings = [trusted, join(notes, listingName(pass))] as const;
    let unchangedFiles = 0;
    await selectFiles("unchanged", listings, signal, (files) => {
      unchangedFiles += files.length;
    });
    return {
      parentId,
      unchangedFiles,
      diskBytes: size?.bytes ?? 0,
      hasLookalikes: unchangedFiles > 0 && (await hasLookalikes(listings, signal)),
      withoutChanges: (work) => withoutChanges(staging, listings, work, signal),
    };
  }

  async remember(volume: EngineVolume, snapshotId: string, step: Step, staging?: EngineVolume): Promise<void> {
    const { order, signal } = step;
    await this.forget(order.volume);
    const mountpoint = await realpath(volume.mountpoint);
    if (!showsEveryWrite(await readFile("/proc/self/mountinfo", "utf8"), mountpoint)) return;
    const { base = "", pass } = staging ? await requireCommitted(staging, "any") : order;
    const notes = await this.#notes.use(order, (path) => Promise.resolve(path));
    const trusted = join(notes, names.trusted);
    const all = join(notes, listingName(pass));
    await writeFile(trusted, "");
    await selectFiles("unchanged", [join(notes, listingName(base)), all], signal, (files) =>
      appendFile(trusted, files.map(({ record }) => `${record}\0`).join(""), encoding),
    );
    const directory = await made(this.#directoryOf(order.volume));
    // A rename takes no space. It fails if the disk was so full that the notes are in memory.
    const keep = (path: string, name: string) => flush(path).then(() => rename(path, join(directory, name)));
    await keep(trusted, names.trusted);
    if (staging) await keep(all, names.all);
    await writeNote<Saved>(join(directory, names.note), { snapshotId, mountpoint });
  }

  async compareSample(copy: string, { order, signal }: Step): Promise<readonly string[]> {
    const directory = this.#directoryOf(order.volume);
    const saved = await readNote<Saved>(join(directory, names.note));
    if (saved?.snapshotId !== order.snapshotId || !(await stat(saved.mountpoint).catch(absent))) return [];
    const sample = await pickSample(join(directory, names.trusted), copy, signal).catch(absent);
    // A newer backup may have replaced the listing in the meantime.
    if (sample === undefined || !(await this.knows(order.volume, order.snapshotId))) return [];
    return this.#notes.use(order, (notes) => differingFiles(sample, { volume: saved.mountpoint, copy, notes }, signal));
  }

  forget(volume: string): Promise<void> {
    return remove(this.#directoryOf(volume));
  }

  /** Removes the listings of the volumes that are gone. */
  async sweep(): Promise<void> {
    for (const name of (await readdir(this.#notes.lastingPath).catch(absent)) ?? []) {
      const directory = join(this.#notes.lastingPath, name);
      const saved = await readNote<Saved>(join(directory, names.note));
      if (saved && !(await stat(saved.mountpoint).catch(() => undefined))) await remove(directory);
    }
  }

  #directoryOf(volume: string): string {
    return join(this.#notes.lastingPath, shortNameOf(volume));
  }
}

async function remove(directory: string): Promise<void> {
  await rm(join(directory, names.note), { force: true });
  await rm(directory, { recursive: true, force: true });
}

/** Whether a changed file may have the name, the length and the mtime of a file in the parent. */
async function hasLookalikes(listings: readonly [string, string], signal: AbortSignal): Promise<boolean> {
  const lookOf = ({ length, mtime, name }: Entry): string => `${length} ${mtime} ${name}`;
  const looks = new Set<string>();
  await selectFiles("changed", listings, signal, (files) => {
    if (looks.size <= searchedMax) for (const file of files) looks.add(lookOf(file));
  });
  if (looks.size === 0) return false;
  const all = join(dirname(listings[0]), names.all);
  if (looks.size > searchedMax || !(await stat(all).catch(absent))) return true;
  for await (const entries of entriesOf(all, signal)) if (entries.some((each) => looks.has(lookOf(each)))) return true;
  return false;
}

/** Shows `work` a second tree with hard links to the copy's unchanged files. */
async function withoutChanges<T>(
  staging: EngineVolume,
  [trusted, listing]: readonly [string, string],
  work: (path: string) => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  const tree = basename(treePath(staging));
  const side = sidePath(staging);
  const second = join(side, tree);
  await emptyDirectory(await made(side), signal);
  await run(["cp", "--archive", "--link", tree, basename(side)], { directories: { copy: dirname(side) }, signal });
  await compare(trusted, listing, signal);
  const changed = ["--null", "--no-run-if-empty", `--arg-file=${inside.notes}/${basename(listing)}.files`];
  await run(["xargs", ...changed, "rm"], { directories: { copy: second, notes: dirname(listing) }, signal });
  const value = await work(second);
  // The links would count in the next snapshot.
  await emptyDirectory(side, signal);
  return value;
}
