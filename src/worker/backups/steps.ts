// Runs the steps in which this node uploads to the backup target or downloads from it. The data does not pass through
// the leader.

import { isKind, type Log, listSome, messageOf, SwarmError } from "../../base/index.ts";
import type { Engine, EngineVolume, ExecProcess } from "../../engine/index.ts";
import type { Repository, TransferOrder, TreeSize, UploadedSnapshot } from "../../gen/skep/v1/transfer.ts";
import {
  AttachmentReader,
  attachmentHeadersOf,
  copyReserveBytes,
  hasSpareRoom,
  isBindDirectory,
  megabytes,
  type Restic,
  type RestoreCall,
  type SnapshotFacts,
  stackIn,
  stackLabel,
} from "../../model/index.ts";
import { taskIdOf, taskLabel } from "../container/names.ts";
import { type PauseModules, pastOwnPause } from "../volumes/past-pause.ts";
import type { ArchiveFacts, Bytes, Step, StepResult } from "../volumes/transfer/files.ts";
import {
  keepSyncStates,
  restoredLabelsOf,
  type SyncStateModules,
  storedStateOf,
  syncStatesOf,
} from "../volumes/transfer/sync-state.ts";
import { restorePaths, savePaths } from "./checkouts.ts";
import type { DumpLoader } from "./dump-loader.ts";
import { sizeChecked } from "./dump-size.ts";
import { InPlaceBackup, type InPlaceModules, lastPasses } from "./in-place.ts";
import { onParents, saveSparseCopy } from "./incremental.ts";

/** The end of a failed dump's error output that its message has. */
const complaintLengthMax = 300;

/** The commands in containers that are marked with an environment variable. */
export interface MarkedExecs {
  /** Records the command's process, so that `end` finds it even if it clears its environment. */
  track(variable: string, containerId: string, pid: number): Promise<void>;
  /** Ends the commands whose variable starts with this text, and all that they have started. */
  end(variable: string): Promise<void>;
}

export interface BackupStepsModules
  extends Omit<InPlaceModules, "restic" | "attachmentOf">,
    SyncStateModules,
    PauseModules {
  readonly nodeId: string;
  readonly execs?: MarkedExecs | undefined;
  readonly engine: Engine;
  readonly log: Log;
  readonly restic?: Restic | undefined;
  readonly loader?: DumpLoader | undefined;
}

/**
 * Runs `work` with a volume's directory in a restore point. Throws if the point was deleted meanwhile to free space.
 */
export type WithPoint = <T>(work: (path: string) => Promise<T>) => Promise<T>;

export class BackupSteps {
  readonly #modules: BackupStepsModules;
  #endingLeftOver: Promise<void> | undefined;

  constructor(modules: BackupStepsModules) {
    this.#modules = modules;
  }

  /** Ends the dumps that an earlier daemon left. */
  endLeftOverDumps(): void {
    this.#endingLeftOver = this.#endDumps("");
  }

  async check({ order, signal }: Step): Promise<void> {
    if (order.repository) await this.#restic().requireUsable(order.repository, signal);
  }

  async upload(volume: EngineVolume, staging: EngineVolume, archive: ArchiveFacts, step: Step): Promise<StepResult> {
    const { files } = this.#modules;
    const { order, signal } = step;
    const restic = this.#restic();
    const repository = repositoryOf(order);
    const path = await files.snapshotPath(staging);
    const [tree, sparse] = await Promise.all([
      files.describe(path, step),
      files.increments?.sparseCopyOf(staging, step),
    ]);
    const facts = { ...factsOf(order, "files", archive), tree: { ...tree, diskBytes: (sparse ?? tree).diskBytes } };
    const { attachment } = archive;
    // A sparse copy has only the changed files. restic takes the others from the previous snapshot.
    const saved = sparse?.unchangedFiles
      ? await onParents([order.volume], files, () =>
          saveSparseCopy(sparse, { restic, repository, path, facts, attachment }, step),
        )
      : await restic.saveDirectory(repository, path, facts, { ...step, attachment });
    try {
      // Check that the copy still exists. If a prune removed files before restic listed them, restic reports no error.
      await files.snapshotPath(staging);
    } catch (error) {
      await restic.forget(repository, [saved.id], signal);
      throw error;
    }
    await this.#remember(volume, saved.id, step, staging);
    return { saved };
  }

  async uploadPoint(withPoint: WithPoint, archive: ArchiveFacts, step: Step): Promise<StepResult> {
    const { order, signal } = step;
    const restic = this.#restic();
    const repository = repositoryOf(order);
    const facts = { ...factsOf(order, "files", archive), tree: order.tree };
    const parentId = order.parents[order.volume];
    let saved: UploadedSnapshot | undefined;
    await withPoint(async (path) => {
      const save = (parent?: string) =>
        restic.savePoint(repository, path, facts, { ...step, attachment: archive.attachment, parentId: parent });
      saved = await save(parentId).catch((error: unknown) => {
        const mayLackParent = isKind(error, "NotFound") || isKind(error, "FailedPrecondition");
        return parentId !== undefined && mayLackParent ? save() : Promise.reject(error);
      });
    }).catch(async (error: unknown) => {
      // restic may have found the deleted point empty.
      if (saved) await restic.forget(repository, [saved.id], signal);
      throw error;
    });
    return { saved };
  }

  /** Saves live volumes without a staging copy. Each result is a *draft*, which `publish` turns into a backup. */
  draft(volumes: readonly EngineVolume[], step: Step): Promise<StepResult> {
    const { repositories } = step.order;
    const live = volumes.map((volume, at) => ({ volume, repository: repositoryOf({ repository: repositories[at] }) }));
    const attachmentOf = async (volume: EngineVolume) => (await storedStateOf(volume, this.#modules)).attachment;
    return new InPlaceBackup(live, step, { ...this.#modules, restic: this.#restic(), attachmentOf }).run();
  }

  async publish(volume: EngineVolume, archive: ArchiveFacts, step: Step): Promise<StepResult> {
    const { order, signal } = step;
    const facts = { ...factsOf(order, "files", archive), tree: order.tree };
    const id = await this.#restic().publishDraft(repositoryOf(order), order.snapshotId, facts, signal);
    await this.#remember(volume, id, { ...step, order: { ...order, ...lastPasses } });
    return { saved: { id, bytes: 0, addedBytes: 0 } };
  }

  async dump(volume: EngineVolume | undefined, step: Step): Promise<StepResult> {
    const { order } = step;
    // By this label, `stack erase` spares the dumps of another stack that had a volume of the same name.
    const stack = stackIn(volume?.labels);
    const facts = factsOf(order, "dump", { labels: stack ? { [stackLabel]: stack } : {}, idMapping: "" });
    await this.#endingLeftOver;
    // A dump below `leastBytes` suggests lost data. It is not saved, and its size is reported instead.
    let shortBytes: number | undefined;
    const output = sizeChecked(this.#dumpOutput(step), order.dump?.leastBytes ?? 0, (bytes) => {
      shortBytes = bytes;
    });
    try {
      return { saved: await this.#restic().saveStream(repositoryOf(order), output, facts, step) };
    } catch (error) {
      if (shortBytes !== undefined) return { shortBytes };
      await this.#endDumps(order.moveId);
      throw error;
    }
  }

  /** Without a repository, the archives go to the leader. */
  async savePaths(step: Step): Promise<StepResult> {
    const { order } = step;
    const send = (archives: Bytes) => Array.fromAsync(step.pipe(archives)).then(() => undefined);
    if (!order.repository) return savePaths(step, this.#modules.files.checkouts, send);
    const { labels, attachment } = await syncStatesOf(order.paths?.names ?? [], this.#modules);
    const facts = factsOf(order, "dump", { labels, idMapping: "" });
    async function* withAttachment(archives: Bytes): Bytes {
      if (attachment) yield attachmentHeadersOf(attachment);
      yield* archives;
    }
    const save = (archives: Bytes) =>
      this.#restic().saveStream(repositoryOf(order), withAttachment(archives), facts, step);
    return savePaths(step, this.#modules.files.checkouts, save);
  }

  async restorePaths(step: Step): Promise<StepResult> {
    const reader = new AttachmentReader();
    // The reader picks up the sync state that precedes the first file, and ignores later passes over the archives.
    const read = () => this.#savedDump(step, (chunk) => reader.add(chunk));
    const result = await restorePaths(step, this.#modules.files.checkouts, read);
    await keepSyncStates(result.donePaths ?? [], { labels: step.order.labels, attachment: reader.text }, this.#modules);
    return result;
  }

  /** `verifies`: also compares the files with what the backup saw, and a sample with the live files. */
  async download(staging: EngineVolume, step: Step, verifies = false): Promise<StepResult> {
    const { files } = this.#modules;
    const { order, onProgress } = step;
    const restic = this.#restic();
    const repository = repositoryOf(order);
    let attachment: string | undefined;
    const restore = async (path: string, signal: AbortSignal): Promise<void> => {
      const size = spaceFor(order, await files.room(staging));
      attachment = await restic.restoreDirectory(repository, order.snapshotId, path, {
        size,
        verifies,
        ...(order.entry && { only: order.entry.path }),
        signal,
        onProgress,
      });
      if (verifies && order.tree && (await files.describe(path, step)).digest !== order.tree.digest)
        throw new SwarmError("FailedPrecondition", "the restored files differ from the files that were saved", {
          code: "bad-backup",
        });
      if (verifies) await this.#compareWithLiveFiles(path, { ...step, signal });
    };
    await files.fill(staging, restore, step);
    return { labels: restoredLabelsOf({ attachment }) };
  }

  /** Restores a dump by loading it into a temporary database whose files are in the staging copy. */
  async load(staging: EngineVolume, step: Step): Promise<StepResult> {
    const { files, loader } = this.#modules;
    const { load, volume } = step.order;
    if (load === undefined) throw new SwarmError("InvalidArgument", "the request specifies no load");
    if (!loader || !files.whileMountable) throw new SwarmError("Unimplemented", "it cannot load a dump");
    const read = (signal: AbortSignal): Bytes => this.#savedDump({ ...step, signal });
    let readOnly: readonly string[] = [];
    let written: readonly string[] = [];
    const write = async (path: string, signal: AbortSignal): Promise<void> => {
      const loadInto = async (copy: Parameters<DumpLoader["load"]>[1]): Promise<void> => {
        written = await loader.load({ ...load, readOnly }, copy, read, signal);
      };
      if (isBindDirectory(volume)) await loadInto({ Type: "bind", Source: path });
      // Only a mount of a volume gets its owner from the image.
      else await files.whileMountable?.(staging, () => loadInto({ Type: "volume", Source: staging.name }));
      if (await files.isEmpty({ ...staging, mountpoint: path }))
        throw new SwarmError("FailedPrecondition", `the load left no files in ${load.path}`, { code: "bad-backup" });
    };
    // Files that the load writes to the service's other volumes would be lost. So it is repeated with those volumes
    // read-only, until it writes to none. A database that needs them then fails.
    do {
      readOnly = [...readOnly, ...written];
      await files.fill(staging, write, step);
    } while (written.length > 0);
    return {};
  }

  /** `live`: the volume, if the snapshot is its dump. The loaded copy needs its owner, and about its space. */
  async testRestore(staging: EngineVolume, step: Step, live?: EngineVolume): Promise<StepResult> {
    const { files } = this.#modules;
    const tree = live ? await files.describe(live.mountpoint, step) : step.order.tree;
    const needed = { bytes: tree?.diskBytes ?? step.order.size?.bytes ?? 0, files: tree?.files ?? 0 };
    if (live) await files.prepare(staging, step, live);
    const free = await files.room(staging);
    if (free === undefined || hasSpareRoom(needed, free))
      return live ? this.load(staging, step) : this.download(staging, step, true);
    const text = `restoring ${megabytes(needed.bytes)} would leave its tasks too little of the ${megabytes(free.bytes)} that are free`;
    throw new SwarmError("ResourceExhausted", text);
  }

  async #compareWithLiveFiles(path: string, step: Step): Promise<void> {
    const { increments } = this.#modules.files;
    const differing = (await increments?.compareSample(path, step)) ?? [];
    if (differing.length === 0) return;
    // Otherwise each incremental backup would inherit the wrong content.
    await increments?.forget(step.order.volume);
    const names = listSome(
      differing.map((name) => JSON.stringify(name)),
      3,
    );
    throw new SwarmError(
      "FailedPrecondition",
      `the backup has the wrong content for ${names}: the live data differs, but has not been modified since. Run a new backup, which will read all files`,
      { code: "bad-backup" },
    );
  }

  /**
   * Keeps the volume's listing for the next incremental backup. This backup is saved already, so a failure is only
   * logged.
   */
  async #remember(volume: EngineVolume, snapshotId: string, step: Step, staging?: EngineVolume): Promise<void> {
    const { files, log } = this.#modules;
    await files.increments?.remember(volume, snapshotId, step, staging).catch((error: unknown) => {
      log.info("the next backup reads all files", { volume: volume.name, reason: messageOf(error) });
    });
  }

  /** A dump that nobody reads would keep its locks in the database. An empty `moveId` means all dumps of this node. */
  async #endDumps(moveId: string): Promise<void> {
    const { execs, log } = this.#modules;
    await execs?.end(this.#dumpVariable(moveId)).catch((error: unknown) => {
      // @log The dump may still hold locks in its database. Restart the service.
      log.warn("ending a failed dump failed", { error: messageOf(error) });
    });
  }

  /** If this fails, the variable still identifies the dump. */
  async #trackDump(moveId: string, containerId: string, command: ExecProcess): Promise<void> {
    const { execs, log } = this.#modules;
    try {
      const pid = execs && (await command.pid?.());
      if (pid) await execs?.track(this.#dumpVariable(moveId), containerId, pid);
    } catch (error) {
      log.debug("recording the process of a dump failed", { error: messageOf(error) });
    }
  }

  /** Marks the processes of a dump. Several nodes may share a host. */
  #dumpVariable(moveId: string): string {
    return `SKEP_DUMP=${this.#modules.nodeId}.${moveId}`;
  }

  async *#savedDump({ order, signal, onProgress }: Step, onChunk?: (chunk: Uint8Array) => void): Bytes {
    let doneBytes = 0;
    for await (const chunk of this.#restic().readStream(repositoryOf(order), order.snapshotId, signal)) {
      onChunk?.(chunk);
      yield chunk;
      doneBytes += chunk.length;
      onProgress?.({ doneBytes, totalBytes: 0 });
    }
  }

  /** Throws at the end unless the command succeeded. */
  async *#dumpOutput({ order, signal }: Step): Bytes {
    const { engine } = this.#modules;
    const { taskId = "", argv = [] } = order.dump ?? {};
    if (taskId === "" || argv.length === 0) throw new SwarmError("InvalidArgument", "the request specifies no dump");
    const exec = engine.exec?.bind(engine);
    if (exec === undefined) throw new SwarmError("Unimplemented", "its engine cannot run a dump");
    const container = (await engine.list({ [taskLabel]: "" }, signal)).find(
      (each) => ["running", "paused"].includes(each.state) && taskIdOf(each) === taskId,
    );
    if (container === undefined) throw new SwarmError("FailedPrecondition", `task ${taskId} is not running`);
    const config = {
      containerId: container.id,
      argv,
      env: [this.#dumpVariable(order.moveId)],
      user: "",
      dir: "",
      hasInput: false,
      terminal: undefined,
    };
    const command = await pastOwnPause(container.id, () => exec(config, signal), this.#modules, signal);
    await this.#trackDump(order.moveId, container.id, command);
    let complaint = "";
    for await (const { stream, payload } of command.output) {
      if (stream === "stdout") yield payload;
      else complaint = (complaint + Buffer.from(payload).toString()).slice(-complaintLengthMax);
    }
    const code = await command.exitCode();
    if (code === 0) return;
    const words =
      complaint.replace(/\p{Cc}+/gu, " ").trim() || (code >= 126 && code <= 127 ? "it could not be run" : "");
    throw new SwarmError("Unknown", `the dump command exited with code ${code}${words && `: ${words}`}`);
  }

  #restic(): Restic {
    const { restic } = this.#modules;
    if (restic === undefined) throw new SwarmError("Unimplemented", "it cannot run restic");
    return restic;
  }
}

/** The space for a restore: what the files took before, and a little of the spare room, which saves time. */
function spaceFor({ size, tree, keptFree }: TransferOrder, free: TreeSize | undefined): RestoreCall["size"] {
  if (size === undefined || free === undefined) return undefined;
  const roomBytes = free.bytes - Math.max(copyReserveBytes, keptFree?.bytes ?? 0);
  const diskBytes = tree?.diskBytes ?? (size.bytes <= roomBytes ? size.bytes : 0);
  return { lengthBytes: size.bytes, diskBytesMax: diskBytes + (roomBytes - diskBytes) / 20 };
}

function repositoryOf({ repository }: Pick<TransferOrder, "repository">): Repository {
  if (repository === undefined) throw new SwarmError("InvalidArgument", "the request specifies no repository");
  return repository;
}

function factsOf(
  { snapshot }: TransferOrder,
  kind: SnapshotFacts["kind"],
  { labels, idMapping }: ArchiveFacts,
): SnapshotFacts {
  if (snapshot === undefined) throw new SwarmError("InvalidArgument", "the request specifies no snapshot");
  return { kind, ...snapshot, labels, idMapping };
}
