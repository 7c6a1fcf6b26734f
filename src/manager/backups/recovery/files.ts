// Lists, downloads and restores single files of a snapshot. The leader reads the target, so only a restore needs a node.

import { newId, type Random, SwarmError, shellQuote } from "../../../base/index.ts";
import {
  encodeSavedFile,
  encodeSnapshot,
  encodeVolumeNode,
  type FoundFile,
  type RestoredFile,
  type SnapshotInfo,
} from "../../../docker/index.ts";
import type { Node } from "../../../gen/skep/v1/objects.ts";
import { type Repository, TransferStep } from "../../../gen/skep/v1/transfer.ts";
import {
  type ArchiveEvent,
  type BackupSnapshot,
  bytesOfPath,
  type FileRequest,
  type FileRestoreRequest,
  isCheckoutId,
  type ListingDepth,
  mayBeInexact,
  nodeName,
  nodeRepository,
  type Restic,
  type SavedFile,
  type SnapshotChoice,
  shortSnapshotId,
} from "../../../model/index.ts";
import type { View } from "../../../store/index.ts";
import { type Archives, requireSameIds, requireUnconverted, type TransferJobs } from "../../volumes/transfer/index.ts";
import { liveHome } from "./node.ts";
import type { PoolPoints, SnapshotReader } from "./pool-points.ts";
import { findSavedPath, notSaved } from "./saved-path.ts";

/** The length at which the lines of a listing are sent. */
const batchLength = 64 * 1024;

export interface SnapshotFilesModules {
  readonly archives: Pick<Archives, "follow" | "locks">;
  readonly store: View;
  readonly random: Random;
  readonly jobs: Pick<TransferJobs, "run">;
  readonly points: Pick<PoolPoints, "readerOf">;
  snapshotOf(volume: string, choice: SnapshotChoice, signal: AbortSignal): Promise<BackupSnapshot>;
  open(volume: string): { readonly restic: Restic; readonly repository: Repository };
}

export class SnapshotFiles {
  readonly #modules: SnapshotFilesModules;

  constructor(modules: SnapshotFilesModules) {
    this.#modules = modules;
  }

  /** Sends a line of JSON for each entry below the path. The result describes the path itself. */
  list(request: FileRequest, depth: ListingDepth, client: AbortSignal): AsyncIterable<ArchiveEvent<FoundFile>> {
    return this.#modules.archives.follow(async ({ signal, send }) => {
      const snapshot = await this.#snapshotOf(request, signal);
      let lines = "";
      const add = async (file: SavedFile): Promise<void> => {
        lines += `${JSON.stringify(encodeSavedFile(file))}\n`;
        if (lines.length < batchLength) return;
        await send(Buffer.from(lines));
        lines = "";
      };
      const { top } = await this.#find(request, snapshot, signal, depth === "none" ? undefined : { depth, add });
      if (lines !== "") await send(Buffer.from(lines));
      return { Snapshot: encodeSnapshot(snapshot), File: encodeSavedFile(top) };
    }, client);
  }

  /** Sends a file's content, or that of a directory as a tar archive. */
  download(request: FileRequest, client: AbortSignal): AsyncIterable<ArchiveEvent<SnapshotInfo>> {
    return this.#modules.archives.follow(async ({ signal, send, progress }) => {
      const snapshot = await this.#snapshotOf(request, signal);
      const exact =
        mayBeInexact(request.path) || snapshot.poolNodeId ? await this.#walk(request, snapshot, signal) : request.path;
      let doneBytes = 0;
      for await (const bytes of this.#readerOf(request, snapshot).readFile(exact, signal)) {
        doneBytes += bytes.length;
        progress("downloading", doneBytes, 0);
        await send(bytes);
      }
      return encodeSnapshot(snapshot);
    }, client);
  }

  /** Has the volume's home put a file or directory back in its place, while the tasks keep running. */
  restore(request: FileRestoreRequest, client: AbortSignal): AsyncIterable<ArchiveEvent<RestoredFile>> {
    const { archives, store, jobs, random } = this.#modules;
    const { volume, isDryRun } = request;
    return archives.follow(async ({ signal, progress }) => {
      const snapshot = await this.#snapshotOf(request, signal);
      const { top, exact } = await this.#find(request, snapshot, signal);
      const key = { volume, moveId: newId(random) };
      const entry = {
        path: bytesOfPath(exact),
        isDirectory: top.type === "directory",
        // A dry run sends no source, so it writes nothing. It only learns whether the path exists.
        mayReplace: request.mayReplace || isDryRun,
      };
      // With `poolNodeId`, the snapshot is a restore point on that node's disk, and not in the backup target.
      const target = snapshot.poolNodeId ? undefined : this.#modules.open(volume);
      const keyId = store.table("backup").get(volume)?.nodeKeyId;
      const source = {
        snapshotId: snapshot.id,
        ...(target ? { repository: nodeRepository(target.restic, target.repository, keyId) } : { pointOf: volume }),
      };
      return archives.locks.during([volume], async () => {
        const home = this.#homeOf(volume);
        const { idMapping } = await jobs.run(home.id, { ...key, step: TransferStep.CHECK }, signal);
        if (target) requireSameIds(snapshot.idMapping, idMapping, nodeName(home));
        const { hasFiles = false } = await jobs.run(
          home.id,
          {
            ...key,
            ...(!isDryRun && source),
            step: TransferStep.PUT_BACK,
            entry,
            onProgress: ({ doneBytes, totalBytes }) => progress("downloading", doneBytes, totalBytes),
          },
          signal,
        );
        // A move that began meanwhile may have copied the volume before the files were put back.
        const row = store.table("volume").get(volume);
        if (row?.move || row?.home !== home.id)
          throw new SwarmError("Aborted", `volume ${volume} began to move meanwhile: run the restore again`);
        const Node = encodeVolumeNode(home.id, store.table("node"));
        return { Snapshot: encodeSnapshot(snapshot), File: encodeSavedFile(top), Node, Replaces: hasFiles };
      });
    }, client);
  }

  #homeOf(volume: string): Node {
    const { store } = this.#modules;
    requireUnconverted(store, volume, volume);
    const row = store.table("volume").get(volume);
    if (row?.move) throw new SwarmError("FailedPrecondition", `volume ${volume} is being moved, backed up or restored`);
    const home = liveHome(store, row);
    if (home) return home;
    const text = `no running node has the data of ${volume}: restore the whole volume, or download the path with 'skep backup files'`;
    throw new SwarmError("FailedPrecondition", text);
  }

  /** Describes the path, and passes what it contains to `below`. Most paths need only one call of restic. */
  async #find(
    request: FileRequest,
    snapshot: BackupSnapshot,
    signal: AbortSignal,
    below?: { readonly depth: ListingDepth; readonly add: (file: SavedFile) => Promise<void> },
  ): Promise<{ readonly top: SavedFile; readonly exact: string }> {
    const { path } = request;
    const exact = mayBeInexact(path) ? await this.#walk(request, snapshot, signal) : path;
    const call = { signal, recurses: below?.depth === "all" };
    let top: SavedFile | undefined;
    for await (const file of this.#readerOf(request, snapshot).listFiles(exact, call)) {
      if (top) await below?.add(file);
      top ??= { ...file, path };
      if (!below) break;
    }
    if (top) return { top, exact };
    // The walk knows a better reason, if there is one.
    await this.#walk(request, snapshot, signal);
    throw notSaved(path, nameOf(request, snapshot));
  }

  /**
   * Finds the path's exact bytes by reading each directory on the way, because a name that is not UTF-8 cannot be typed
   * exactly.
   */
  #walk(request: FileRequest, snapshot: BackupSnapshot, signal: AbortSignal): Promise<string> {
    const entriesIn = (directory: string) => this.#readerOf(request, snapshot).listNames(directory, signal);
    return findSavedPath(request.path, nameOf(request, snapshot), entriesIn);
  }

  #readerOf({ volume }: FileRequest, snapshot: BackupSnapshot): SnapshotReader {
    if (snapshot.poolNodeId) return this.#modules.points.readerOf(volume, snapshot);
    const { restic, repository } = this.#modules.open(volume);
    return {
      listNames: (path, signal) => restic.listNames(repository, snapshot.id, path, signal),
      listFiles: (path, call) => restic.listFiles(repository, snapshot.id, path, call),
      readFile: (path, signal) => restic.readFile(repository, snapshot.id, path, signal),
    };
  }

  async #snapshotOf({ volume, choice }: FileRequest, signal: AbortSignal): Promise<BackupSnapshot> {
    const snapshot = await this.#modules.snapshotOf(volume, choice, signal);
    if (snapshot.kind === "files") return snapshot;
    const id = shortSnapshotId(snapshot.id);
    const command = `skep backup restore --stdout --snapshot ${id} ${shellQuote(volume)}`;
    const text = isCheckoutId(volume)
      ? `is one archive: unpack it with '${command} | tar -xi -C DIR'`
      : `is a database dump, and has no files: download it with '${command}'`;
    throw new SwarmError("FailedPrecondition", `the snapshot ${id} of ${volume} ${text}`);
  }
}

const nameOf = ({ volume }: FileRequest, { id }: BackupSnapshot): string =>
  `the snapshot ${shortSnapshotId(id)} of ${volume}`;
