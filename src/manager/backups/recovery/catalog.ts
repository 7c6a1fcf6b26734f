// Lists a volume's backups and restore points, and chooses the one to restore.

import { isKind, SwarmError, shellQuote } from "../../../base/index.ts";
import { type Repository } from "../../../gen/skep/v1/transfer.ts";
import {
  type BackupSnapshot,
  chooseSnapshot,
  managerRepository,
  type Restic,
  repositoryNameOf,
  restoredLatest,
  type SnapshotChoice,
  type SnapshotRestoreRequest,
  stateId,
  withoutIncidental,
} from "../../../model/index.ts";
import { backupRecordOf, mayWrite, type View } from "../../../store/index.ts";
import { formerDirectoryOf } from "../../control/index.ts";
import type { PoolPoints } from "./pool-points.ts";

/** A backup that follows a restore point this closely was made from it, and is slower to restore. */
const samePointMs = 1_000;

export interface SnapshotCatalogModules {
  readonly store: View;
  readonly restic?: Restic | undefined;
  readonly points: PoolPoints;
}

export class SnapshotCatalog {
  readonly #modules: SnapshotCatalogModules;

  constructor(modules: SnapshotCatalogModules) {
    this.#modules = modules;
  }

  /** Lists a volume's snapshots. */
  async snapshotsOf(id: string, signal: AbortSignal): Promise<readonly BackupSnapshot[]> {
    // A volume that was never saved has no repository. A target without the state's repository is not the target.
    const { restic, repository } = this.open(id);
    return restic.snapshots(repository, signal).catch(async (error: unknown) => {
      if (!isKind(error, "NotFound") || id === stateId) throw error;
      await this.snapshotsOf(stateId, signal);
      return [];
    });
  }

  /**
   * Returns the restore point that the request chooses, or else the backups. These points are snapshots in the storage
   * pool on the volume's node. Without a choice, no point is taken: the newest one has the damage that the user wants
   * to undo.
   */
  async candidates({ volume, choice = {}, wantsDump }: SnapshotRestoreRequest, signal: AbortSignal) {
    const { id, atMs } = choice;
    const hasTarget = this.#modules.store.cluster?.backups !== undefined;
    const points = wantsDump || (isDefault(choice) && hasTarget) ? [] : await this.#modules.points.list(volume);
    if (points.length > 0 && !hasTarget) {
      if (!isDefault(choice)) return [chooseSnapshot(points, choice, wordsFor(volume))];
      const text = `${volume} has restore points, but no backup: choose one with --at, or with --snapshot from 'skep backup snapshots ${shellQuote(volume)}'`;
      throw new SwarmError("FailedPrecondition", text);
    }
    // A user gives a time in whole seconds, so a point's milliseconds are ignored.
    const fitting = points.filter((each) =>
      id ? each.id.startsWith(id) : each.timeMs - (each.timeMs % 1_000) <= (atMs ?? 0),
    );
    if (fitting.length === 0) return this.snapshotsOf(volume, signal);
    const point = chooseSnapshot(fitting, choice, wordsFor(volume));
    if (id) return [point];
    // A point must be usable while the target is down.
    const backups = await this.snapshotsOf(volume, signal).catch(() => []);
    // A backup wins if it lies between the point and the requested time.
    const isCloser = ({ timeMs, isUnconfirmed, kind }: BackupSnapshot): boolean =>
      kind === "files" && !isUnconfirmed && timeMs > point.timeMs + samePointMs && timeMs <= (atMs ?? 0);
    return backups.some(isCloser) ? backups : [point];
  }

  /** Chooses a snapshot. If none fits, the error names the directory that has the volume's earlier backups. */
  choose(id: string, snapshots: readonly BackupSnapshot[], choice: SnapshotChoice): BackupSnapshot {
    // Only a restore point has a pool, and `candidates` has already chosen it.
    if (snapshots[0]?.poolNodeId) return snapshots[0];
    try {
      if (!isDefault(choice)) return chooseSnapshot(snapshots, choice, wordsFor(id));
      return this.restoredOf(id, snapshots) ?? chooseSnapshot(withoutIncidental(snapshots), choice, wordsFor(id));
    } catch (error) {
      const directory = formerDirectoryOf(this.#modules.store, id);
      if (directory === undefined || !isKind(error, "NotFound")) throw error;
      const hint = `'skep backup restore ${shellQuote(directory)} --into ${id}' restores a backup from before it was converted to a volume`;
      throw new SwarmError("NotFound", `${error.message}: ${hint}`);
    }
  }

  /** The snapshot that the volume was last restored from. It counts as the latest until a later backup is confirmed. */
  restoredOf(id: string, snapshots: readonly BackupSnapshot[]): BackupSnapshot | undefined {
    return restoredLatest(snapshots, backupRecordOf(this.#modules.store, id).restoredSnapshot);
  }

  /** Says why the restore passes over newer snapshots. */
  newerWarnings(
    { volume, as = volume, choice = {}, wantsDump }: SnapshotRestoreRequest,
    snapshots: readonly BackupSnapshot[],
    snapshot: BackupSnapshot,
  ): readonly string[] {
    // An *unconfirmed* snapshot has data that may not be the volume's, as after it was emptied. An *incidental* one was
    // made only because another service of its group was backed up.
    const newer = snapshots.slice(snapshots.indexOf(snapshot) + 1);
    const confirmed = newer.filter(({ isUnconfirmed }) => !isUnconfirmed);
    const skipped = isDefault(choice) && confirmed.length < newer.length ? [skippedText(volume)] : [];
    if (confirmed.length === 0) return skipped;
    if (isDefault(choice) && this.restoredOf(volume, snapshots)) return [...skipped, rejectedText(volume)];
    if (as !== volume || wantsDump) return skipped;
    if (confirmed.every(({ isIncidental }) => isIncidental)) return [...skipped, incidentalText(volume)];
    // The store cannot record the restored snapshot yet. @compat 0.10
    return mayWrite(this.#modules.store, "backup.restoredSnapshot") ? skipped : [...skipped, olderText(volume)];
  }

  open(id: string): { readonly restic: Restic; readonly repository: Repository } {
    const { store, restic } = this.#modules;
    const settings = store.cluster?.backups;
    if (settings === undefined)
      throw new SwarmError("FailedPrecondition", "this swarm has no backup target: set one with 'skep backup init'");
    if (restic === undefined) throw new SwarmError("Unimplemented", "this manager cannot run restic");
    const target = { url: settings.target, env: settings.env };
    return { restic, repository: managerRepository(target, repositoryNameOf(id), settings.recoveryKey) };
  }
}

export function wordsFor(id: string): Parameters<typeof chooseSnapshot>[2] {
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
