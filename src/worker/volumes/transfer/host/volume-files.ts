// The files of volumes on this host.
//
// A move and a restore fill a *staging* volume, so that an interruption never leaves half of a copy under the volume's
// name. A backup that pauses its tasks fills one to keep the pause short, and any other packs the volume itself.
// Files are copied in *passes*. Each pass saves a listing of the tree in the transfer's *notes*, and the next one
// copies only what differs from that *base*.
//
// For example, a move:
//
// 1. `prepare` on the target says which pass its staging volume already holds.
// 2. `scan` on the source lists the tree, and says what has changed since that pass.
// 3. `send` and `receive` copy those files. `commit` flushes them, and only then records the pass.
// 4. Steps 2 and 3 repeat, for the last time with the tasks stopped. `digest` and `commit` then give digests to
//    compare.
// 5. `install` renames the target's older copy aside, and the staging tree into its place. It first writes a note, from
//    which `installed` can tell after a crash whether the rename has happened.

import { mkdirSync, renameSync } from "node:fs";
import { chmod, chown, readdir, rename, rm, stat } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { makeDirectories } from "../../../../base/host/index.ts";
import { SwarmError } from "../../../../base/index.ts";
import type { EngineVolume } from "../../../../engine/index.ts";
import { Quiesce, type SavedTree, SendScope, type TreeSize } from "../../../../gen/skep/v1/transfer.ts";
import { isBindDirectory } from "../../../../model/index.ts";
import type { ArchiveFacts, Installation, Step, StepResult, TransferKey, VolumeFiles, WhileStill } from "../files.ts";
import { hostCheckouts } from "./checkouts.ts";
import { hostDirectories } from "./directories.ts";
import { hostEntries } from "./entries.ts";
import { HostIncrements } from "./increments.ts";
import { inside } from "./jail.ts";
import {
  type Changes,
  compare,
  describe,
  digestOf,
  hashOf,
  list,
  listingName,
  measure,
  printDigestTo,
} from "./listing.ts";
import { canClone, copyAll, copyChanges, copySparse, type LocalPass } from "./local-copy.ts";
import { absent, flush, made, Notes, readNote, writeNote } from "./notes.ts";
import { addOtherNames } from "./placeholders.ts";
import { requirePrograms, run } from "./programs.ts";
import { freeBytesAt, whileRoomIsLeft } from "./room.ts";
import { receive, send } from "./rsync.ts";
import {
  commit,
  committedOf,
  empty,
  emptyDirectory,
  isEmpty,
  requireCommitted,
  setSparseParent,
  sparseParentOf,
  treePath,
  uncommit,
} from "./staging.ts";
import { pack, unpack } from "./tar.ts";

/** With less free space, a failed write is taken for a full disk. */
const fullBytes = 1024 * 1024;
/** Two changes of a file within one tick of the kernel's clock have the same ctime. */
const tickMs = 20;
const flushPeriodMs = 1_000;
/** The time to link the files of a set-aside copy into their stopped container. */
const linkMaxMs = 20_000;

/** Written before the rename. The copy is installed if the volume's directory has this inode. */
interface Installing {
  readonly pass: string;
  readonly aside: string;
  readonly inode: string;
}

export class HostVolumeFiles implements VolumeFiles {
  readonly directories = hostDirectories;
  readonly checkouts = hostCheckouts;
  readonly entries = hostEntries;
  readonly increments: HostIncrements;
  readonly #notes: Notes;

  /** The directories of the notes, on the disk and in memory. */
  constructor(directory: string, memoryDirectory: () => Promise<string>) {
    this.#notes = new Notes(directory, memoryDirectory);
    this.increments = new HostIncrements(this.#notes);
  }

  async check(volume: EngineVolume | undefined): Promise<void> {
    if (process.geteuid?.() !== 0)
      throw new SwarmError("FailedPrecondition", "its daemon must run as root to copy volumes");
    await requirePrograms();
    if (volume === undefined || (await stat(volume.mountpoint).catch(absent))) return;
    throw new SwarmError("FailedPrecondition", `its daemon cannot access the engine's directory ${volume.mountpoint}`);
  }

  async freeBytes(dataRoot: string): Promise<number | undefined> {
    return (await freeBytesAt(join(resolve("/", dataRoot), "volumes")).catch(() => undefined))?.bytes;
  }

  async prepare(staging: EngineVolume, { order, signal }: Step, like = staging): Promise<StepResult> {
    const tree = treePath(staging);
    await rm(join(this.#notes.durablePath(order), "installing"), { force: true });
    if (order.isFresh) await empty(staging, signal);
    const isNew = (await makeDirectories(tree)) !== undefined;
    if (isNew) await copyOwnerAndMode(like.mountpoint, tree);
    const committed = isNew ? undefined : await committedOf(staging, "any");
    const size = committed?.size ?? (await measure({ volume: tree, signal, isLive: false }));
    // An interrupted first pass left files whose content nobody knows.
    const pass = committed?.pass ?? ((await isEmpty(tree)) ? "" : "unknown");
    return { pass, size: { bytes: size.bytes, files: size.files }, free: await freeBytesAt(tree) };
  }

  scan({ mountpoint: volume }: EngineVolume, { order, signal }: Step): Promise<StepResult> {
    return this.#notes.use(order, async (notes) => {
      await dropOldListings(notes, order);
      const place = { volume, notes, signal, isLive: !order.isFinal };
      const { holeBytes, ...size } = await list(listingName(order.pass), place);
      if (!order.isFinal) await exposeLaterWrites(volume, signal);
      const runOf = (scope: SendScope) => ({ scope, hasHoles: holeBytes > 0, isMostlyHoles: holeBytes > size.bytes });
      if (order.base === "") {
        const changedBytes = await this.increments.spaceOfCopy(join(notes, listingName(order.pass)), size, {
          order,
          signal,
        });
        return { size, changedBytes, runs: [runOf(SendScope.TREE)] };
      }
      const changes = await changesSinceBase(notes, order, signal);
      return { size, changedBytes: changes.fileBytes, runs: scopesFor(changes).map(runOf) };
    });
  }

  /**
   * Makes one local pass from the volume into its staging copy, for a backup. `whileStill` runs the part for which the
   * writers are paused or stopped. A live pass only shortens that pause. A quiesced pass that has copied is
   * compared with the original by its digest.
   */
  async snapshot(
    { mountpoint: volume }: EngineVolume,
    staging: EngineVolume,
    step: Step,
    whileStill: WhileStill,
  ): Promise<StepResult> {
    const { order } = step;
    const copy = treePath(staging);
    const listing = listingName(order.pass);
    const isLive = order.quiesce === Quiesce.NONE;
    await uncommit(staging);
    const copyFirst = order.base === "" ? await this.#beginCopy(staging, step) : copyAll;
    const isSparse = (await sparseParentOf(staging)) !== undefined;
    // The engine flushes a container's state when it pauses it, and cannot resume it while that waits behind the copy.
    if (!isLive) await run(["sync", "--file-system", copy], { signal: step.signal });
    let startedMs = performance.now();
    const { size, notes, isUnchanged } = await whileStill(async (signal) => {
      const found = await this.#notes.use(order, async (notes) => {
        await dropOldListings(notes, order);
        const { bytes, files } = await list(
          listing,
          { volume, notes, signal, isLive },
          isLive ? [] : printDigestTo("digest"),
        );
        const changes = order.base === "" ? undefined : await changesSinceBase(notes, order, signal);
        if (isSparse && changes?.hasHardLinks)
          await addOtherNames(await baseListingOf(notes, order), join(notes, listing), signal);
        return { size: { bytes, files }, notes, changes, isUnchanged: changes?.files === 0 && changes.others === 0 };
      });
      // With `expectsIdle`, nothing is paused or copied. The earlier copy is used only if no file has changed since.
      if (order.expectsIdle) return found;
      const listedMs = performance.now();
      if (isLive) await exposeLaterWrites(volume, signal);
      // A pause needs no flush, so the estimate leaves it out.
      startedMs += performance.now() - listedMs;
      const copyWith = (bounded: AbortSignal): Promise<void> => {
        const pass = { directories: { volume, copy, notes: found.notes }, listing, isLive, signal: bounded };
        return found.changes ? copyChanges(found.changes, pass) : copyFirst(pass);
      };
      await whileRoomIsLeft(() => freeBytesAt(copy), copyWith, signal);
      return found;
    });
    if (isLive) return { size, isUnchanged, quiescedMs: Math.round(performance.now() - startedMs) };
    if (order.expectsIdle && !isUnchanged) return { size };
    const original = await hashOf(join(notes, "digest"), step.signal);
    const { digest } = await this.commit(staging, { ...step, order: { ...order, isFinal: true, size } });
    const incomplete = `the copy of volume ${order.volume} differs from the original: a process may still be writing to it`;
    return digest === original ? { size, isUnchanged } : { incomplete };
  }

  /**
   * Empties a staging copy, and chooses its first pass. If the node still has the listing of the previous backup, the
   * *parent*, the copy is sparse: it needs only the content of the files that have changed since.
   */
  async #beginCopy(staging: EngineVolume, { order, signal }: Step): Promise<(pass: LocalPass) => Promise<void>> {
    await emptyDirectory(treePath(staging), signal);
    const parentId = order.parents[order.volume];
    const trusted = await this.increments.trustedPath(order.volume, parentId);
    await setSparseParent(staging, trusted && parentId);
    return trusted ? (pass) => copySparse(trusted, pass) : copyAll;
  }

  async send({ mountpoint: volume }: EngineVolume, step: Step): Promise<StepResult> {
    const { order } = step;
    if (order.run === undefined) throw new SwarmError("InvalidArgument", "the request specifies no run");
    const notes = await this.#notes.use(order, (path) => Promise.resolve(path));
    return send({ volume, notes }, listingName(order.pass), order.run, step);
  }

  async digest({ mountpoint: volume }: EngineVolume, { order, signal }: Step): Promise<StepResult> {
    return { digest: await this.#notes.use(order, (notes) => digestOf("digest", { volume, notes, signal })) };
  }

  async receive(staging: EngineVolume, step: Step): Promise<StepResult> {
    await whileFlushing(staging, receive(treePath(staging), step), step.signal);
    return {};
  }

  async commit(staging: EngineVolume, { order, signal }: Step): Promise<StepResult> {
    const volume = treePath(staging);
    const [digest] = await Promise.all([
      order.isFinal ? this.#notes.use(order, (notes) => digestOf("staging-digest", { volume, notes, signal })) : "",
      run(["sync", "--file-system", volume], { signal }),
    ]);
    await commit(staging, { pass: order.pass, base: order.base, size: order.size });
    if (!order.isRestore) return { digest };
    const { bytes, files } = await measure({ volume, signal, isLive: false });
    return { digest, size: { bytes, files } };
  }

  async pack(volume: EngineVolume, facts: ArchiveFacts, step: Step): Promise<StepResult> {
    const { isSnapshot } = step.order;
    if (isSnapshot) await requireCommitted(volume, "whole");
    await pack(isSnapshot ? treePath(volume) : volume.mountpoint, facts, step);
    if (isSnapshot) await requireCommitted(volume, "whole");
    return {};
  }

  unpack(staging: EngineVolume, step: Step): Promise<StepResult & Partial<ArchiveFacts>> {
    return whileFlushing(staging, unpack(treePath(staging), step), step.signal);
  }

  async snapshotPath(staging: EngineVolume): Promise<string> {
    await requireCommitted(staging, "any");
    return treePath(staging);
  }

  async fill(
    staging: EngineVolume,
    write: (path: string, signal: AbortSignal) => Promise<void>,
    { order, signal }: Step,
  ): Promise<void> {
    await uncommit(staging);
    await emptyDirectory(treePath(staging), signal);
    const writing = whileRoomIsLeft(
      () => freeBytesAt(staging.mountpoint),
      (bounded) => write(treePath(staging), bounded),
      signal,
      order.tree?.diskBytes ?? order.size?.bytes,
    );
    await whileFlushing(staging, writing, signal);
  }

  room({ mountpoint }: EngineVolume): Promise<TreeSize | undefined> {
    return freeBytesAt(mountpoint).catch(() => undefined);
  }

  canClone(volume: EngineVolume, staging: EngineVolume, signal: AbortSignal): Promise<boolean> {
    return canClone(volume.mountpoint, dirname(staging.mountpoint), signal);
  }

  describe(volume: string, { order, signal }: Step): Promise<SavedTree> {
    return this.#notes.use(order, (notes) => describe("description", { volume, notes, signal, isLive: true }));
  }

  /**
   * Gives the changed files a new ctime, by setting their access time. xargs exits with 123 if a task has meanwhile
   * replaced some path.
   */
  touchChanged({ mountpoint: copy }: EngineVolume, { order, signal }: Step): Promise<void> {
    const names = ["--null", "--no-run-if-empty", `--arg-file=${inside.notes}/${listingName(order.pass)}.files`];
    const touch = ["touch", "-a", "--no-create", "--no-dereference"];
    return this.#notes.use(order, (notes) =>
      run(["xargs", ...names, ...touch], { directories: { copy, notes }, signal, tolerated: 123 }),
    );
  }

  /** Lets a container fill the staging volume through a mount, and then makes those files the staging tree. */
  async whileMountable(staging: EngineVolume, work: () => Promise<void>): Promise<void> {
    await copyOwnerAndMode(treePath(staging), staging.mountpoint);
    try {
      await work();
    } finally {
      renameSync(staging.mountpoint, treePath(staging));
      mkdirSync(staging.mountpoint);
    }
  }

  /**
   * Counts the volume's files, and those last written by `atMs`. find prints `n` for a newer file, and `o` otherwise.
   */
  async ages({ mountpoint: volume }: EngineVolume, atMs: number, signal: AbortSignal): Promise<StepResult["ages"]> {
    const ages = { all: 0, older: 0 };
    const print = ["(", "-newermt", `@${atMs / 1_000}`, "-printf", "n", "-o", "-printf", "o", ")"];
    // find ends with 1 when a task removes a file meanwhile.
    await run(["find", ".", "-type", "f", ...print], { directories: { volume }, signal, tolerated: 1 }, (chunk) => {
      ages.all += chunk.length;
      ages.older += chunk.toString().replaceAll("n", "").length;
    });
    return ages;
  }

  isEmpty({ mountpoint }: EngineVolume): Promise<boolean> {
    return isEmpty(mountpoint);
  }

  async erase({ name, mountpoint }: EngineVolume, staging: EngineVolume, signal: AbortSignal): Promise<void> {
    if (isBindDirectory(name)) await rename(mountpoint, treePath(staging));
    await emptyDirectory(isBindDirectory(name) ? treePath(staging) : mountpoint, signal);
    // Some file systems count the space as free only after a flush.
    await run(["sync", "--file-system", treePath(staging)], { signal });
  }

  async setAside({ mountpoint }: EngineVolume, aside: EngineVolume): Promise<void> {
    renameSync(mountpoint, aside.mountpoint);
    mkdirSync(mountpoint);
    await flush(dirname(aside.mountpoint));
  }

  /** Sets the files aside, and leaves hard links to them in the volume if that is possible. */
  async setAsideWithLinks(volume: EngineVolume, aside: EngineVolume): Promise<void> {
    // The engine deletes this directory with the volume, so unfinished links need no cleanup.
    const copy = dirname(volume.mountpoint);
    const options = { directories: { copy }, signal: AbortSignal.timeout(linkMaxMs) };
    const isLinked = await run(["cp", "-alfT", basename(volume.mountpoint), "links"], options).then(
      () => true,
      () => false,
    );
    if (!isLinked) return this.setAside(volume, aside);
    renameSync(volume.mountpoint, aside.mountpoint);
    renameSync(join(copy, "links"), volume.mountpoint);
    await flush(dirname(aside.mountpoint));
  }

  removeLinks({ mountpoint: copy }: EngineVolume, signal: AbortSignal): Promise<void> {
    return run(["find", ".", "!", "-type", "d", "-links", "+1", "-delete"], { directories: { copy }, signal });
  }

  /** Each entry is in one of the two directories at any time, so a second call finishes an interrupted one. */
  async merge({ mountpoint: from }: EngineVolume, { mountpoint: to }: EngineVolume): Promise<boolean> {
    const taken = new Set(await readdir(to, "latin1"));
    const names = await readdir(from, "latin1");
    if (names.some((name) => taken.has(name))) return false;
    const { uid, gid, mode } = await stat(from);
    await chown(to, uid, gid);
    await chmod(to, mode);
    const entry = (directory: string, name: string) =>
      Buffer.concat([Buffer.from(`${directory}/`), Buffer.from(name, "latin1")]);
    for (const name of names) await rename(entry(from, name), entry(to, name));
    for (const directory of [to, from]) await flush(directory);
    return true;
  }

  async install({ staging, target, aside }: Installation, { order, signal }: Step): Promise<void> {
    const committed = await committedOf(staging, "whole");
    if (committed === undefined)
      throw new SwarmError(
        "Aborted",
        `the data was not fully transferred to the temporary volume ${staging.name}: try again`,
      );
    const installing = { pass: committed.pass, aside: aside?.name ?? "", inode: await inodeOf(treePath(staging)) };
    await writeNote<Installing>(join(await made(this.#notes.durablePath(order)), "installing"), installing);
    signal.throwIfAborted();
    // Nothing may come between these renames, because the volume has no directory there.
    if (aside) renameSync(target.mountpoint, aside.mountpoint);
    try {
      renameSync(treePath(staging), target.mountpoint);
    } catch (error) {
      if (aside) renameSync(aside.mountpoint, target.mountpoint);
      throw error;
    }
    const directory = dirname(target.mountpoint);
    for (const each of [directory, dirname(directory), ...(aside ? [dirname(aside.mountpoint)] : [])])
      await flush(each);
  }

  async installed({ mountpoint }: EngineVolume, key: TransferKey): Promise<Installing | undefined> {
    const installing = await readNote<Installing>(join(this.#notes.durablePath(key), "installing"));
    return installing && installing.inode === (await inodeOf(mountpoint).catch(absent)) ? installing : undefined;
  }

  async discard(key: TransferKey, staging: EngineVolume | undefined, signal: AbortSignal): Promise<void> {
    await this.#notes.remove(key);
    if (staging) await empty(staging, signal);
  }

  async forgetAllBut(isKept: (moveId: string) => boolean): Promise<void> {
    await this.#notes.removeAllBut(isKept);
    await this.increments.sweep();
  }
}

async function dropOldListings(notes: string, { base }: Step["order"]): Promise<void> {
  for (const name of await readdir(notes)) {
    if (name.startsWith("listing") && name !== listingName(base)) await rm(join(notes, name));
  }
}

/** Lists the entries that changed since a pass. */
async function changesSinceBase(notes: string, order: Step["order"], signal: AbortSignal): Promise<Changes> {
  return compare(await baseListingOf(notes, order), join(notes, listingName(order.pass)), signal);
}

/** Without the base's listing, every entry counts as changed. */
async function baseListingOf(notes: string, { base }: Step["order"]): Promise<string> {
  const path = join(notes, listingName(base));
  return (await stat(path).catch(absent)) ? path : "/dev/null";
}

/** Gives the target the source's owner and mode. An archive need not have an entry for its top directory. */
async function copyOwnerAndMode(source: string, target: string): Promise<void> {
  const { uid, gid, mode } = await stat(source);
  await chown(target, uid, gid);
  await chmod(target, mode);
}

/** A removed entry changes its directory. Only a look at the whole tree finds all names of a hard link. */
function scopesFor({ files, others, hasHardLinks }: Changes): readonly SendScope[] {
  const structure = hasHardLinks ? [SendScope.TREE] : others > 0 ? [SendScope.FOLDERS] : [];
  return files > 0 ? [SendScope.FILES, ...structure] : structure;
}

/**
 * Makes each write from now on change a ctime. A write through a memory mapping does that only if its page is clean.
 * Some file systems keep whole seconds.
 */
async function exposeLaterWrites(volume: string, signal: AbortSignal): Promise<void> {
  const hasWholeSeconds = (await stat(volume, { bigint: true })).ctimeNs % 1_000_000_000n === 0n;
  await sleep(tickMs + (hasWholeSeconds ? 1_000 : 0), undefined, { signal });
  await run(["sync", "--file-system", volume], { signal });
}

/** Lets the disk write while bytes still arrive, so that little is left for the flush of COMMIT. */
async function whileFlushing<T>(staging: EngineVolume, writing: Promise<T>, signal: AbortSignal): Promise<T> {
  const written = new AbortController();
  const keepFlushing = async (): Promise<void> => {
    while (await sleep(flushPeriodMs, true, { signal: written.signal }).catch(() => false)) {
      await run(["sync", "--file-system", dirname(staging.mountpoint)], { signal });
    }
  };
  // A flush reports a write error only once, so its failure must fail the step.
  const ends = await Promise.allSettled([writing.finally(() => written.abort()), keepFlushing()]);
  await refuseFull(staging);
  for (const end of ends) if (end.status === "rejected") throw end.reason;
  return writing;
}

async function refuseFull({ mountpoint }: EngineVolume): Promise<void> {
  const { bytes, files } = await freeBytesAt(mountpoint);
  // `freeBytesAt` reports no free inode as 1, because 0 means that the file system has no such limit.
  if (bytes < fullBytes || files === 1) throw new SwarmError("ResourceExhausted", "its volume disk is full");
}

async function inodeOf(path: string): Promise<string> {
  return String((await stat(path, { bigint: true })).ino);
}
