// Fills a staging copy from an archive. Only a complete, flushed copy replaces the volume, while its tasks are stopped.

import { isKind, type Log, SwarmError } from "../../base/index.js";
import { NodeState } from "../../gen/skep/v1/objects.js";
import { type TransferResult, TransferStep } from "../../gen/skep/v1/transfer.js";
import { HomeCopyState, Volume } from "../../gen/skep/v1/volume.js";
import {
  type ArchiveResult,
  abandonedWith,
  archiveRefusal,
  isCopyLost,
  isOnNode,
  isWanted,
  nodeName,
  readArchiveHead,
} from "../../model/index.js";
import { requireWritable, type Transaction, type View, type Writer } from "../../store/index.js";
import type { BackupModules } from "./backup.js";
import type { ProgressReporter } from "./events.js";
import type { Order } from "./jobs.js";
import { Pipes } from "./pipes.js";
import type { Upload } from "./upload.js";

export interface RestoreModules extends BackupModules {
  readonly writer: Writer;
  readonly log: Log;
}

export interface RestoreOrder {
  readonly volume: string;
  readonly moveId: string;
  readonly nodeId: string;
  readonly upload: Upload;
  readonly totalBytes: number;
  readonly isHomeOff?: boolean;
}

export class Restore {
  readonly #order: RestoreOrder;
  readonly #modules: RestoreModules;
  readonly #common: Omit<Order, "step">;
  #isInstalling = false;

  /** @throws SwarmError if the volume's data must not be replaced on that node */
  constructor(order: RestoreOrder, modules: RestoreModules) {
    this.#order = order;
    this.#modules = modules;
    this.#common = { volume: order.volume, moveId: order.moveId, isRestore: true };
    requireWritable(modules.store, "volume", "restoring a volume");
    this.#checkedRow(modules.store);
  }

  async run(reporter: ProgressReporter): Promise<ArchiveResult> {
    const { jobs, copier, log, signal: leadership } = this.#modules;
    const { volume, moveId, nodeId } = this.#order;
    const { signal } = reporter;
    try {
      const target = await jobs.run(nodeId, { ...this.#common, step: TransferStep.PREPARE }, signal);
      copier.checkFreeSpace({ volume, to: nodeId }, { bytes: this.#order.totalBytes, files: 0 }, target);
      const archive = await this.#unpack(reporter);
      const head = readArchiveHead(this.#order.upload.head);
      const refusal = head && archiveRefusal(head);
      if (refusal) throw new SwarmError("InvalidArgument", refusal);
      if (archive.isVerified && archive.idMapping !== target.idMapping) {
        const ids = `${archive.idMapping || "none"} in the backup, ${target.idMapping || "none"} on ${jobs.nameOf(nodeId)}`;
        throw new SwarmError("FailedPrecondition", `the engines map user ids differently (userns-remap): ${ids}`);
      }
      reporter.progress("flushing");
      await jobs.run(nodeId, { ...this.#common, step: TransferStep.COMMIT }, signal);
      const aside = await this.#replace(archive.labels, reporter);
      log.info("volume restored", { volume, node: jobs.nameOf(nodeId), ...(aside && { previous: aside }) });
      const warnings = [
        ...(archive.isVerified ? [] : ["the archive is not from Skep and has no checksum, so damage may go unnoticed"]),
        ...(archive.incomplete === "" ? [] : [archive.incomplete]),
      ];
      return { nodeId, ...(aside && { aside }), warnings };
    } finally {
      await copier.discard({ volume, moveId, from: nodeId, to: nodeId }, leadership);
    }
  }

  /** A lost node or leadership leaves the outcome open once the node may have the order to install. */
  explain(error: unknown): unknown {
    if (!this.#isInstalling || !isKind(error, "Unavailable")) return error;
    return new SwarmError("Unavailable", `${error.message}: the restore may or may not have happened`, {
      code: "outcome-unknown",
    });
  }

  async #unpack({ signal, progress }: ProgressReporter): Promise<TransferResult> {
    const { jobs, clock } = this.#modules;
    const { nodeId, upload, totalBytes } = this.#order;
    const pipes = new Pipes(clock, signal);
    const pipe = pipes.open(() => upload.read((length) => progress("receiving", length, totalBytes), pipes.signal));
    return jobs
      .run(nodeId, { ...this.#common, step: TransferStep.UNPACK }, pipes.signal, pipe)
      .finally(() => pipes.close());
  }

  /** Once the node has the order, a client that leaves changes nothing: the home must follow the data. */
  async #replace(labels: TransferResult["labels"], { signal, progress }: ProgressReporter): Promise<string> {
    const { store, writer, moves, copier, signal: leadership } = this.#modules;
    const { volume, nodeId } = this.#order;
    const install = async (): Promise<string> => {
      signal.throwIfAborted();
      this.#isInstalling = true;
      const aside = await copier.install(nodeId, { ...this.#common, labels }, leadership);
      await writer.update((tx) => this.#recordHome(tx));
      return aside;
    };
    if (this.#checkedRow(store)?.home !== nodeId) return install();
    progress("stopping");
    return moves.quiesce(volume, install, signal);
  }

  /** The restored copy is the data now, whatever other nodes have. */
  #recordHome(tx: Transaction): void {
    const { volume: id, nodeId: home } = this.#order;
    const row = tx.table("volume").get(id) ?? Volume.fromPartial({ id });
    if (row.home !== home) this.#checkedRow(tx);
    const stale = [...new Set([...row.stale, ...row.unasked, row.home])].filter((each) => each !== "" && each !== home);
    const hostname = this.#modules.jobs.nameOf(home);
    const abandoned = row.home === home ? row.abandoned : abandonedWith(row, tx.table("node").get(row.home));
    const copy = { state: HomeCopyState.PRESENT, mark: "" };
    tx.put("volume", { ...row, ...verifiedFields, home, hostname, stale, abandoned, copy });
  }

  /**
   * Another home may lose its data only if no task can run there. A node that is Down or removed may only be cut off, so
   * the user must say that its host is off.
   */
  #checkedRow(view: View): Volume | undefined {
    const { volume, nodeId } = this.#order;
    const row = view.table("volume").get(volume);
    if (row?.move) throw new SwarmError("FailedPrecondition", `volume ${volume} is being moved, backed up or restored`);
    // Under `prefer`, a task may be about to start on another copy. It would go on there, and the restore would be lost.
    const successor = view.table("task").get(row?.successor ?? "");
    if (successor && isOnNode(successor) && isWanted(successor) && successor.nodeId !== nodeId) {
      const text = `a task of volume ${volume} is starting on ${this.#modules.jobs.nameOf(successor.nodeId)}, which becomes its home`;
      throw new SwarmError("FailedPrecondition", `${text}: restore it there, or scale its service to 0 first`);
    }
    const home = view.table("node").get(row?.home ?? "");
    if (!row?.home || row.home === nodeId || isCopyLost(row)) return row;
    if (home === undefined || home.status?.state === NodeState.DOWN) {
      if (this.#order.isHomeOff) return row;
      const name = home ? nodeName(home) : row.hostname || row.home;
      const text = `${name} is the home of volume ${volume}, and may only be cut off. Then its task still confirms writes, which the restored volume will lack`;
      throw new SwarmError("FailedPrecondition", `${text}. Switch ${name} off, and confirm that with --yes`, {
        code: "home-may-run",
      });
    }
    const text = `volume ${volume} is on ${this.#modules.jobs.nameOf(home.id)}: restore it there, or move it first`;
    throw new SwarmError("FailedPrecondition", text);
  }
}

const verifiedFields = { isUnverified: false, unasked: [], warning: undefined, successor: "" } as const;
