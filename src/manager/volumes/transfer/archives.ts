// Runs the leader's side of volume backups and restores. They exist only in memory, so they end with the leadership, or
// when the client closes the response.
//
// A backup in `snapshot` mode reads a staging copy on the volume's own node. A restore consists of the steps PREPARE,
// UNPACK, COMMIT and INSTALL.

import { childController, listSome, newId, SwarmError, sleep, Upload, type UploadPiece } from "../../../base/index.ts";
import { NodeState } from "../../../gen/skep/v1/objects.ts";
import {
  type ArchiveEvent,
  type ArchiveRequest,
  type ArchiveResult,
  type BackupMode,
  type Conversion,
  type ExportRequest,
  isBindDirectory,
  isCopyLost,
  isDataSource,
  isDirectoryPath,
  type NodeVolumes,
  nodeName,
  parseCopyName,
  type VolumeArchives,
} from "../../../model/index.ts";
import { allPoints, isOpenPoint } from "../../../store/index.ts";
import { archiveSource } from "./archive-source.ts";
import { Backup } from "./backup.ts";
import { convertDirectory } from "./convert.ts";
import { requireUnconverted } from "./directory-restore.ts";
import { type ProgressReporter, streamEvents } from "./events.ts";
import { Export } from "./export.ts";
import { GroupRestore, type GroupRestoreModules } from "./group-restore.ts";
import { VolumeLocks } from "./locks.ts";
import { Restore, type RestoreOrder } from "./restore.ts";
import { requireHarmlessRestore, requireWholeBackup } from "./whole-volume.ts";

/** @limit Volumes: concurrent volume backups and restores */
const archivesMax = 32;
/** @limit Backups: time that a restore or a `volume backup` waits for the upload of a restore point */
const pointWaitMs = 10 * 60_000;
const pollMs = 200;

export interface ArchivesModules extends GroupRestoreModules {
  readonly volumes: Pick<NodeVolumes, "list">;
  readonly journal?: {
    recordOutcome<T>(kind: "backup" | "restore", ids: readonly string[], nodeId: string, work: Promise<T>): Promise<T>;
  };
}

export class Archives implements VolumeArchives {
  readonly #modules: ArchivesModules;
  readonly #uploads = new Map<string, Upload>();
  /** The volumes with a restore, or with a backup that is not live. */
  readonly locks = new VolumeLocks();
  #count = 0;

  constructor(modules: ArchivesModules) {
    this.#modules = modules;
  }

  async backup(request: ArchiveRequest, mode: BackupMode, signal: AbortSignal): Promise<AsyncIterable<ArchiveEvent>> {
    const { volume } = request;
    requireWholeBackup(this.#modules.store, volume);
    const nodeId = this.#nodeOf(request) ?? (await this.#onlyCopyOf(volume));
    const row = this.#modules.store.table("volume").get(volume);
    if (row?.home === nodeId && isCopyLost(row)) {
      const text = `the data of volume ${volume} is no longer on its home ${this.#modules.jobs.nameOf(nodeId)}`;
      throw new SwarmError("FailedPrecondition", `${text}: restore it, or specify a --node that has an older copy`);
    }
    if (row?.move && mode !== "live") {
      throw new SwarmError("FailedPrecondition", `volume ${volume} is being moved, backed up or restored`);
    }
    return this.follow(async (reporter) => {
      const run = (): Promise<ArchiveResult> =>
        this.recorded("backup", [volume], nodeId, new Backup(volume, nodeId, reporter, this.#modules).run(mode));
      const result = await (mode === "live" ? run() : this.#locked([volume], run, reporter.signal));
      this.#modules.log.info("volume backed up", {
        volume,
        node: this.#modules.jobs.nameOf(nodeId),
        mode,
        ...result.quiesced,
      });
      return result;
    }, signal);
  }

  export(request: ExportRequest, signal: AbortSignal): ReturnType<VolumeArchives["export"]> {
    const volumes = request.data.map(({ id }) => id);
    for (const volume of volumes) requireWholeBackup(this.#modules.store, volume);
    return this.follow(
      (reporter) => this.#locked(volumes, () => new Export(request, reporter, this.#modules).run(), reporter.signal),
      signal,
    );
  }

  restore(request: ArchiveRequest, totalBytes: number, signal: AbortSignal): ReturnType<VolumeArchives["restore"]> {
    const { volume } = request;
    requireUnconverted(this.#modules.store, volume);
    const nodeId = this.#nodeOf(request);
    if (nodeId === undefined) throw new SwarmError("InvalidArgument", `volume ${volume} has no home: specify a --node`);
    if (parseCopyName(volume))
      throw new SwarmError("InvalidArgument", `${volume} is reserved for Skep's internal copies`);
    requireHarmlessRestore(this.#modules.store, volume, nodeId);
    const id = newId(this.#modules.random);
    const upload = new Upload(this.#modules.clock);
    const source = archiveSource(upload, totalBytes, this.#modules);
    const restore = new Restore({ ...request, moveId: id, nodeId, source }, this.#modules);
    const work = (reporter: ProgressReporter): Promise<ArchiveResult> => {
      this.#uploads.set(id, upload);
      return this.#locked(
        [volume],
        () => this.recorded("restore", [volume], nodeId, restore.run(reporter)),
        reporter.signal,
      ).finally(() => {
        this.#uploads.delete(id);
        upload.close();
      });
    };
    return { id, events: explained(this.follow(work, signal), () => restore) };
  }

  /** A restore whose node and sources take some time to find. Several volumes succeed or fail together. */
  restoreFrom(
    find: (reporter: ProgressReporter) => Promise<readonly Omit<RestoreOrder, "moveId">[]>,
    signal: AbortSignal,
  ): AsyncIterable<ArchiveEvent> {
    let restore: Restore | GroupRestore | undefined;
    const work = async (reporter: ProgressReporter): Promise<ArchiveResult> => {
      const orders = (await find(reporter)).map((order) => ({ ...order, moveId: newId(this.#modules.random) }));
      for (const { volume, nodeId } of orders) requireHarmlessRestore(this.#modules.store, volume, nodeId);
      const [first, second] = orders;
      const begun = first && !second ? new Restore(first, this.#modules) : new GroupRestore(orders, this.#modules);
      restore = begun;
      const volumes = orders.map(({ volume }) => volume);
      return this.#locked(volumes, () => this.#recordedRestore(orders, begun.run(reporter)), reporter.signal);
    };
    return explained(this.follow(work, signal), () => restore);
  }

  /** One try of a restore that has no client. The caller discards the staging copies after the last try. */
  restoreTogether(orders: readonly RestoreOrder[], beforeInstall: () => Promise<void>, signal: AbortSignal) {
    for (const { volume, nodeId } of orders) requireHarmlessRestore(this.#modules.store, volume, nodeId);
    const restore = new GroupRestore(orders, this.#modules);
    const volumes = orders.map(({ volume }) => volume);
    const reporter = { signal, progress: () => {}, send: () => Promise.resolve() };
    return this.locks.during(volumes, () => this.#recordedRestore(orders, restore.attempt(reporter, beforeInstall)));
  }

  convert<T>(conversion: Conversion, commit: () => Promise<T>, signal: AbortSignal): AsyncIterable<ArchiveEvent<T>> {
    const ids = [conversion.directory, conversion.volume];
    return this.follow(
      (reporter) =>
        this.#locked(ids, () => convertDirectory(conversion, commit, reporter, this.#modules), reporter.signal),
      signal,
    );
  }

  /** A deploy leaves the upload of its restore point running. The next command must neither fail on it, nor remove its copy. */
  async untilPointsSaved(volumes: readonly string[], signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#modules;
    for (const endMs = clock.monotonic() + pointWaitMs; ; await sleep(clock, pollMs, signal)) {
      const open = allPoints(store).find((point) => isOpenPoint(point) && volumes.includes(point.volume));
      if (open === undefined) return;
      if (clock.monotonic() >= endMs)
        throw new SwarmError(
          "FailedPrecondition",
          `the restore point of ${open.volume} is still being uploaded: try again later`,
        );
    }
  }

  async #locked<T>(volumes: readonly string[], work: () => Promise<T>, signal: AbortSignal): Promise<T> {
    await this.untilPointsSaved(volumes, signal);
    return this.locks.during(volumes, work);
  }

  /** Adds the outcome of the work to the journal. */
  recorded<T>(kind: "backup" | "restore", ids: readonly string[], nodeId: string, work: Promise<T>): Promise<T> {
    return this.#modules.journal?.recordOutcome(kind, ids, nodeId, work) ?? work;
  }

  /** Records each volume with its own node. */
  async #recordedRestore<T>(orders: readonly RestoreOrder[], work: Promise<T>): Promise<T> {
    await Promise.all(orders.map(({ volume, nodeId }) => this.recorded("restore", [volume], nodeId, work)));
    return work;
  }

  write(id: string, piece: UploadPiece, signal: AbortSignal): Promise<number> {
    return this.#uploadOf(id).write(piece, signal);
  }

  end(id: string, length: number): void {
    this.#uploadOf(id).end(length);
  }

  /** Runs work that ends with its client or with the leadership. It counts as one of the backups and restores. */
  async *follow<Result>(
    work: (reporter: ProgressReporter) => Promise<Result>,
    client: AbortSignal,
  ): AsyncIterable<ArchiveEvent<Result>> {
    const { clock, signal: leadership } = this.#modules;
    if (this.#count >= archivesMax) {
      throw new SwarmError("ResourceExhausted", `${archivesMax} backups and restores are running: try again later`);
    }
    const lifetime = childController(client);
    const onLeadershipLost = (): void => lifetime.abort(new SwarmError("Unavailable", "the swarm's leader changed"));
    leadership.addEventListener("abort", onLeadershipLost, { once: true });
    this.#count += 1;
    try {
      yield* streamEvents(work, clock, lifetime.signal);
    } finally {
      this.#count -= 1;
      leadership.removeEventListener("abort", onLeadershipLost);
      lifetime.abort();
    }
  }

  /** Undefined: the request names no node, and the volume has no home in the swarm. */
  #nodeOf({ volume, nodeId, isNew }: ArchiveRequest): string | undefined {
    const { store } = this.#modules;
    // A *home* is the node that has the data. A directory needs one, unless it is restored before its first deploy.
    const mayLackHome = !isBindDirectory(volume) || (isNew && isDirectoryPath(volume) && isDataSource(volume));
    if (!mayLackHome && !store.table("volume").get(volume))
      throw new SwarmError("InvalidArgument", `${volume} is a bind mount without a home`);
    const node = store.table("node").get(nodeId ?? store.table("volume").get(volume)?.home ?? "");
    if (node?.status?.state !== NodeState.DOWN) return node?.id;
    const text = `node ${nodeName(node)} is down${nodeId ? "" : `, and it is the home of ${volume}: use --node to choose another node`}`;
    throw new SwarmError("FailedPrecondition", text);
  }

  /** Finds the copy to read. A volume with a row must not fall back to another copy, because that copy is older. */
  async #onlyCopyOf(volume: string): Promise<string> {
    const { store, volumes } = this.#modules;
    const answers = await volumes.list({ names: [volume] });
    const nodes = answers.filter(({ copies }) => copies?.length).map(({ node }) => node);
    const [only, ...others] = nodes;
    if (only === undefined) throw new SwarmError("NotFound", `no reachable node has a volume ${volume}`);
    const isSure = answers.every(({ copies }) => copies) && !store.table("volume").get(volume);
    if (others.length === 0 && isSure) return only.id;
    const names = listSome(nodes.map(nodeName).toSorted(), 10);
    throw new SwarmError("InvalidArgument", `volume ${volume} has no home: specify a --node that has it (${names})`);
  }

  #uploadOf(id: string): Upload {
    const upload = this.#uploads.get(id);
    if (upload) return upload;
    throw new SwarmError("NotFound", "no such restore: it has finished, or the swarm's leader changed");
  }
}

async function* explained(
  events: AsyncIterable<ArchiveEvent>,
  restore: () => Pick<Restore, "explain"> | undefined,
): AsyncIterable<ArchiveEvent> {
  try {
    yield* events;
  } catch (error) {
    throw restore()?.explain(error) ?? error;
  }
}
