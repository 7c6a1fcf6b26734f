// Fills a staging copy from a backup. Only a complete, flushed copy replaces the volume, while its tasks are stopped.

import { isKind, type Log, SwarmError } from "../../../base/index.js";
import { NodeState } from "../../../gen/skep/v1/objects.js";
import { type TransferResult, TransferStep } from "../../../gen/skep/v1/transfer.js";
import { HomeCopyState, Volume } from "../../../gen/skep/v1/volume.js";
import { type ArchiveResult, abandonedWith, isCopyLost, isOnNode, isWanted, nodeName } from "../../../model/index.js";
import {
  nodeNameById,
  raiseGeneration,
  requireWritable,
  type Transaction,
  type View,
  type Writer,
} from "../../../store/index.js";
import type { BackupModules } from "./backup.js";
import type { ProgressReporter } from "./events.js";
import { requireNoInnerWriter } from "./folder-restore.js";
import type { TransferKey } from "./orders.js";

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
}

/** An archive, or a snapshot in the backup target. */
export interface RestoreSource {
  /** 0: unknown. */
  readonly totalBytes: number;
  /** Fills the empty staging copy. */
  fill(
    staging: Staging,
    reporter: ProgressReporter,
  ): Promise<{ readonly labels: TransferResult["labels"]; readonly warnings: readonly string[] }>;
  /** Throws if the copy must no longer replace the volume. */
  confirm?(): Promise<void>;
}

export interface Staging {
  readonly nodeId: string;
  /** Names the staging copy in a step. */
  readonly order: TransferKey;
  /** Throws unless the node's engine maps user ids in this way. */
  readonly requireIdMapping: (idMapping: string) => void;
}

export class Restore {
  readonly #order: RestoreOrder;
  readonly #modules: RestoreModules;
  readonly #common: TransferKey & { readonly isRestore: true };
  #isInstalling = false;

  /** @throws SwarmError if the volume's data must not be replaced on that node */
  constructor(order: RestoreOrder, modules: RestoreModules) {
    this.#order = order;
    this.#modules = modules;
    this.#common = { volume: order.volume, moveId: order.moveId, isRestore: true };
    requireWritable(modules.store, "volume", "restoring a volume");
    requireReplaceable(modules.store, order);
  }

  async run(reporter: ProgressReporter): Promise<ArchiveResult> {
    const { jobs, copier, log, signal: leadership } = this.#modules;
    const { volume, moveId, nodeId, source } = this.#order;
    const { signal } = reporter;
    try {
      const target = await jobs.run(nodeId, { ...this.#common, step: TransferStep.PREPARE }, signal);
      copier.checkFreeSpace({ volume, to: nodeId }, { bytes: source.totalBytes, files: 0 }, target);
      const requireIdMapping = (idMapping: string): void => {
        if (idMapping === target.idMapping) return;
        const ids = `${idMapping || "none"} in the backup, ${target.idMapping || "none"} on ${jobs.nameOf(nodeId)}`;
        throw new SwarmError("FailedPrecondition", `the engines map user ids differently (userns-remap): ${ids}`);
      };
      const { labels, warnings } = await source.fill({ nodeId, order: this.#common, requireIdMapping }, reporter);
      reporter.progress("flushing");
      await jobs.run(nodeId, { ...this.#common, step: TransferStep.COMMIT }, signal);
      await source.confirm?.();
      const aside = await this.#replace(labels, reporter);
      log.info("volume restored", { volume, node: jobs.nameOf(nodeId), ...(aside && { previous: aside }) });
      return { nodeId, ...(aside && { aside }), warnings };
    } finally {
      await copier.discard({ volume, moveId, from: nodeId, to: nodeId }, leadership);
    }
  }

  /** Adds to an error that the outcome is open, if the node may already have the order to install. */
  explain(error: unknown): unknown {
    if (!this.#isInstalling || !isKind(error, "Unavailable")) return error;
    return new SwarmError("Unavailable", `${error.message}: the restore may or may not have happened`, {
      code: "outcome-unknown",
    });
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
    if (requireReplaceable(store, this.#order)?.home !== nodeId) return install();
    progress("stopping");
    return moves.quiesce(volume, install, signal);
  }

  /** Makes the node the volume's home. The restored copy is the data now, whatever other nodes have. */
  #recordHome(tx: Transaction): void {
    const { volume: id, nodeId: home } = this.#order;
    const row = tx.table("volume").get(id) ?? Volume.fromPartial({ id });
    if (row.home !== home) requireReplaceable(tx, this.#order);
    const stale = [...new Set([...row.stale, ...row.unasked, row.home])].filter((each) => each !== "" && each !== home);
    const hostname = this.#modules.jobs.nameOf(home);
    const abandoned = row.home === home ? row.abandoned : abandonedWith(row, tx.table("node").get(row.home));
    const copy = { state: HomeCopyState.PRESENT, mark: "" };
    tx.put("volume", { ...row, ...verifiedFields, home, hostname, stale, abandoned, copy });
    raiseGeneration(tx, id, home);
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
  // Under `prefer`, a task may be about to start on another copy. It would go on there, and the restore would be lost.
  const successor = view.table("task").get(row?.successor ?? "");
  if (successor && isOnNode(successor) && isWanted(successor) && successor.nodeId !== nodeId) {
    const text = `a task of volume ${volume} is starting on ${nodeNameById(view, successor.nodeId)}, which becomes its home`;
    throw new SwarmError("FailedPrecondition", `${text}: restore it there, or scale its service to 0 first`);
  }
  const home = view.table("node").get(row?.home ?? "");
  if (!row?.home || row.home === nodeId || isCopyLost(row)) return row;
  if (home === undefined || home.status?.state === NodeState.DOWN) {
    if (isHomeOff) return row;
    const name = home ? nodeName(home) : row.hostname || row.home;
    const text = `${name} is the home of volume ${volume}, and may only be cut off. Then its task still confirms writes, which the restored volume will lack`;
    throw new SwarmError("FailedPrecondition", `${text}. Switch ${name} off, and confirm that with --yes`, {
      code: "home-may-run",
    });
  }
  const text = `volume ${volume} is on ${nodeNameById(view, home.id)}: restore it there, or move it first`;
  throw new SwarmError("FailedPrecondition", text);
}

const verifiedFields = { isUnverified: false, unasked: [], warning: undefined, successor: "" } as const;
