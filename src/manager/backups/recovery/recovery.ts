// Handles the restore of a volume from the backup target: lists its snapshots, plans the restore, and runs the plan.

import { type Clock, isKind, mapAtMost, SwarmError, shellQuote, sleep } from "../../../base/index.ts";
import {
  encodeSnapshot,
  encodeVolumeNode,
  type LostVolume,
  type RestorePlan,
  type SnapshotList,
  type UnmetConstraint,
} from "../../../docker/index.ts";
import type { Node } from "../../../gen/skep/v1/objects.ts";
import { type Repository, TransferStep } from "../../../gen/skep/v1/transfer.ts";
import type { Volume } from "../../../gen/skep/v1/volume.ts";
import {
  type ArchiveEvent,
  type BackupSnapshot,
  chooseSnapshot,
  dataName,
  isBindDirectory,
  isCheckoutId,
  isCopyLost,
  latestSnapshot,
  managerRepository,
  type NodeCopies,
  nodeName,
  nodeRepository,
  type Restic,
  repositoryNameOf,
  restoredLatest,
  type SnapshotChoice,
  type SnapshotRestoreRequest,
  stateId,
  withoutIncidental,
} from "../../../model/index.ts";
import { rejoinedNodes } from "../../../scheduler/index.ts";
import { backupRecordOf, isInPool, mayWrite, type View } from "../../../store/index.ts";
import { formerDirectoryOf, releasesBySnapshot } from "../../control/index.ts";
import {
  type Archives,
  type Order,
  type ProgressReporter,
  type RestoreOrder,
  type RestoreSource,
  requireReplaceable,
  requireUnconverted,
} from "../../volumes/transfer/index.ts";
import { type CheckoutModules, CheckoutRecovery } from "./checkouts.ts";
import { unmetConstraints } from "./constraints.ts";
import { SnapshotFiles } from "./files.ts";
import { laterJobWarnings } from "./later-jobs.ts";
import { type AssignmentOf, type LoadOrders, loaderOf } from "./load.ts";
import { type Loss, lossOf, lossSince } from "./loss.ts";
import { LostGroups, listingsMax } from "./lost-groups.ts";
import { blockerForDownload, blockerForTasks, chooseNode, combinedSize, holdersOf, liveHome, spaceOf } from "./node.ts";
import { PoolPoints } from "./pool-points.ts";
import { secretWarnings } from "./secrets.ts";

/**
 * After the restore of a swarm, the leader waits a minute for the old nodes.
 * @limit Backups: time that `restore --all` waits for nodes that may have the data
 */
const settleMs = 90_000;
const askAgainMs = 2_000;
/** The names in one request. */
const namesMax = 100;
/** A restore that follows its plan within this time does not list the snapshots again. */
const plannedMs = 10_000;
/** A backup that follows a restore point this closely was made from it, and is slower to restore. */
const samePointMs = 1_000;

export interface RecoveryModules extends CheckoutModules {
  readonly clock: Clock;
  readonly archives: Pick<Archives, "follow" | "locks" | "recorded" | "restoreFrom" | "untilPointsSaved">;
  readonly taskAssignment: AssignmentOf;
  readonly restic?: Restic | undefined;
}

interface Plan {
  readonly snapshot: BackupSnapshot;
  /** Undefined: the snapshot is a dump, and is not loaded. */
  readonly node: Node | undefined;
  readonly json: RestorePlan;
}

export class Recovery {
  readonly files: SnapshotFiles;
  readonly points: PoolPoints;
  readonly #modules: RecoveryModules;
  readonly #checkouts: CheckoutRecovery;
  /** The snapshots that the last plan has listed, by volume. */
  #planned: { readonly listed: ReadonlyMap<string, readonly BackupSnapshot[]>; readonly atMs: number } | undefined;

  constructor(modules: RecoveryModules) {
    this.#modules = modules;
    this.points = new PoolPoints(modules);
    this.files = new SnapshotFiles({
      ...modules,
      points: this.points,
      snapshotOf: async (id, choice, signal) =>
        this.#choose(id, await this.#candidates({ volume: id, choice }, signal), choice),
      open: (id) => this.#open(id),
    });
    this.#checkouts = new CheckoutRecovery(modules, {
      snapshotsOf: (id, signal) => this.#snapshotsOf(id, signal),
      choose: (id, snapshots, choice) => this.#choose(id, snapshots, choice),
      repositoryOf: (id) => {
        const { restic, repository } = this.#open(id);
        return nodeRepository(restic, repository, modules.store.table("backup").get(id)?.nodeKeyId);
      },
    });
  }

  /** `id`: a volume's name, or `stateId`. */
  snapshots(id: string, client: AbortSignal): AsyncIterable<ArchiveEvent<SnapshotList>> {
    return this.#modules.archives.follow(async ({ signal }) => {
      const points = await this.points.list(id);
      const isLocalOnly = points.length > 0 && !this.#modules.store.cluster?.backups;
      const snapshots = isLocalOnly ? [] : await this.#snapshotsOf(id, signal);
      if (snapshots.length + points.length === 0) this.#choose(id, snapshots, {});
      const latest = this.#restoredOf(id, snapshots) ?? latestSnapshot(withoutIncidental(snapshots));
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
      if (isCheckoutId(request.volume)) return this.#checkouts.plan(request, signal);
      await this.#modules.archives.untilPointsSaved([request.volume], signal);
      const snapshots = await this.#candidates(request, signal);
      const { json } = await this.#plan(request, snapshots);
      this.#planned = { listed: new Map([[request.volume, snapshots]]), atMs: this.#modules.clock.monotonic() };
      return json;
    }, client);
  }

  restore(request: SnapshotRestoreRequest, client: AbortSignal): AsyncIterable<ArchiveEvent> {
    if (isCheckoutId(request.volume))
      return this.#modules.archives.follow((reporter) => this.#checkouts.restore(request, reporter), client);
    const requests = [request, ...(request.companions ?? []).map((each) => ({ ...request, ...each }))];
    return this.#modules.archives.restoreFrom(async (reporter) => {
      const { signal } = reporter;
      const members = await mapAtMost(requests, listingsMax, async (own) => {
        const snapshots = this.#plannedFor(own) ?? (await this.#candidates(own, signal));
        return { own, snapshots };
      });
      const sizes = () =>
        members.map(({ own: { volume, choice = {} }, snapshots }) => ({
          volume,
          snapshot: this.#choose(volume, snapshots, choice),
        }));
      const nodeId = request.nodeId ?? (members.length > 1 ? (await this.#nodeForGroup(sizes())).id : undefined);
      const orders = await mapAtMost(members, listingsMax, ({ own, snapshots }) =>
        this.#orderOf({ ...own, ...(nodeId && { nodeId }) }, snapshots),
      );
      const [first] = orders;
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
    return this.#orderOf({ volume, choice: { id }, mayReplace: true }, await this.#snapshotsOf(volume, signal));
  }

  dump(volume: string, choice: SnapshotChoice, client: AbortSignal): AsyncIterable<ArchiveEvent<RestorePlan>> {
    return this.#modules.archives.follow(async ({ signal, send, progress }) => {
      const snapshot = this.#choose(volume, await this.#snapshotsOf(volume, signal), choice);
      if (snapshot.kind !== "dump")
        throw new SwarmError("FailedPrecondition", `the snapshot contains the files of volume ${volume}, not a dump`);
      const { restic, repository } = this.#open(volume);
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
    const { archives, clock } = this.#modules;
    return archives.follow(async ({ signal, progress }) => {
      this.#open(stateId);
      const endMs = clock.monotonic() + (waits ? settleMs : 0);
      let losses = await this.#losses();
      while (clock.monotonic() < endMs && losses.some(([, { kind }]) => kind === "open")) {
        progress("asking");
        await sleep(clock, askAgainMs, signal);
        losses = await this.#losses();
      }
      const groups = new LostGroups({
        store: this.#modules.store,
        signal,
        snapshotsOf: (volume) => this.#snapshotsOf(volume, signal),
        latestOf: (volume, snapshots) =>
          this.#restoredOf(volume, snapshots) ?? chooseSnapshot(snapshots, {}, wordsFor(volume)),
        canLoad: (volume) => this.#loaderFor({ volume }) !== undefined,
        nodeFor: (members) => this.#nodeForGroup(members),
        plan: async (request, snapshots) => (await this.#plan(request, snapshots)).json,
      });
      const lost = await groups.describe(losses);
      this.#planned = { listed: groups.listed, atMs: clock.monotonic() };
      return [...lost, ...(await this.#checkouts.lost(signal))];
    }, client);
  }

  unmetConstraints(nodeId: string): readonly UnmetConstraint[] {
    return unmetConstraints(this.#modules.store, nodeId);
  }

  secretWarnings(): readonly string[] {
    return secretWarnings(this.#modules.store);
  }

  /** Returns the list of the last plan, if the request names a snapshot in it. Nothing is deleted on such an old answer. */
  #plannedFor({ volume, choice, overwrites }: SnapshotRestoreRequest): readonly BackupSnapshot[] | undefined {
    const planned = this.#planned;
    const listed = planned?.listed.get(volume);
    const wanted = choice?.id;
    if (overwrites || !planned || !wanted || !listed?.some(({ id }) => id.startsWith(wanted))) return undefined;
    return this.#modules.clock.monotonic() - planned.atMs < plannedMs ? listed : undefined;
  }

  /** Makes the check that reads all backups of a volume, so that no files are deleted for a damaged backup. */
  #proofOf(volume: string, snapshot: BackupSnapshot): RestoreOrder["beforeErase"] {
    const { restic, repository } = this.#open(volume);
    return async ({ nodeId, order, requireIdMapping }, { signal, progress }) => {
      if (snapshot.kind === "files") requireIdMapping(snapshot.idMapping);
      progress("preparing");
      const check: Order = { ...order, step: TransferStep.CHECK, repository: nodeRepository(restic, repository) };
      await this.#modules.jobs.run(nodeId, check, signal);
      await restic.check(repository, { part: 1, parts: 1 }, signal);
    };
  }

  /** Only the copies of volumes in doubt are measured, because that takes time. */
  async #losses(): Promise<readonly (readonly [Volume, Loss])[]> {
    const { store, volumes, clock } = this.#modules;
    const lossesIn = (names: readonly string[], answers: readonly NodeCopies[]) =>
      names.flatMap((name) => {
        const row = store.table("volume").get(name);
        const loss = row && lossOf(store, row, answers, clock.now());
        return loss ? [[row, loss] as const] : [];
      });
    const all = [...store.table("volume").all()].map(({ id }) => id).sort();
    const directories = all.filter(isBindDirectory);
    const named = all.filter((id) => !isBindDirectory(id));
    const doubtful = [
      ...lossesIn(named, await volumes.list({})),
      ...(directories.length > 0 ? lossesIn(directories, await volumes.list({ names: directories })) : []),
    ].map(([{ id }]) => id);
    const losses: (readonly [Volume, Loss])[] = [];
    for (let at = 0; at < doubtful.length; at += namesMax) {
      const names = doubtful.slice(at, at + namesMax);
      losses.push(...lossesIn(names, await volumes.list({ names, measure: true })));
    }
    return losses;
  }

  async #orderOf(
    request: SnapshotRestoreRequest,
    snapshots: readonly BackupSnapshot[],
  ): Promise<Omit<RestoreOrder, "moveId">> {
    const { volume, as = volume, isHomeOff } = request;
    const { snapshot, node, json } = await this.#plan(request, snapshots);
    if (node === undefined) throw dumpRefusal(volume);
    const placed = { ...request, nodeId: node.id };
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

  async #nodeForGroup(members: Parameters<typeof combinedSize>[0]): Promise<Node> {
    const { store, volumes } = this.#modules;
    const { volume, snapshot } = combinedSize(members);
    const answers = await volumes.list({ names: [volume], measure: true, asksRoom: true });
    return chooseNode(store, { volume, snapshot, answers });
  }

  async #plan(request: SnapshotRestoreRequest, snapshots: readonly BackupSnapshot[]): Promise<Plan> {
    const { store, volumes } = this.#modules;
    const { volume: original, as: volume = original, choice = {} } = request;
    if (!request.wantsDump) requireUnconverted(store, volume, original);
    const snapshot = this.#choose(original, snapshots, choice);
    const nodeId = snapshot.poolNodeId ?? request.nodeId;
    requirePoolAllows(store, request, snapshot);
    const Snapshot = encodeSnapshot(snapshot);
    const warnings = [
      ...this.#newerWarnings(request, snapshots, snapshot),
      ...(volume === original || request.isInto ? laterJobWarnings(store, volume, snapshot.timeMs) : []),
    ];
    if (snapshot.kind === "dump" && (request.wantsDump || !this.#loaderFor(request))) {
      if (nodeId !== undefined || request.as !== undefined || request.overwrites) throw dumpRefusal(original);
      return { snapshot, node: undefined, json: { Snapshot, Warnings: warnings } };
    }
    // Only the absence of files matters here, and the data of a home is not worth its measurement.
    const measure = liveHome(store, store.table("volume").get(volume)) === undefined;
    const answers = await volumes.list({ names: [volume], measure, asksRoom: true });
    const query = { volume, snapshot, answers, overwrites: request.overwrites };
    if (request.as !== undefined) (request.isInto ? requireKnown : requireUnused)(store, query);
    const node = nodeId === undefined ? chooseNode(store, query) : store.table("node").get(nodeId);
    if (node === undefined) throw new SwarmError("NotFound", `node ${nodeId} is no longer in the swarm`);
    const blocker = blockerForDownload(node, query);
    const kind = answers.some((each) => each.node.id === node.id && each.copies) ? "FailedPrecondition" : "Unavailable";
    if (blocker !== undefined)
      throw new SwarmError(kind, `node ${nodeName(node)} cannot store volume ${volume}: ${blocker}`);
    const row = requireReplaceable(store, { volume, nodeId: node.id, isHomeOff: true });
    const unfit = blockerForTasks(store, volume, node);
    const isHomeSilent = row !== undefined && row.home !== "" && !isCopyLost(row) && !liveHome(store, row);
    const json = {
      Snapshot,
      Node: encodeVolumeNode(node.id, store.table("node")),
      Replaces: holdersOf(query).some(({ id }) => id === node.id),
      ...(isHomeSilent && { SilentHome: silentHomeName(store, row) }),
      Warnings: unfit ? [...warnings, `the tasks of ${volume} cannot run on ${nodeName(node)}: ${unfit}`] : warnings,
    };
    return { snapshot, node, json };
  }

  /** Says why the restore passes over newer snapshots. */
  #newerWarnings(
    { volume, as = volume, choice = {}, wantsDump }: SnapshotRestoreRequest,
    snapshots: readonly BackupSnapshot[],
    snapshot: BackupSnapshot,
  ): readonly string[] {
    const newer = snapshots.slice(snapshots.indexOf(snapshot) + 1);
    const confirmed = newer.filter(({ isUnconfirmed }) => !isUnconfirmed);
    const skipped = isDefault(choice) && confirmed.length < newer.length ? [skippedText(volume)] : [];
    if (confirmed.length === 0) return skipped;
    if (isDefault(choice) && this.#restoredOf(volume, snapshots)) return [...skipped, rejectedText(volume)];
    if (as !== volume || wantsDump) return skipped;
    if (confirmed.every(({ isIncidental }) => isIncidental)) return [...skipped, incidentalText(volume)];
    // The store cannot record the restored snapshot yet. @compat 0.10
    return mayWrite(this.#modules.store, "backup.restoredSnapshot") ? skipped : [...skipped, olderText(volume)];
  }

  #restoredOf(id: string, snapshots: readonly BackupSnapshot[]): BackupSnapshot | undefined {
    return restoredLatest(snapshots, backupRecordOf(this.#modules.store, id).restoredSnapshot);
  }

  /** Chooses a snapshot. If none fits, the error names the directory that has the volume's earlier backups. */
  #choose(id: string, snapshots: readonly BackupSnapshot[], choice: SnapshotChoice): BackupSnapshot {
    if (snapshots[0]?.poolNodeId) return snapshots[0];
    try {
      if (!isDefault(choice)) return chooseSnapshot(snapshots, choice, wordsFor(id));
      return this.#restoredOf(id, snapshots) ?? chooseSnapshot(withoutIncidental(snapshots), choice, wordsFor(id));
    } catch (error) {
      const directory = formerDirectoryOf(this.#modules.store, id);
      if (directory === undefined || !isKind(error, "NotFound")) throw error;
      const hint = `'skep backup restore ${shellQuote(directory)} --into ${id}' restores a backup from before it was converted to a volume`;
      throw new SwarmError("NotFound", `${error.message}: ${hint}`);
    }
  }

  #sourceOf(request: SnapshotRestoreRequest, snapshot: BackupSnapshot, warnings: readonly string[]): RestoreSource {
    const { jobs, store } = this.#modules;
    const { volume, as } = request;
    const { restic, repository } = this.#open(volume);
    // Without Docker's own labels, the copy does not belong to the original's stack.
    const labels = Object.entries(snapshot.labels).filter(
      ([key]) => as === undefined || !key.startsWith("com.docker."),
    );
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
        return { labels: { ...Object.fromEntries(labels), ...downloaded.labels }, replicaHostnames, warnings };
      },
      confirm: () => this.#requireConsent(request, snapshot),
    };
  }

  #pointSourceOf(request: SnapshotRestoreRequest, point: BackupSnapshot): RestoreSource {
    const labels = Object.entries(point.labels).filter(([key]) => !key.startsWith("com.docker."));
    const source = this.points.sourceOf(request.volume, point.id, Object.fromEntries(labels));
    return { ...source, confirm: () => this.#requireConsent(request, point) };
  }

  #dumpSourceOf(request: SnapshotRestoreRequest, snapshot: BackupSnapshot, warnings: readonly string[]): RestoreSource {
    const { jobs } = this.#modules;
    const { restic, repository } = this.#open(request.volume);
    const ordersOf = this.#loaderFor(request);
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

  /** Finds the service that will run on the data. A new volume has none, so the original's service loads it. */
  #loaderFor({ volume, as = volume, isInto }: SnapshotRestoreRequest): LoadOrders | undefined {
    return loaderOf(this.#modules.store, isInto ? as : volume, this.#modules.taskAssignment);
  }

  /** Checks that a restore may go on. Data may come back at any time, for example with a host that joins again. */
  async #requireConsent(request: SnapshotRestoreRequest, snapshot: BackupSnapshot): Promise<void> {
    const { store, volumes, clock } = this.#modules;
    const { volume: original, as: volume = original, nodeId, isOnlyIfLost, mayReplace } = request;
    const isNew = volume !== original && !request.isInto;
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

  /**
   * Returns the restore point that the request chooses, or else the backups. Without a choice, no point is taken: the
   * newest one has the damage that the user wants to undo.
   */
  async #candidates({ volume, choice = {}, wantsDump }: SnapshotRestoreRequest, signal: AbortSignal) {
    const { id, atMs } = choice;
    const hasTarget = this.#modules.store.cluster?.backups !== undefined;
    const points = wantsDump || (isDefault(choice) && hasTarget) ? [] : await this.points.list(volume);
    if (points.length > 0 && !hasTarget) {
      if (!isDefault(choice)) return [chooseSnapshot(points, choice, wordsFor(volume))];
      const text = `${volume} has restore points, but no backup: choose one with --at, or with --snapshot from 'skep backup snapshots ${shellQuote(volume)}'`;
      throw new SwarmError("FailedPrecondition", text);
    }
    const fitting = points.filter((each) =>
      id ? each.id.startsWith(id) : each.timeMs - (each.timeMs % 1_000) <= (atMs ?? 0),
    );
    if (fitting.length === 0) return this.#snapshotsOf(volume, signal);
    const point = chooseSnapshot(fitting, choice, wordsFor(volume));
    if (id) return [point];
    // A point must be usable while the target is down.
    const backups = await this.#snapshotsOf(volume, signal).catch(() => []);
    const isCloser = ({ timeMs, isUnconfirmed, kind }: BackupSnapshot): boolean =>
      kind === "files" && !isUnconfirmed && timeMs > point.timeMs + samePointMs && timeMs <= (atMs ?? 0);
    return backups.some(isCloser) ? backups : [point];
  }

  /** Lists a volume's snapshots. */
  async #snapshotsOf(id: string, signal: AbortSignal): Promise<readonly BackupSnapshot[]> {
    // A volume that was never saved has no repository. A target without the state's repository is not the target.
    const { restic, repository } = this.#open(id);
    return restic.snapshots(repository, signal).catch(async (error: unknown) => {
      if (!isKind(error, "NotFound") || id === stateId) throw error;
      await this.#snapshotsOf(stateId, signal);
      return [];
    });
  }

  #open(id: string): { readonly restic: Restic; readonly repository: Repository } {
    const { store, restic } = this.#modules;
    const settings = store.cluster?.backups;
    if (settings === undefined)
      throw new SwarmError("FailedPrecondition", "this swarm has no backup target: set one with 'skep backup init'");
    if (restic === undefined) throw new SwarmError("Unimplemented", "this manager cannot run restic");
    const target = { url: settings.target, env: settings.env };
    return { restic, repository: managerRepository(target, repositoryNameOf(id), settings.recoveryKey) };
  }
}

function wordsFor(id: string): Parameters<typeof chooseSnapshot>[2] {
  return id === stateId
    ? { subject: "the swarm's state" }
    : {
        subject: `volume ${id}`,
        emptyHint: "'skep backup ls' shows the volumes' names and their running backups",
        listCommand: `skep backup snapshots ${shellQuote(id)}`,
      };
}

const isDefault = ({ id, atMs }: SnapshotChoice): boolean => id === undefined && atMs === undefined;

function incidentalText(volume: string): string {
  return `${volume} has a newer snapshot from the backup of another service in its group: to restore that one, choose it with --snapshot from 'skep backup snapshots ${shellQuote(volume)}'`;
}

function skippedText(volume: string): string {
  return `newer snapshots of ${volume} are unconfirmed, and were skipped: see 'skep backup snapshots ${shellQuote(volume)}'`;
}

function rejectedText(volume: string): string {
  return `${volume} was last restored from this snapshot, so the newer ones were skipped: to restore one of those, choose it with --snapshot from 'skep backup snapshots ${shellQuote(volume)}'`;
}

function olderText(volume: string): string {
  return `${volume} has a newer snapshot, which remains its latest backup: if the restored data is correct, run 'skep backup run ${shellQuote(volume)}' afterwards`;
}

function dumpRefusal(volume: string): SwarmError {
  const text = `the snapshot of volume ${volume} is a dump, which can only be written to standard output, not restored to a node or volume, unless the service has the label skep.backup.load`;
  return new SwarmError("FailedPrecondition", text);
}

/** A restore point cannot leave its node, and erasing data in a pool would free no space. */
function requirePoolAllows(
  view: View,
  request: SnapshotRestoreRequest,
  { poolNodeId, hostname }: BackupSnapshot,
): void {
  const { volume: original, as: volume = original, nodeId, overwrites } = request;
  const row = view.table("volume").get(volume);
  if (overwrites && (poolNodeId || isInPool(row)))
    throw new SwarmError("FailedPrecondition", "--overwrite does not work with a pool: restore without it");
  if (poolNodeId && [nodeId, row?.home].some((each) => each && each !== poolNodeId)) {
    const text = `the restore point is on ${hostname}, and can be restored only there: use --as with a new name, and move that volume`;
    throw new SwarmError("FailedPrecondition", text);
  }
}

/** Refuses a volume that has data or users, because a drill replaces nothing. */
function requireUnused(view: View, query: Parameters<typeof holdersOf>[0]): void {
  const { volume } = query;
  const row = view.table("volume").get(volume);
  const hasData = row !== undefined && row.home !== "" && !row.copy?.isAbsent;
  if (!hasData && holdersOf(query).length === 0) return;
  const text = `volume ${volume} already exists: choose another name for --as`;
  throw new SwarmError("AlreadyExists", text);
}

/** Refuses a mistyped name, which would otherwise make a volume that nothing uses. */
function requireKnown(view: View, query: Parameters<typeof holdersOf>[0]): void {
  if (view.table("volume").get(query.volume) || holdersOf(query).length > 0) return;
  const text = `the swarm has no ${dataName(query.volume)}: --into takes a name that 'skep volume ls' lists, and --as a new name`;
  throw new SwarmError("NotFound", text);
}

function silentHomeName(view: View, row: Volume): string {
  const home = view.table("node").get(row.home);
  const name = home ? nodeName(home) : row.hostname || row.home;
  return rejoinedNodes(view, row).length > 0 ? `the former ${name}` : name;
}
