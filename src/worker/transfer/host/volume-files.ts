// The files of volumes on this host. A staging volume has the copy in its folder `tree`, and the copy's state beside
// it. The daemon's own folder has the listings of a source, and a note about each installed copy.

import { createHash } from "node:crypto";
import { renameSync } from "node:fs";
import { chmod, mkdir, open, opendir, readdir, readFile, rename, rm, stat, statfs } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { SwarmError } from "../../../base/index.js";
import type { EngineVolume } from "../../../engine/index.js";
import { SendScope, type TreeSize } from "../../../gen/skep/v1/transfer.js";
import type { ArchiveFacts, Installation, Step, StepResult, TransferKey, VolumeFiles } from "../files.js";
import { type Changes, compare, digestOf, list, measure } from "./listing.js";
import { requirePrograms, run } from "./programs.js";
import { receive, send } from "./rsync.js";
import { pack, unpack } from "./tar.js";

/** With less free space, a failed write is taken for a full disk. */
const fullBytes = 1024 * 1024;
/** Two changes of a file within one tick of the kernel's clock have the same ctime. */
const tickMs = 20;
const flushPeriodMs = 1_000;

/** Written after a pass was flushed. */
interface Committed {
  readonly pass: string;
  readonly size?: TreeSize | undefined;
}

/** Written before the rename. The copy is installed if the volume's folder has this inode. */
interface Installing {
  readonly pass: string;
  readonly aside: string;
  readonly inode: string;
}

export class HostVolumeFiles implements VolumeFiles {
  readonly #folder: string;

  /** `folder` is made when it is needed. */
  constructor(folder: string) {
    this.#folder = resolve(folder);
  }

  async check(volume: EngineVolume | undefined): Promise<void> {
    if (process.geteuid?.() !== 0)
      throw new SwarmError("FailedPrecondition", "its daemon must be root to copy volumes");
    await requirePrograms();
    if (volume === undefined || (await stat(volume.mountpoint).catch(absent))) return;
    throw new SwarmError("FailedPrecondition", `its daemon cannot see the engine's folder ${volume.mountpoint}`);
  }

  async freeBytes(dataRoot: string): Promise<number | undefined> {
    return (await freeBytesAt(join(resolve("/", dataRoot), "volumes")).catch(() => undefined))?.bytes;
  }

  async prepare(staging: EngineVolume, { order, signal }: Step): Promise<StepResult> {
    const tree = treePath(staging);
    await chmod(staging.mountpoint, 0o700);
    await rm(join(this.#notesPath(order), "installing"), { force: true });
    if (order.isFresh) await empty(staging, signal);
    const isNew = (await mkdir(tree, { recursive: true })) !== undefined;
    const committed = isNew ? undefined : await readNote<Committed>(committedPath(staging));
    const size = committed?.size ?? (await measure({ cwd: tree, signal, isLive: false }));
    // An interrupted first pass left files whose content nobody knows.
    const pass = committed?.pass ?? ((await isEmpty(tree)) ? "" : "unknown");
    return { pass, size: { bytes: size.bytes, files: size.files }, free: await freeBytesAt(tree) };
  }

  async scan({ mountpoint: cwd }: EngineVolume, { order, signal }: Step): Promise<StepResult> {
    const notes = await this.#notes(order);
    const [listing, base] = [listingPath(notes, order.pass), listingPath(notes, order.base)];
    for (const name of await readdir(notes)) {
      if (name.startsWith("listing") && join(notes, name) !== base) await rm(join(notes, name));
    }
    const { holeBytes, ...size } = await list(listing, { cwd, signal, isLive: !order.isFinal });
    if (!order.isFinal) await exposeLaterWrites(cwd, signal);
    const runOf = (scope: SendScope) => ({ scope, hasHoles: holeBytes > 0, isMostlyHoles: holeBytes > size.bytes });
    if (order.base === "") return { size, changedBytes: size.bytes, runs: [runOf(SendScope.TREE)] };
    // Without the base's listing, every entry counts as changed.
    const changes = await compare((await stat(base).catch(absent)) ? base : "/dev/null", listing, signal);
    return { size, changedBytes: changes.fileBytes, runs: scopesFor(changes).map(runOf) };
  }

  async send({ mountpoint }: EngineVolume, step: Step): Promise<StepResult> {
    const { order } = step;
    if (order.run === undefined) throw new SwarmError("InvalidArgument", "the order names no run");
    return send(mountpoint, listingPath(await this.#notes(order), order.pass), order.run, step);
  }

  async digest({ mountpoint: cwd }: EngineVolume, { order, signal }: Step): Promise<StepResult> {
    return { digest: await digestOf(join(await this.#notes(order), "digest"), { cwd, signal }) };
  }

  async receive(staging: EngineVolume, step: Step): Promise<StepResult> {
    const configPath = join(await this.#notes(step.order), "rsyncd.conf");
    await whileFlushing(staging, receive(treePath(staging), configPath, step), step.signal);
    return {};
  }

  async commit(staging: EngineVolume, { order, signal }: Step): Promise<StepResult> {
    const place = { cwd: treePath(staging), signal };
    const [digest] = await Promise.all([
      order.isFinal ? digestOf(join(await this.#notes(order), "staging-digest"), place) : "",
      run(["sync", "--file-system", "."], place),
    ]);
    await writeNote<Committed>(committedPath(staging), { pass: order.pass, size: order.size });
    return { digest };
  }

  async pack(volume: EngineVolume, facts: ArchiveFacts, step: Step): Promise<StepResult> {
    const { isSnapshot } = step.order;
    if (isSnapshot) await requireSnapshot(volume);
    await pack(isSnapshot ? treePath(volume) : volume.mountpoint, facts, step);
    if (isSnapshot) await requireSnapshot(volume);
    return {};
  }

  unpack(staging: EngineVolume, step: Step): Promise<StepResult> {
    return whileFlushing(staging, unpack(treePath(staging), step), step.signal);
  }

  isEmpty({ mountpoint }: EngineVolume): Promise<boolean> {
    return isEmpty(mountpoint);
  }

  async setAside({ mountpoint }: EngineVolume, aside: EngineVolume): Promise<void> {
    await rename(mountpoint, aside.mountpoint);
    await flush(dirname(aside.mountpoint));
    await mkdir(mountpoint);
  }

  async install({ staging, target, aside }: Installation, { order, signal }: Step): Promise<void> {
    const committed = await readNote<Committed>(committedPath(staging));
    if (committed === undefined) throw new SwarmError("Aborted", `the staging copy ${staging.name} is incomplete`);
    const installing = { pass: committed.pass, aside: aside?.name ?? "", inode: await inodeOf(treePath(staging)) };
    await writeNote<Installing>(join(await this.#notes(order), "installing"), installing);
    signal.throwIfAborted();
    // Nothing may come between these renames, because the volume has no folder there.
    if (aside) renameSync(target.mountpoint, aside.mountpoint);
    try {
      renameSync(treePath(staging), target.mountpoint);
    } catch (error) {
      if (aside) renameSync(aside.mountpoint, target.mountpoint);
      throw error;
    }
    const folder = dirname(target.mountpoint);
    for (const each of [folder, dirname(folder), ...(aside ? [dirname(aside.mountpoint)] : [])]) await flush(each);
  }

  async installed({ mountpoint }: EngineVolume, key: TransferKey): Promise<Installing | undefined> {
    const installing = await readNote<Installing>(join(this.#notesPath(key), "installing"));
    return installing && installing.inode === (await inodeOf(mountpoint).catch(absent)) ? installing : undefined;
  }

  async discard(key: TransferKey, staging: EngineVolume | undefined, signal: AbortSignal): Promise<void> {
    await rm(this.#notesPath(key), { recursive: true, force: true });
    if (staging) await empty(staging, signal);
  }

  async forgetAllBut(isKept: (moveId: string) => boolean): Promise<void> {
    for (const name of (await readdir(this.#folder).catch(absent)) ?? []) {
      if (!isKept(name.slice(0, name.indexOf("-")))) await rm(join(this.#folder, name), { recursive: true });
    }
  }

  async #notes(key: TransferKey): Promise<string> {
    await mkdir(this.#notesPath(key), { recursive: true, mode: 0o700 });
    return this.#notesPath(key);
  }

  #notesPath({ moveId, volume }: TransferKey): string {
    return join(this.#folder, `${moveId}-${createHash("sha256").update(volume).digest("hex").slice(0, 16)}`);
  }
}

/** A removed entry changes its folder. Only a look at the whole tree finds all names of a hard link. */
function scopesFor({ files, others, hasHardLinks }: Changes): readonly SendScope[] {
  const structure = hasHardLinks ? [SendScope.TREE] : others > 0 ? [SendScope.FOLDERS] : [];
  return files > 0 ? [SendScope.FILES, ...structure] : structure;
}

/**
 * Makes each write from now on change a ctime. A write through a memory mapping does that only if its page is clean.
 * Some file systems keep whole seconds.
 */
async function exposeLaterWrites(cwd: string, signal: AbortSignal): Promise<void> {
  const hasWholeSeconds = (await stat(cwd, { bigint: true })).ctimeNs % 1_000_000_000n === 0n;
  await sleep(tickMs + (hasWholeSeconds ? 1_000 : 0), undefined, { signal });
  await run(["sync", "--file-system", "."], { cwd, signal });
}

/** A snapshot that was removed and made again is empty, and would give a valid archive without files. */
async function requireSnapshot(staging: EngineVolume): Promise<void> {
  if (await readNote<Committed>(committedPath(staging))) return;
  throw new SwarmError("Aborted", `the staging copy ${staging.name} was removed`);
}

/** Lets the disk write while bytes still arrive, so that little is left for the flush of COMMIT. */
async function whileFlushing<T>(staging: EngineVolume, writing: Promise<T>, signal: AbortSignal): Promise<T> {
  const written = new AbortController();
  const keepFlushing = async (): Promise<void> => {
    while (await sleep(flushPeriodMs, true, { signal: written.signal }).catch(() => false)) {
      await run(["sync", "--file-system", "."], { cwd: staging.mountpoint, signal });
    }
  };
  // A flush reports a write error only once, so its failure must fail the step.
  const ends = await Promise.allSettled([writing.finally(() => written.abort()), keepFlushing()]);
  await refuseFull(staging);
  for (const end of ends) if (end.status === "rejected") throw end.reason;
  return writing;
}

function treePath(staging: EngineVolume): string {
  return join(staging.mountpoint, "tree");
}

function committedPath(staging: EngineVolume): string {
  return join(staging.mountpoint, "committed");
}

function listingPath(notes: string, pass: string): string {
  return join(notes, `listing-${pass}`);
}

async function empty(staging: EngineVolume, signal: AbortSignal): Promise<void> {
  await rm(committedPath(staging), { force: true });
  await run(["rm", "-rf", "--one-file-system", "--", treePath(staging)], { signal });
}

async function isEmpty(path: string): Promise<boolean> {
  const folder = await opendir(path);
  try {
    return (await folder.read()) === null;
  } finally {
    await folder.close();
  }
}

async function freeBytesAt(path: string): Promise<TreeSize> {
  const { bavail, bsize, files, ffree } = await statfs(path);
  return { bytes: bavail * bsize, files: files > 0 ? Math.min(Math.max(1, ffree), Number.MAX_SAFE_INTEGER) : 0 };
}

async function refuseFull({ mountpoint }: EngineVolume): Promise<void> {
  const { bytes, files } = await freeBytesAt(mountpoint);
  if (bytes < fullBytes || files === 1) throw new SwarmError("ResourceExhausted", "the disk of its volumes is full");
}

async function inodeOf(path: string): Promise<string> {
  return String((await stat(path, { bigint: true })).ino);
}

/** Undefined also for a note that a crash cut short. */
async function readNote<Note>(path: string): Promise<Note | undefined> {
  const text = await readFile(path, "utf8").catch(absent);
  return text?.endsWith("\n") ? (JSON.parse(text) as Note) : undefined;
}

async function writeNote<Note>(path: string, note: Note): Promise<void> {
  const file = await open(path, "w", 0o600);
  try {
    await file.writeFile(`${JSON.stringify(note)}\n`);
    await file.sync();
  } finally {
    await file.close();
  }
}

async function flush(path: string): Promise<void> {
  const folder = await open(path, "r");
  try {
    await folder.sync();
  } finally {
    await folder.close();
  }
}

function absent(error: unknown): undefined {
  if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
  return undefined;
}
