// Serves the requests that read or restore backups. catalog.ts chooses the snapshot, planner.ts the node, and orders.ts
// has the node fill its staging copy.

import { type Clock, mapAtMost, SwarmError, sleep } from "../../../base/index.ts";
import {
  encodeSnapshot,
  type LostVolume,
  type RestorePlan,
  type SnapshotList,
  type UnmetConstraint,
} from "../../../docker/index.ts";
import {
  type ArchiveEvent,
  type BackupSnapshot,
  chooseSnapshot,
  isCheckoutId,
  latestSnapshot,
  nodeRepository,
  type Restic,
  type SnapshotChoice,
  type SnapshotRestoreRequest,
  stateId,
  withoutIncidental,
} from "../../../model/index.ts";
import { releasesBySnapshot } from "../../control/index.ts";
import type { Promoter } from "../../volumes/promotion/index.ts";
import { type Archives, type RestoreOrder } from "../../volumes/transfer/index.ts";
import { SnapshotCatalog, wordsFor } from "./catalog.ts";
import { type CheckoutModules, CheckoutRecovery } from "./checkouts.ts";
import { unmetConstraints } from "./constraints.ts";
import { SnapshotFiles } from "./files.ts";
import { type AssignmentOf } from "./load.ts";
import { LostGroups, listingsMax } from "./lost-groups.ts";
import { RestoreOrders } from "./orders.ts";
import { RestorePlanner } from "./planner.ts";
import { PoolPoints } from "./pool-points.ts";
import { findLosses } from "./search.ts";
import { secretWarnings } from "./secrets.ts";
import { StandbyRecovery } from "./standbys.ts";

/**
 * After the restore of a swarm, the leader waits a minute for the old nodes.
 * @limit Backups: time that `restore --all` waits for nodes that may have the data
 */
const settleMs = 90_000;
const askAgainMs = 2_000;
/** A restore that follows its plan within this time does not list the snapshots again. */
const plannedMs = 10_000;

export interface RecoveryModules extends CheckoutModules {
  readonly clock: Clock;
  readonly archives: Pick<Archives, "follow" | "locks" | "recorded" | "restoreFrom" | "untilPointsSaved">;
  readonly promoter: Promoter;
  readonly taskAssignment: AssignmentOf;
  readonly restic?: Restic | undefined;
}

export class Recovery {
  readonly files: SnapshotFiles;
  readonly points: PoolPoints;
  readonly #modules: RecoveryModules;
  readonly #catalog: SnapshotCatalog;
  readonly #planner: RestorePlanner;
  readonly #orders: RestoreOrders;
  readonly #checkouts: CheckoutRecovery;
  readonly #standbys: StandbyRecovery;
  /** The snapshots that the last plan has listed, by volume. */
  #planned: { readonly listed: ReadonlyMap<string, readonly BackupSnapshot[]>; readonly atMs: number } | undefined;

  constructor(modules: RecoveryModules) {
    this.#modules = modules;
    this.points = new PoolPoints(modules);
    const { points } = this;
    this.#catalog = new SnapshotCatalog({ ...modules, points });
    this.#planner = new RestorePlanner({ ...modules, catalog: this.#catalog });
    this.#orders = new RestoreOrders({ ...modules, points, catalog: this.#catalog, planner: this.#planner });
    this.files = new SnapshotFiles({
      ...modules,
      points: this.points,
      snapshotOf: async (id, choice, signal) =>
        this.#catalog.choose(id, await this.#catalog.candidates({ volume: id, choice }, signal), choice),
      open: (id) => this.#catalog.open(id),
    });
    this.#checkouts = new CheckoutRecovery(modules, {
      snapshotsOf: (id, signal) => this.#catalog.snapshotsOf(id, signal),
      choose: (id, snapshots, choice) => this.#catalog.choose(id, snapshots, choice),
      repositoryOf: (id) => {
        const { restic, repository } = this.#catalog.open(id);
        return nodeRepository(restic, repository, modules.store.table("backup").get(id)?.nodeKeyId);
      },
    });
    this.#standbys = new StandbyRecovery({ ...modules, catalog: this.#catalog, checkouts: this.#checkouts });
  }

  /** `id`: a volume's name, or `stateId`. */
  snapshots(id: string, client: AbortSignal): AsyncIterable<ArchiveEvent<SnapshotList>> {
    return this.#modules.archives.follow(async ({ signal }) => {
      // *Points* are local snapshots in the Btrfs pool of the volume's node. They need no backup target.
      const points = await this.points.list(id);
      const isLocalOnly = points.length > 0 && !this.#modules.store.cluster?.backups;
      const snapshots = isLocalOnly ? [] : await this.#catalog.snapshotsOf(id, signal);
      // This throws the error that explains why there is no snapshot.
      if (snapshots.length + points.length === 0) this.#catalog.choose(id, snapshots, {});
      // The snapshot that the volume was last restored from counts as the latest, until a later backup is confirmed.
      const latest = this.#catalog.restoredOf(id, snapshots) ?? latestSnapshot(withoutIncidental(snapshots));
      const releases = releasesBySnapshot(this.#modules.store, id);
      const Snapshots = [...snapshots, ...points].map((each) => {
        const Releases = releases.get(each.id)?.toReversed();
        return { ...encodeSnapshot(each), ...(Releases && { Releases }) };
      });
      return { Snapshots, ...(latest && { Latest: latest.id }) };
    }, client);
  }

  plan(request: SnapshotRestoreRequest, client: AbortSignal): AsyncIterable<ArchiveEvent<RestorePlan>> {
    return this.#modules.archives.follow(async ({ signal }) => {
      // A *checkout* is the backup of a project's files on a node, which has its own way of restoring.
      if (isCheckoutId(request.volume)) return this.#checkouts.plan(request, signal);
      await this.#modules.archives.untilPointsSaved([request.volume], signal);
      const snapshots = await this.#catalog.candidates(request, signal);
      const { json } = await this.#planner.plan(request, snapshots);
      this.#planned = { listed: new Map([[request.volume, snapshots]]), atMs: this.#modules.clock.monotonic() };
      return json;
    }, client);
  }

  restore(request: SnapshotRestoreRequest, client: AbortSignal): AsyncIterable<ArchiveEvent> {
    if (isCheckoutId(request.volume))
      return this.#modules.archives.follow((reporter) => this.#checkouts.restore(request, reporter), client);
    if (request.isFromStandby)
      return this.#modules.archives.follow((reporter) => this.#standbys.restore(request, reporter), client);
    // Companions are further volumes. No task starts on a part of them.
    const requests = [request, ...(request.companions ?? []).map((each) => ({ ...request, ...each }))];
    return this.#modules.archives.restoreFrom(async (reporter) => {
      const { signal } = reporter;
      const members = await mapAtMost(requests, listingsMax, async (own) => {
        const snapshots = this.#plannedFor(own) ?? (await this.#catalog.candidates(own, signal));
        return { own, snapshots };
      });
      const sizes = () =>
        members.map(({ own: { volume, choice = {} }, snapshots }) => ({
          volume,
          snapshot: this.#catalog.choose(volume, snapshots, choice),
        }));
      // Lost volumes get a common node. Any other volume is restored where it is.
      const isLostGroup = request.isOnlyIfLost && members.length > 1;
      const nodeId = request.nodeId ?? (isLostGroup ? (await this.#planner.nodeForGroup(sizes())).id : undefined);
      const orders = await mapAtMost(members, listingsMax, ({ own, snapshots }) =>
        this.#orders.orderOf({ ...own, ...(nodeId && { nodeId }) }, snapshots),
      );
      const [first] = orders;
      // The lost project files of the volumes' services come first, so that no task starts on its data without them.
      if (first && request.isOnlyIfLost)
        await this.#checkouts.restoreBefore(
          orders.map(({ volume }) => volume),
          first.nodeId,
          reporter,
        );
      return orders;
    }, client);
  }

  /** For a restore that the leader has decided on. The volume's data is replaced on its home. */
  async orderOfSnapshot(volume: string, id: string, signal: AbortSignal): Promise<Omit<RestoreOrder, "moveId">> {
    return this.#orders.orderOf(
      { volume, choice: { id }, mayReplace: true },
      await this.#catalog.snapshotsOf(volume, signal),
    );
  }

  dump(volume: string, choice: SnapshotChoice, client: AbortSignal): AsyncIterable<ArchiveEvent<RestorePlan>> {
    return this.#modules.archives.follow(async ({ signal, send, progress }) => {
      const snapshot = this.#catalog.choose(volume, await this.#catalog.snapshotsOf(volume, signal), choice);
      if (snapshot.kind !== "dump")
        throw new SwarmError("FailedPrecondition", `the snapshot contains the files of volume ${volume}, not a dump`);
      const { restic, repository } = this.#catalog.open(volume);
      let doneBytes = 0;
      for await (const bytes of restic.readStream(repository, snapshot.id, signal)) {
        doneBytes += bytes.length;
        progress("downloading", doneBytes, snapshot.bytes);
        await send(bytes);
      }
      return { Snapshot: encodeSnapshot(snapshot), Warnings: [] };
    }, client);
  }

  /** Each volume whose data is lost, or may be. `waits`: first gives the nodes some time to tell. */
  lostVolumes(waits: boolean, client: AbortSignal): AsyncIterable<ArchiveEvent<readonly LostVolume[]>> {
    const { store, archives, clock } = this.#modules;
    return archives.follow(async ({ signal, progress }) => {
      const endMs = clock.monotonic() + (waits ? settleMs : 0);
      let losses = await findLosses(this.#modules);
      // An `open` loss is undecided, as when a node that may have the data has not responded yet.
      while (clock.monotonic() < endMs && losses.some(([, { kind }]) => kind === "open")) {
        progress("asking");
        await sleep(clock, askAgainMs, signal);
        losses = await findLosses(this.#modules);
      }
      const fromStandbys = await this.#standbys.describe(losses, signal);
      const usesStandbys = fromStandbys.length > 0 || store.table("standby").size > 0;
      // A *standby* is a replicated copy on another node. Without any, this throws if the swarm has no backup target.
      if (!usesStandbys) this.#catalog.open(stateId);
      const groups = new LostGroups({
        store,
        signal,
        snapshotsOf: async (volume) => (store.cluster?.backups ? this.#catalog.snapshotsOf(volume, signal) : []),
        latestOf: (volume, snapshots) =>
          this.#catalog.restoredOf(volume, snapshots) ?? chooseSnapshot(snapshots, {}, wordsFor(volume)),
        canLoad: (volume) => this.#planner.loaderFor({ volume }) !== undefined,
        nodeFor: (members) => this.#planner.nodeForGroup(members),
        plan: async (request, snapshots) => (await this.#planner.plan(request, snapshots)).json,
      });
      const lost = await groups.describe(losses.filter(([{ id }]) => !fromStandbys.some(({ Name }) => Name === id)));
      this.#planned = { listed: groups.listed, atMs: clock.monotonic() };
      return [...fromStandbys, ...lost, ...(await this.#checkouts.lost(signal))];
    }, client);
  }

  unmetConstraints(nodeId: string): readonly UnmetConstraint[] {
    return unmetConstraints(this.#modules.store, nodeId);
  }

  secretWarnings(): readonly string[] {
    return secretWarnings(this.#modules.store);
  }

  /**
   * Reuses the snapshots that the last plan has listed, if the request names one of them. A restore that first deletes
   * the present files (`overwrites`) always lists them again.
   */
  #plannedFor({ volume, choice, overwrites }: SnapshotRestoreRequest): readonly BackupSnapshot[] | undefined {
    const planned = this.#planned;
    const listed = planned?.listed.get(volume);
    const wanted = choice?.id;
    if (overwrites || !planned || !wanted || !listed?.some(({ id }) => id.startsWith(wanted))) return undefined;
    return this.#modules.clock.monotonic() - planned.atMs < plannedMs ? listed : undefined;
  }
}
