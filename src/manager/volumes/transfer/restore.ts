// Fills a staging copy from a backup. Only a complete, flushed copy replaces the volume, while its tasks are stopped.
// A user whose disk has no space for both may have the present files deleted first.

import { isKind, type Log, SwarmError, wallTime } from "../../../base/index.ts";
import { NodeState, type Task } from "../../../gen/skep/v1/objects.ts";
import { type TransferOrder, type TransferResult, TransferStep } from "../../../gen/skep/v1/transfer.ts";
import { HomeCopyState, type Volume } from "../../../gen/skep/v1/volume.ts";
import {
  type ArchiveResult,
  type BackupSnapshot,
  copyTransitions,
  isBindDirectory,
  isCopyLost,
  isGlobal,
  isOnNode,
  isWanted,
  namedCopyOn,
  nodeName,
} from "../../../model/index.ts";
import {
  copiesRowOf,
  hostnameWarnings,
  nodeNameById,
  parseSavedHostnames,
  raiseGeneration,
  specOf,
  type Transaction,
  type View,
  type Writer,
} from "../../../store/index.ts";
import { volumeUsers } from "../../control/index.ts";
import type { BackupModules } from "./backup.ts";
import { requireNoInnerWriter } from "./directory-restore.ts";
import type { ProgressReporter } from "./events.ts";
import type { TransferKey } from "./orders.ts";
import { restoreRoom } from "./restore-room.ts";

export interface RestoreModules extends BackupModules {
  readonly writer: Writer;
  readonly log: Log;
}

interface RestoreTarget {
  readonly volume: string;
  readonly nodeId: string;
  readonly isHomeOff?: boolean | undefined;
}

export interface RestoreOrder extends RestoreTarget {
  readonly moveId: string;
  readonly source: RestoreSource;
  /** The volume is new, and has the data of another. */
  readonly isCopy?: boolean;
  /** Runs in the transaction that records the restore. `aside`: the copy with the replaced files, or "". */
  readonly onRecord?: (tx: Transaction, aside: string) => void;
  /** Present: the volume's files are deleted first, unless this throws because the source would not come back. */
  readonly beforeErase?: ((staging: Staging, reporter: ProgressReporter) => Promise<void>) | undefined;
}

/** An archive, or a snapshot in the backup target. */
export interface RestoreSource {
  /** 0: unknown. */
  readonly totalBytes: number;
  /** Present: the source is one of the volume's own backups. */
  readonly snapshot?: BackupSnapshot | undefined;
  /** With `snapshot`: all of the volume's snapshots. */
  readonly listed?: readonly BackupSnapshot[] | undefined;
  /** Fills the empty staging copy. */
  fill(
    staging: Staging,
    reporter: ProgressReporter,
  ): Promise<Pick<TransferResult, "labels" | "replicaHostnames"> & { readonly warnings: readonly string[] }>;
  /** Throws if the copy must no longer replace the volume. */
  confirm?(): Promise<void>;
}

export interface Staging {
  readonly nodeId: string;
  /** Names the staging copy in a step. */
  readonly order: TransferKey & Pick<TransferOrder, "keptFree">;
  /** Throws unless the node's engine maps user ids in this way. */
  readonly requireIdMapping: (idMapping: string) => void;
}

type Filled = Awaited<ReturnType<RestoreSource["fill"]>> & Pick<TransferResult, "size" | "hasFiles">;
type Restored = Pick<Filled, "warnings"> & { readonly aside: string };

/** A copy that has the volume's name. No task uses it before `record` has made its node the home. */
export type Installed = Restored & { readonly record: (tx: Transaction) => void };

export class Restore {
  readonly #order: RestoreOrder;
  readonly #modules: RestoreModules;
  readonly #common: TransferKey & { readonly isRestore: true };
  #isInstalling = false;
  #isErasing = false;

  /** @throws SwarmError if the volume's data must not be replaced on that node */
  constructor(order: RestoreOrder, modules: RestoreModules) {
    this.#order = order;
    this.#modules = modules;
    this.#common = { volume: order.volume, moveId: order.moveId, isRestore: true };
    requireReplaceable(modules.store, order);
  }

  async run(reporter: ProgressReporter): Promise<ArchiveResult> {
    const { jobs, copier, log, signal: leadership } = this.#modules;
    const { volume, moveId, nodeId, beforeErase } = this.#order;
    try {
      const target = await this.#prepare(reporter.signal);
      const { aside, warnings } = await (beforeErase && target.hasFiles
        ? this.#overwrite(target, reporter)
        : this.#replace(target, reporter));
      log.info("volume restored", { volume, node: jobs.nameOf(nodeId), ...(aside && { previous: aside }) });
      return { nodeId, ...(aside && { aside }), warnings };
    } finally {
      await copier.discard({ volume, moveId, from: nodeId, to: nodeId }, leadership);
    }
  }

  /** Fills the staging copy of a group's member, and returns the step that gives it the volume's name. */
  async stage(reporter: ProgressReporter): Promise<() => Promise<Installed>> {
    const target = await this.#prepare(reporter.signal);
    // An earlier try with this ID has installed its copy, so the node only repeats its answer.
    const filled = target.isInstalled
      ? { labels: {}, hasFiles: false, size: undefined, warnings: [] }
      : await this.#fill(target, reporter);
    return () => this.#rename(filled, reporter.signal);
  }

  /** Adds to an error what has become of the data, if the node may already have the order to erase or to install. */
  explain(error: unknown): unknown {
    if (this.#isErasing && error instanceof SwarmError)
      return new SwarmError(
        error.kind,
        `${error.message}. The previous files may have been deleted: run the restore again`,
      );
    if (!this.#isInstalling || !isKind(error, "Unavailable")) return error;
    return new SwarmError("Unavailable", `${error.message}: the restore may or may not have happened`, {
      code: "outcome-unknown",
    });
  }

  #prepare(signal: AbortSignal): Promise<TransferResult> {
    return this.#modules.jobs.run(this.#order.nodeId, { ...this.#common, step: TransferStep.PREPARE }, signal);
  }

  async #replace(target: TransferResult, reporter: ProgressReporter): Promise<Restored> {
    const filled = await this.#fill(target, reporter);
    await this.#order.source.confirm?.();
    return this.whileStopped(() => this.#install(filled, reporter.signal), reporter);
  }

  /** Deletes the present files, and restores into their room. All that can refuse the restore comes before. */
  async #overwrite(target: TransferResult, reporter: ProgressReporter): Promise<Restored> {
    const { jobs, writer } = this.#modules;
    const { nodeId, source, beforeErase } = this.#order;
    const { signal } = reporter;
    const { size } = await jobs.run(nodeId, { ...this.#common, step: TransferStep.SCAN }, signal);
    this.#requireSpace({ ...target, size });
    await beforeErase?.(this.#stagingOf(target), reporter);
    await source.confirm?.();
    return this.whileStopped(async () => {
      await jobs.run(nodeId, { ...this.#common, step: TransferStep.CHECK, isFinal: true }, signal);
      this.#isErasing = true;
      await writer.update((tx) => this.#recordLoss(tx));
      await jobs.run(nodeId, { ...this.#common, step: TransferStep.ERASE }, signal);
      return this.#install(await this.#fill(await this.#prepare(signal), reporter), signal);
    }, reporter);
  }

  /** Fills and flushes the staging copy. `target`: the result of PREPARE. */
  async #fill(target: TransferResult, reporter: ProgressReporter): Promise<Filled> {
    const { jobs } = this.#modules;
    const { volume, nodeId, source, isCopy = false } = this.#order;
    const room = restoreRoom({ volume, node: jobs.nameOf(nodeId), bytes: source.totalBytes, isCopy }, target);
    this.#requireSpace(target);
    const { warnings, ...facts } = await source.fill(this.#stagingOf(target, room.keptFree), reporter);
    reporter.progress("flushing");
    const { size } = await jobs.run(nodeId, { ...this.#common, step: TransferStep.COMMIT }, reporter.signal);
    return { ...facts, size, hasFiles: target.hasFiles, warnings: [...warnings, ...room.warnings] };
  }

  #requireSpace(target: TransferResult): void {
    const { volume, nodeId, source } = this.#order;
    this.#modules.copier.checkFreeSpace({ volume, to: nodeId }, { bytes: source.totalBytes, files: 0 }, target);
  }

  #stagingOf(target: TransferResult, keptFree?: TransferOrder["keptFree"]): Staging {
    const { jobs } = this.#modules;
    const { nodeId } = this.#order;
    const requireIdMapping = (saved: string): void => requireSameIds(saved, target.idMapping, jobs.nameOf(nodeId));
    return { nodeId, order: { ...this.#common, keptFree }, requireIdMapping };
  }

  async whileStopped<T>(work: () => Promise<T>, { signal, progress }: ProgressReporter): Promise<T> {
    const { store, writer, moves } = this.#modules;
    if (successorOf(store, this.#order.volume)) await writer.update((tx) => this.#followSuccessor(tx));
    // Only tasks on the volume's *home*, the node with its current data, use it. Elsewhere there is nothing to stop.
    if (requireReplaceable(store, this.#order)?.home !== this.#order.nodeId) return work();
    // Clients show `stopping` as a short stop.
    progress(this.#order.beforeErase ? "preparing" : "stopping");
    return moves.quiesce(this.#order.volume, work, signal);
  }

  /**
   * Makes the node the home now, if a task starts there without its data. Only tasks on a home can be stopped for a
   * restore, and this task may need the data to finish its start.
   */
  #followSuccessor(tx: Transaction): void {
    const row = requireReplaceable(tx, this.#order);
    if (row === undefined || row.home === this.#order.nodeId || !successorOf(tx, row.id)) return;
    tx.put("volume", { ...this.#withHome(tx, row, false), warning: row.warning });
  }

  /** Installs the copy. Once the node has the order, a client that leaves changes nothing: the home must follow the data. */
  async #install(filled: Filled, signal: AbortSignal): Promise<Restored> {
    const installed = await this.#rename(filled, signal);
    await this.#modules.writer.update(installed.record);
    return installed;
  }

  async #rename(filled: Filled, signal: AbortSignal): Promise<Installed> {
    const { store, copier, writer, signal: leadership } = this.#modules;
    const { volume, nodeId } = this.#order;
    const { labels, size, hasFiles, replicaHostnames = "" } = filled;
    const hostnames = parseSavedHostnames(replicaHostnames);
    const warnings = [...filled.warnings, ...hostnameWarnings(store, volume, nodeId, hostnames)];
    if (hasFiles) await writer.update((tx) => this.#recordForeignCopy(tx));
    signal.throwIfAborted();
    this.#isInstalling = true;
    const aside = await copier.install(nodeId, { ...this.#common, labels }, leadership);
    return { aside, warnings, record: (tx) => this.#recordHome(tx, size, aside, hostnames) };
  }

  /** Lists the files that the node is about to set aside, unless the row knows them. */
  #recordForeignCopy(tx: Transaction): void {
    const { volume, nodeId } = this.#order;
    const row = tx.table("volume").get(volume);
    if (row === undefined || isBindDirectory(volume) || namedCopyOn(row, nodeId)) return;
    tx.put("volume", copyTransitions.copyFound(row, tx.table("node"), [nodeId], { state: "foreign" }));
  }

  /**
   * Gives the row a *mark*, or identifier of the home's copy, that no copy has. So no task starts on the emptied volume
   * if the restore breaks off.
   */
  #recordLoss(tx: Transaction): void {
    const { volume, nodeId, moveId: mark } = this.#order;
    const row = tx.table("volume").get(volume);
    if (row?.home === nodeId) tx.put("volume", { ...row, copy: { state: HomeCopyState.REPLACED, mark } });
  }

  /** Makes the node the volume's home. The restored copy is the data now, whatever other nodes have. */
  #recordHome(tx: Transaction, size: Filled["size"], aside: string, byService: Readonly<Record<string, string>>): void {
    const { volume: id, nodeId: home } = this.#order;
    const row = tx.table("volume").get(id) ?? this.#firstRow(tx);
    if (row.home !== home) requireReplaceable(tx, this.#order);
    const copy = { state: HomeCopyState.PRESENT, mark: "" };
    // `compose down` released the files that were there before, not these.
    const keptAt = row.keptAt && { ...row.keptAt, releasedAt: undefined };
    const homed = this.#withHome(tx, row, true);
    // No node lists its set-aside directories, so the row learns the name only now.
    const hasAside = isBindDirectory(id) && aside !== "";
    const listing = { of: "names", nodeId: home, names: [aside] } as const;
    const next = hasAside ? copyTransitions.copyExamined(homed, tx.table("node"), listing) : homed;
    const at = wallTime(this.#modules.clock.now());
    const restoredHostnames = Object.keys(byService).length > 0 ? { byService, at } : undefined;
    tx.put("volume", { ...next, copy, keptAt, restoredHostnames });
    const { snapshot, listed } = this.#order.source;
    raiseGeneration(tx, id, home, { snapshot, listed, diskBytes: size?.bytes });
    this.#order.onRecord?.(tx, aside);
  }

  /**
   * The row of a volume that has none yet. Replicas give a volume no home, so any other node may have a copy of their
   * files, and is listed as unexamined.
   */
  #firstRow(view: View): Volume {
    const { volume: id, nodeId } = this.#order;
    const nodes = view.table("node");
    const isReplicated = volumeUsers(view)
      .get(id)
      ?.every(({ service }) => !isGlobal(specOf(view, service)));
    const others = [...nodes.all()].flatMap((node) => (node.id !== nodeId && node.description?.engine ? node.id : []));
    const suspects = isReplicated && !isBindDirectory(id) ? others : [];
    return copyTransitions.copyFound(copiesRowOf(view, id), nodes, suspects, { state: "unexamined" });
  }

  #withHome(view: View, row: Volume, isInstalled: boolean): Volume {
    const { nodeId: to, source } = this.#order;
    // An archive has no time, so any write may be missing in it.
    const restoredMs = source.snapshot?.timeMs ?? 0;
    return copyTransitions.homeChanged(row, view.table("node"), { by: "restore", to, restoredMs, isInstalled });
  }
}

/**
 * The volume's row, unless its data must not be replaced on that node. Another home may lose its data only if no task can
 * run there. A node that is Down or removed may only be cut off, so the user must say that its host is off.
 */
export function requireReplaceable(view: View, { volume, nodeId, isHomeOff }: RestoreTarget): Volume | undefined {
  const row = view.table("volume").get(volume);
  if (row?.move) throw new SwarmError("FailedPrecondition", `volume ${volume} is being moved, backed up or restored`);
  requireNoInnerWriter(view, volume, nodeId);
  // With `skep.data=prefer`, a task may be about to start on another node. It would go on there, without the restore.
  const successor = successorOf(view, volume);
  if (successor && successor.nodeId !== nodeId) {
    const text = `a task that uses volume ${volume} is starting on ${nodeNameById(view, successor.nodeId)}, which becomes its home`;
    throw new SwarmError("FailedPrecondition", `${text}: restore it there, or scale its service to 0 first`);
  }
  const home = view.table("node").get(row?.home ?? "");
  // No other node loses data: the volume has no home, this node is its home, or the home's copy is lost already.
  if (!row?.home || row.home === nodeId || isCopyLost(row)) return row;
  if (home === undefined || home.status?.state === NodeState.DOWN) {
    if (isHomeOff) return row;
    const name = home ? nodeName(home) : row.hostname || row.home;
    const text = `${name} is the home of volume ${volume}, and may only be partitioned from the swarm. In that case its task is still accepting writes, which the restored volume will not contain`;
    throw new SwarmError("FailedPrecondition", `${text}. Power off ${name}, then confirm with --yes`, {
      code: "home-may-run",
    });
  }
  const text = `volume ${volume} is on ${nodeNameById(view, home.id)}: restore it there, or move it first`;
  throw new SwarmError("FailedPrecondition", text);
}

/** The task that starts on another node than the home, and takes the home along once it runs. */
export function successorOf(view: View, volume: string): Task | undefined {
  const task = view.table("task").get(view.table("volume").get(volume)?.successor ?? "");
  return task && isOnNode(task) && isWanted(task) ? task : undefined;
}

/** Throws unless a node's engine maps user ids as the engine of a backup did. */
export function requireSameIds(saved: string, present: string, node: string): void {
  if (saved === present) return;
  const ids = `${saved || "none"} in the backup, ${present || "none"} on ${node}`;
  throw new SwarmError("FailedPrecondition", `the engines map user ids differently (userns-remap): ${ids}`);
}
