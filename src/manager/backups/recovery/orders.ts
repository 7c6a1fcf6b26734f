// Turns the plan of a restore into an order for manager/volumes/transfer, with the source that fills the staging copy.

import { type Clock, SwarmError } from "../../../base/index.ts";
import { TransferStep } from "../../../gen/skep/v1/transfer.ts";
import type { NodeVolumes } from "../../../model/index.ts";
import { type BackupSnapshot, nodeRepository, type SnapshotRestoreRequest } from "../../../model/index.ts";
import { type View } from "../../../store/index.ts";
import type { TransferJobs } from "../../volumes/transfer/index.ts";
import {
  type Order,
  type ProgressReporter,
  type RestoreOrder,
  type RestoreSource,
} from "../../volumes/transfer/index.ts";
import type { SnapshotCatalog } from "./catalog.ts";
import { lossOf, lossSince } from "./loss.ts";
import { holdersOf, spaceOf } from "./node.ts";
import type { RestorePlanner } from "./planner.ts";
import { dumpRefusal, requireUnused } from "./planner.ts";
import type { PoolPoints } from "./pool-points.ts";

export interface RestoreOrdersModules {
  readonly store: View;
  readonly clock: Clock;
  readonly jobs: TransferJobs;
  readonly volumes: Pick<NodeVolumes, "list">;
  readonly points: PoolPoints;
  readonly catalog: SnapshotCatalog;
  readonly planner: RestorePlanner;
}

export class RestoreOrders {
  readonly #modules: RestoreOrdersModules;

  constructor(modules: RestoreOrdersModules) {
    this.#modules = modules;
  }

  async orderOf(
    request: SnapshotRestoreRequest,
    snapshots: readonly BackupSnapshot[],
  ): Promise<Omit<RestoreOrder, "moveId">> {
    // `as`: the name under which the data is restored, if it is not the original one.
    const { volume, as = volume, isHomeOff } = request;
    const { snapshot, node, json } = await this.#modules.planner.plan(request, snapshots);
    if (node === undefined) throw dumpRefusal(volume);
    const placed = { ...request, nodeId: node.id };
    // The data comes from a restore point in the node's storage pool, a database dump, or a backup of files.
    const source = snapshot.poolNodeId
      ? this.#pointSourceOf(placed, snapshot)
      : snapshot.kind === "dump"
        ? this.#dumpSourceOf(placed, snapshot, json.Warnings)
        : this.#sourceOf(placed, snapshot, json.Warnings);
    await source.confirm?.();
    return {
      volume: as,
      nodeId: node.id,
      isHomeOff,
      isCopy: as !== volume && !request.overwrites,
      source: as === volume && !snapshot.poolNodeId ? { ...source, snapshot, listed: snapshots } : source,
      beforeErase: request.overwrites ? this.#proofOf(volume, snapshot) : undefined,
    };
  }

  #sourceOf(request: SnapshotRestoreRequest, snapshot: BackupSnapshot, warnings: readonly string[]): RestoreSource {
    const { jobs, store } = this.#modules;
    const { volume } = request;
    const { restic, repository } = this.#modules.catalog.open(volume);
    const labels = labelsFor(request, snapshot.labels);
    return {
      totalBytes: spaceOf(snapshot),
      async fill({ nodeId, order, requireIdMapping }, { signal, progress }: ProgressReporter) {
        requireIdMapping(snapshot.idMapping);
        progress("downloading", 0, snapshot.bytes);
        const download: Order = {
          ...order,
          step: TransferStep.DOWNLOAD,
          repository: nodeRepository(restic, repository, store.table("backup").get(volume)?.nodeKeyId),
          tree: snapshot.tree,
          snapshotId: snapshot.id,
          size: { bytes: snapshot.bytes, files: 0 },
          onProgress: ({ doneBytes }) => progress("downloading", doneBytes, snapshot.bytes),
        };
        const downloaded = await jobs.run(nodeId, download, signal);
        const { replicaHostnames } = snapshot;
        return { labels: { ...labels, ...downloaded.labels }, replicaHostnames, warnings };
      },
      confirm: () => this.#requireConsent(request, snapshot),
    };
  }

  #pointSourceOf(request: SnapshotRestoreRequest, point: BackupSnapshot): RestoreSource {
    const source = this.#modules.points.sourceOf(request.volume, point.id, point.labels);
    return {
      ...source,
      async fill(...call) {
        const filled = await source.fill(...call);
        return { ...filled, labels: labelsFor(request, filled.labels) };
      },
      confirm: () => this.#requireConsent(request, point),
    };
  }

  #dumpSourceOf(request: SnapshotRestoreRequest, snapshot: BackupSnapshot, warnings: readonly string[]): RestoreSource {
    const { jobs } = this.#modules;
    const { restic, repository } = this.#modules.catalog.open(request.volume);
    const ordersOf = this.#modules.planner.loaderFor(request);
    if (ordersOf === undefined) throw dumpRefusal(request.volume);
    return {
      totalBytes: 0,
      async fill({ nodeId, order }, { signal, progress }) {
        const { pull, load, labels } = ordersOf(order.moveId);
        await jobs.run(nodeId, { ...order, step: TransferStep.PULL, ...pull }, signal);
        const loading: Order = {
          ...order,
          step: TransferStep.LOAD,
          load,
          repository: nodeRepository(restic, repository),
          snapshotId: snapshot.id,
          onProgress: ({ doneBytes }) => progress("downloading", doneBytes, snapshot.bytes),
        };
        await jobs.run(nodeId, loading, signal);
        return { labels: request.as === undefined || request.isInto ? labels : {}, warnings };
      },
      confirm: () => this.#requireConsent(request, snapshot),
    };
  }

  /** Makes the check that reads all backups of a volume, so that no files are deleted for a damaged backup. */
  #proofOf(volume: string, snapshot: BackupSnapshot): RestoreOrder["beforeErase"] {
    const { restic, repository } = this.#modules.catalog.open(volume);
    return async ({ nodeId, order, requireIdMapping }, { signal, progress }) => {
      if (snapshot.kind === "files") requireIdMapping(snapshot.idMapping);
      progress("preparing");
      const check: Order = { ...order, step: TransferStep.CHECK, repository: nodeRepository(restic, repository) };
      await this.#modules.jobs.run(nodeId, check, signal);
      await restic.check(repository, { part: 1, parts: 1 }, signal);
    };
  }

  /** Checks that a restore may go on. Data may come back at any time, for example with a host that joins again. */
  async #requireConsent(request: SnapshotRestoreRequest, snapshot: BackupSnapshot): Promise<void> {
    const { store, volumes, clock } = this.#modules;
    const { volume: original, as: volume = original, nodeId, isOnlyIfLost, mayReplace } = request;
    const isNew = volume !== original && !request.isInto;
    // The user has agreed to replace whatever is there. Otherwise a new name must be unused, a lost volume must still
    // be lost, and any other volume must have no files on the node.
    if (mayReplace && !isOnlyIfLost && !isNew) return;
    const answers = await volumes.list({ names: [volume], measure: true });
    if (isNew) return requireUnused(store, { volume, answers });
    const refusal = (reason: string) =>
      new SwarmError("FailedPrecondition", `volume ${volume} was not restored: ${reason}`);
    if (!isOnlyIfLost) {
      const isEmpty =
        answers.some(({ node, copies }) => node.id === nodeId && copies !== undefined) &&
        !holdersOf({ volume, answers }).some(({ id }) => id === nodeId);
      if (isEmpty) return;
      throw refusal("it may already have data on that node, so use --yes to confirm overwriting it");
    }
    const row = store.table("volume").get(volume);
    const found = row && lossOf(store, row, answers, clock.now());
    const loss = found && lossSince(found, snapshot.timeMs);
    if (loss?.kind !== "lost") throw refusal(loss?.reason ?? "its data is no longer lost");
  }
}

/** Without Docker's own labels, a copy does not belong to the original's stack. */
function labelsFor({ as }: SnapshotRestoreRequest, labels: BackupSnapshot["labels"]): BackupSnapshot["labels"] {
  return Object.fromEntries(
    Object.entries(labels).filter(([key]) => as === undefined || !key.startsWith("com.docker.")),
  );
}
