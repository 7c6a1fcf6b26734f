// Carries out each method of `Restic` with as few calls of restic as possible. A call derives its key for half a second.

import { createHmac } from "node:crypto";
import { lstat, readFile, rename, rm, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { makeDirectories } from "../../base/host/index.ts";
import { isKind, SwarmError, tryParseJson } from "../../base/index.ts";
import type { Repository, UploadedSnapshot } from "../../gen/skep/v1/transfer.ts";
import {
  attachmentBytesMax,
  type BackupSnapshot,
  type BackupTarget,
  type CreatedRepository,
  type DraftPass,
  isVolumeRepository,
  type ListCall,
  nodeRepository,
  type PointCall,
  type Restic,
  type ResticCall,
  type RestoreCall,
  type SaveCall,
  type SavedDraft,
  type SavedFile,
  type SavedName,
  type SnapshotFacts,
} from "../../model/index.ts";
import { type Cause, hasFailedWith, ResticFailure } from "../failures.ts";
import {
  attachmentName,
  parseSavedFile,
  parseSavedNames,
  patternOf,
  snapshotPathOf,
  treeName,
  withPaths,
} from "../files.ts";
import {
  countOf,
  draftTag,
  fieldOf,
  flagsOf,
  isSnapshotId,
  parseDrafts,
  parseRetagged,
  parseSnapshots,
  tagsOf,
} from "../tags.ts";
import { type CallOptions, type Command, ResticCalls } from "./calls.ts";
import { restoreHoles } from "./holes.ts";
import { withLiveDirectory, withRestoreTarget } from "./mounts.ts";
import { type Invocation, sourceCommand } from "./process.ts";
import { featureSetting } from "./program.ts";
import { type LockOptions, RepositoryLocks } from "./repository-locks.ts";

const idsPerCall = 1_000;
/** The name of a stream's file in its snapshot. */
const streamName = "data";

export type HostResticOptions = CallOptions & LockOptions;

export class HostRestic implements Restic {
  readonly #calls: ResticCalls;
  readonly #locks: RepositoryLocks;

  constructor(options: HostResticOptions = {}) {
    this.#calls = new ResticCalls(options);
    this.#locks = new RepositoryLocks(this.#calls, options);
  }

  requireUsable(target: BackupTarget & { readonly name?: string }, signal: AbortSignal): Promise<void> {
    return this.#calls.requireUsable(target, signal);
  }

  nodePassword(recoveryKey: string, name: string): string {
    return createHmac("sha256", recoveryKey).update(`skep node password ${name}`).digest("hex");
  }

  async create(repository: Repository, signal: AbortSignal): Promise<CreatedRepository> {
    const isNew = await this.#calls.text({ repository, args: ["cat", "config"], isReadOnly: true, signal }).then(
      () => false,
      (error: unknown) => hasFailedWith(error, "noRepository") || Promise.reject(error),
    );
    if (isNew) await this.#calls.text({ repository, args: ["init"], signal });
    if (!isVolumeRepository(repository.name)) return { isNew, nodeKeyId: "" };
    const node = nodeRepository(this, repository);
    const known = isNew ? undefined : await this.#keyIdOf(node, signal);
    if (known !== undefined) return { isNew, nodeKeyId: known };
    const args = ["key", "add", "--user=node", "--host=skep"];
    const output = await this.#unlockedText({ repository, args, input: `${node.password}\n`, signal });
    return { isNew, nodeKeyId: /\b[0-9a-f]{64}\b/.exec(output)?.[0] ?? (await this.#keyIdOf(node, signal)) ?? "" };
  }

  async snapshots(repository: Repository, signal: AbortSignal): Promise<readonly BackupSnapshot[]> {
    return parseSnapshots(await this.#list(repository, signal));
  }

  /**
   * Saves the directory by its name, because `.` would lose its owner and its mode. `--force` reads every file: the
   * directory is a fresh copy with new inodes, and sizes and times alone would miss writes. A caller passes a `parent`
   * snapshot only if it knows that there were no such writes.
   */
  async saveDirectory(
    repository: Repository,
    path: string,
    facts: SnapshotFacts,
    call: SaveCall,
  ): Promise<UploadedSnapshot> {
    const reading = call.parent ? ["--ignore-inode", `--parent=${checkedId(call.parent.id)}`] : ["--force"];
    const args = [...reading, ...flagsOf(facts, call.parent ? [draftTag] : tagsOf(facts)), "--", basename(path)];
    const invocation = { repository, args, cwd: dirname(path), signal: call.signal };
    if (!call.attachment) return this.#save(invocation, call);
    // The file is new, so it never counts as one of the parent's unchanged files.
    const file = join(dirname(path), attachmentName);
    try {
      await writeFile(file, call.attachment, { mode: 0o600 });
      return await this.#save({ ...invocation, args: [...args, attachmentName] }, call);
    } finally {
      await rm(file, { force: true });
    }
  }

  /**
   * Uploads a file system snapshot. Each Btrfs snapshot has its own device number, so without the feature flag restic
   * would store every directory again.
   */
  async savePoint(
    repository: Repository,
    path: string,
    facts: SnapshotFacts,
    call: PointCall,
  ): Promise<UploadedSnapshot> {
    const { wrapper, ...reading } = readingInPlace(path, call, flagsOf(facts, tagsOf(facts)));
    const features = await featureSetting(await this.#calls.findProgram(), "device-id-for-hardlinks");
    return this.#save({ repository, ...reading, wrapper: [...features, ...wrapper], signal: call.signal }, call);
  }

  /** Saves a *draft*: a snapshot that does not count as a backup until `publishDraft` gives it a backup's tags. */
  saveDraft(repository: Repository, path: string, pass: DraftPass, call: ResticCall): Promise<SavedDraft> {
    const reading = readingInPlace(path, pass, flagsOf(pass, [draftTag]));
    return this.#save({ repository, ...reading, maySkipFiles: pass.isLive, signal: call.signal }, call);
  }

  /**
   * Retags a draft, and returns the backup's ID. restic does that by writing a new snapshot and deleting the draft. A
   * target may refuse the deletion, so the list of snapshots decides whether it worked.
   */
  async publishDraft(
    repository: Repository,
    draftId: string,
    facts: SnapshotFacts,
    signal: AbortSignal,
    { isOnlyDraft = false } = {},
  ): Promise<string> {
    const args = ["tag", "--json", ...tagsOf(facts).map((tag) => `--set=${tag}`), checkedId(draftId)];
    const [tagged] = await Promise.allSettled([this.#unlockedText({ repository, args, signal })]);
    const reported = tagged.status === "fulfilled" ? parseRetagged(tagged.value) : undefined;
    // The list costs a request for each snapshot.
    if (isOnlyDraft && reported !== undefined) return reported;
    const { ids, published } = parseDrafts(await this.#list(repository, signal), draftId);
    if (published === undefined)
      throw tagged.status === "rejected" ? tagged.reason : new ResticFailure("noSnapshot", repository);
    // The next prune tries again, and reports its failure.
    await this.#forget(repository, ids, signal).catch(() => undefined);
    return published;
  }

  withCache<T>({ name }: Repository, work: () => Promise<T>): Promise<T> {
    return this.#calls.withCache(name, work);
  }

  /** With plain `--stdin`, restic would save a broken stream as a success. */
  saveStream(
    repository: Repository,
    source: AsyncIterable<Uint8Array>,
    facts: SnapshotFacts,
    call: ResticCall,
  ): Promise<UploadedSnapshot> {
    const args = [
      "--force",
      ...flagsOf(facts, tagsOf(facts)),
      `--stdin-filename=${streamName}`,
      "--stdin-from-command",
      "--",
      ...sourceCommand,
    ];
    return this.#save({ repository, args, source, signal: call.signal }, call);
  }

  /**
   * Restores a directory, and returns the snapshot's attachment. A snapshot is untrusted, so it is restored beside
   * `path`, and is moved there only if it is a real directory, and not a symlink for example.
   */
  async restoreDirectory(
    repository: Repository,
    snapshotId: string,
    path: string,
    call: RestoreCall,
  ): Promise<string | undefined> {
    const target = `${path}.download`;
    const name = basename(path);
    // A prune may repack the data after restic has read the index, which looks like damage.
    await againAfter("damaged", async () => {
      await rm(target, { recursive: true, force: true });
      await makeDirectories(target, 0o700);
      await this.withCache(repository, () => this.#restore(repository, checkedId(snapshotId), target, call));
    });
    if (!(await lstat(join(target, name)).catch(() => undefined))?.isDirectory())
      throw new SwarmError(
        "FailedPrecondition",
        `snapshot ${snapshotId.slice(0, 8)} does not contain a volume's files`,
        { code: "bad-backup" },
      );
    await rename(join(target, name), path);
    const file = join(target, attachmentName);
    const stats = await lstat(file).catch(() => undefined);
    return stats?.isFile() && stats.size <= attachmentBytesMax ? readFile(file, "utf8") : undefined;
  }

  async *readStream(repository: Repository, snapshotId: string, signal: AbortSignal): AsyncIterable<Uint8Array> {
    yield* this.#calls.run({
      repository,
      args: ["dump", checkedId(snapshotId), `/${streamName}`],
      isReadOnly: true,
      signal,
    });
  }

  async listNames(
    repository: Repository,
    id: string,
    path: string,
    signal: AbortSignal,
  ): Promise<readonly SavedName[]> {
    const command = withPaths(["cat", "tree"], [`${checkedId(id)}:${snapshotPathOf(path)}`]);
    return parseSavedNames(tryParseJson(await this.#calls.text({ repository, ...command, isReadOnly: true, signal })));
  }

  async *listFiles(repository: Repository, snapshotId: string, path: string, call: ListCall): AsyncIterable<SavedFile> {
    const flags = ["--json", ...(call.recurses ? ["--recursive"] : [])];
    const command = withPaths(["ls", ...flags, checkedId(snapshotId)], [snapshotPathOf(path)]);
    for await (const message of this.#calls.messages({
      repository,
      ...command,
      isReadOnly: true,
      signal: call.signal,
    })) {
      const file = parseSavedFile(message, path);
      if (file) yield file;
    }
  }

  /** `ID:PARENT` makes the names in an archive start at the directory, instead of at the snapshot's root. */
  readFile(repository: Repository, snapshotId: string, path: string, signal: AbortSignal): AsyncIterable<Uint8Array> {
    const whole = snapshotPathOf(path);
    const command = withPaths(["dump"], [`${checkedId(snapshotId)}:${dirname(whole)}`, `/${basename(whole)}`]);
    return this.#calls.run({ repository, ...command, isReadOnly: true, signal });
  }

  /** Lists the snapshots afterwards, because restic's exit code does not tell of a refused deletion. */
  async forget(repository: Repository, snapshotIds: readonly string[], signal: AbortSignal): Promise<void> {
    await this.#forget(repository, snapshotIds, signal);
    const left = await this.#calls.text({ repository, args: ["list", "snapshots"], isReadOnly: true, signal });
    if (snapshotIds.some((id) => left.includes(id))) throw new ResticFailure("undeleted", repository);
  }

  async prune(repository: Repository, signal: AbortSignal, isExact = false): Promise<void> {
    await this.#forget(repository, parseDrafts(await this.#list(repository, signal)).ids, signal);
    const args = ["prune", "--quiet", ...(isExact ? ["--max-unused=0"] : [])];
    await this.#unlockedText({ repository, args, signal });
  }

  async storedBytes(repository: Repository, signal: AbortSignal): Promise<number> {
    const args = ["stats", "--mode=raw-data", "--json", "--quiet"];
    const [, bytes] =
      /"total_size":(\d+)/.exec(await this.#calls.text({ repository, args, isReadOnly: true, signal })) ?? [];
    if (bytes === undefined) throw new SwarmError("Unknown", "restic reported no size");
    return Number(bytes);
  }

  /** With its lock, a long check would keep every backup out. */
  async check(
    repository: Repository,
    subset: { part: number; parts: number } | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    const args = ["check", "--quiet", ...(subset ? [`--read-data-subset=${subset.part}/${subset.parts}`] : [])];
    await this.#calls.text({ repository, args, isReadOnly: true, signal });
  }

  interruptedRepositories(): Promise<readonly string[]> {
    return this.#locks.interruptedRepositories();
  }

  removeDeadLocks(repository: Repository, signal: AbortSignal): Promise<void> {
    return this.#locks.removeDeadLocks(repository, signal);
  }

  #unlockedText(invocation: Invocation): Promise<string> {
    return this.#locks.unlocked(invocation, (each) => this.#calls.text(each));
  }

  /** From 0.20 on, restic fails if a snapshot expires during the listing. */
  #list(repository: Repository, signal: AbortSignal): Promise<string> {
    const listing = { repository, args: ["snapshots", "--json"], isReadOnly: true, listsSnapshots: true, signal };
    return againAfter("noSnapshot", () => this.#calls.text(listing)).catch((error: unknown) => {
      // Callers take NotFound for a repository that does not exist, and so for "no backups".
      if (!hasFailedWith(error, "noSnapshot")) throw error;
      throw new SwarmError("Aborted", "snapshots were deleted while restic listed them: try again", { cause: error });
    });
  }

  async #forget(repository: Repository, snapshotIds: readonly string[], signal: AbortSignal): Promise<void> {
    for (let start = 0; start < snapshotIds.length; start += idsPerCall) {
      const args = ["forget", "--quiet", ...snapshotIds.slice(start, start + idsPerCall).map(checkedId)];
      await this.#unlockedText({ repository, args, signal });
    }
  }

  async #restore(repository: Repository, id: string, target: string, call: RestoreCall): Promise<void> {
    const { size, verifies, signal, onProgress } = call;
    const writtenBytes = size && Math.min(size.lengthBytes, size.diskBytesMax);
    const reading = (...args: string[]): Command => ({ repository, args, isReadOnly: true, writtenBytes, signal });
    if (size && size.lengthBytes > size.diskBytesMax) {
      const entries = this.#calls.messages(reading("ls", "--json", id));
      await restoreHoles(
        { entries, read: (path) => this.#calls.run(reading("dump", id, path)) },
        target,
        size.diskBytesMax,
      );
    }
    const flags = ["--json", "--sparse", ...(verifies ? ["--verify"] : []), `--target=${target}`];
    const args = ["restore", ...flags, id];
    const command = call.only ? withPaths([...args, "--include"], [patternOf(call.only)]) : withPaths(args, []);
    const wrapper = [...withRestoreTarget(target), ...(command.wrapper ?? [])];
    for await (const message of this.#calls.messages({ ...reading(), ...command, wrapper })) {
      const doneBytes = countOf(message, "bytes_restored") + countOf(message, "bytes_skipped");
      onProgress?.({ doneBytes, totalBytes: countOf(message, "total_bytes") });
    }
  }

  async #save(invocation: Invocation, { onProgress, parent }: SaveCall): Promise<SavedDraft> {
    const { repository, signal, args } = invocation;
    let saved: UploadedSnapshot | undefined;
    let skipped = 0;
    const save = async (each: Invocation): Promise<void> => {
      for await (const message of this.#calls.messages(each)) {
        const id = fieldOf(message, "snapshot_id");
        const bytes = countOf(message, "total_bytes_processed");
        if (isSnapshotId(id)) saved = { id, bytes, addedBytes: countOf(message, "data_added_packed") };
        else onProgress?.({ doneBytes: countOf(message, "bytes_done"), totalBytes: countOf(message, "total_bytes") });
        if (isSnapshotId(id)) skipped = countOf(message, "files_unmodified");
      }
      if (parent && skipped !== parent.unchangedFiles)
        throw new SwarmError("Unknown", `restic found ${skipped} unchanged files instead of ${parent.unchangedFiles}`);
    };
    try {
      await this.#locks.unlocked({ ...invocation, args: ["backup", "--json", ...args] }, save);
    } catch (error) {
      // With exit code 3, restic has saved a snapshot that lacks files.
      if (saved && invocation.maySkipFiles && hasFailedWith(error, "incomplete"))
        return { ...saved, isComplete: false };
      if (saved) await this.#forget(repository, [saved.id], signal).catch(() => undefined);
      throw error;
    }
    if (saved === undefined) throw new SwarmError("Unknown", "restic saved no snapshot");
    return { ...saved, isComplete: true };
  }

  /** Undefined: the password does not open the repository. */
  async #keyIdOf(repository: Repository, signal: AbortSignal): Promise<string | undefined> {
    try {
      const keys = tryParseJson(
        await this.#calls.text({ repository, args: ["key", "list", "--json"], isReadOnly: true, signal }),
      );
      const id = fieldOf(Array.isArray(keys) && keys.find((key) => fieldOf(key, "current") === true), "id");
      return isSnapshotId(id) ? id : "";
    } catch (error) {
      if (isKind(error, "PermissionDenied")) return undefined;
      throw error;
    }
  }
}

/** Reads a directory where it is. With a parent, restic skips the files that have kept their ctimes. */
function readingInPlace(path: string, pass: Pick<DraftPass, "parentId" | "attachment">, flags: readonly string[]) {
  const input = pass.attachment ?? "";
  const parent = pass.parentId === undefined ? ["--force"] : ["--no-scan", `--parent=${checkedId(pass.parentId)}`];
  const args = [...parent, ...flags, "--", treeName, ...(input ? [attachmentName] : [])];
  return { args, input, wrapper: withLiveDirectory(path) };
}

function checkedId(id: string): string {
  if (isSnapshotId(id)) return id;
  throw new SwarmError("InvalidArgument", `${JSON.stringify(id)} is not a valid snapshot ID`);
}

/** Repeats a read once. Reads take no lock, so another call may have deleted a file that the first one needed. */
function againAfter<T>(cause: Cause, read: () => Promise<T>): Promise<T> {
  return read().catch((error: unknown) => (hasFailedWith(error, cause) ? read() : Promise.reject(error)));
}
