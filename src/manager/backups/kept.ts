// Lists and deletes old generations of backups, for `skep backup kept` and `skep backup forget`. They belong to volumes
// that were removed, replaced or restored, and never expire.

import { isKind, SwarmError, sleep } from "../../base/index.ts";
import { encodeSnapshot, type KeptGeneration } from "../../docker/index.ts";
import {
  type ArchiveEvent,
  type BackupSnapshot,
  dataName,
  isCheckoutId,
  latestSnapshot,
  type ScheduledBackups,
  stateId,
} from "../../model/index.ts";
import { backupPlansOf, backupRecordOf, type View } from "../../store/index.ts";
import type { Archives } from "../volumes/transfer/index.ts";
import { isDamaged } from "./check-scope.ts";
import type { BackupModules } from "./modules.ts";
import { Target } from "./target.ts";

/** The time that `backup forget` waits for a running backup or check. */
const busyMs = 60_000;
const pollMs = 250;

interface KeptBackupsModules extends BackupModules {
  readonly archives: Pick<Archives, "follow">;
  readonly runs: Pick<ScheduledBackups, "progressOf">;
}

type Events = AsyncIterable<ArchiveEvent<readonly KeptGeneration[]>>;

export class KeptBackups {
  readonly #modules: KeptBackupsModules;

  constructor(modules: KeptBackupsModules) {
    this.#modules = modules;
  }

  /** Lists the kept generations of one volume, or of all volumes that the swarm remembers. */
  list(volume: string | undefined, client: AbortSignal): Events {
    const { store, archives } = this.#modules;
    return archives.follow(async ({ signal }) => {
      const target = this.#target();
      const known = [...store.table("backup").all()]
        // A *generation* is a series of backups of the same data. An existing volume has old ones only after its first.
        // `stateId` names the backups of the swarm's own state.
        .filter(({ id, generation }) => id !== stateId && generation > (isInSwarm(store, id) ? 1 : 0))
        .map(({ id }) => id);
      const kept: KeptGeneration[] = [];
      for (const id of volume === undefined ? known.sort() : [volume])
        kept.push(...keptGenerations(store, id, await snapshotsOf(target, id, signal)));
      return kept;
    }, client);
  }

  /** Forgets all of these generations or none, and frees their space. */
  forget(id: string, generations: readonly number[], client: AbortSignal): Events {
    const { archives, locks, runs, clock } = this.#modules;
    return archives.follow(async ({ signal }) => {
      for (const endMs = clock.monotonic() + busyMs; runs.progressOf(id); await sleep(clock, pollMs, signal))
        if (clock.monotonic() >= endMs)
          throw new SwarmError("FailedPrecondition", `a backup or a check of ${dataName(id)} is in progress`);
      return locks.during([id], () => this.#forget(id, generations, signal));
    }, client);
  }

  async #forget(id: string, generations: readonly number[], signal: AbortSignal): Promise<readonly KeptGeneration[]> {
    const { store, writer, log } = this.#modules;
    const target = this.#target();
    // Backups are suspended in a restored swarm. It would pass for the original at the target, but its list of volumes
    // is older, so it must delete nothing.
    if (target.settings.isSuspended)
      throw new SwarmError("FailedPrecondition", "backups are suspended: 'skep backup init' resumes them");
    await target.requireClaim(signal);
    const snapshots = await snapshotsOf(target, id, signal);
    const chosen = keptGenerations(store, id, snapshots).filter(({ Generation }) => generations.includes(Generation));
    for (const number of generations) {
      const found = chosen.find(({ Generation }) => Generation === number);
      const why = found ? found.Needed : "'skep backup kept' does not list it";
      if (why)
        throw new SwarmError("FailedPrecondition", `generation ${number} of ${dataName(id)} cannot be deleted: ${why}`);
    }
    const ids = snapshots.filter(({ generation }) => generations.includes(generation)).map((each) => each.id);
    await target.restic.forget(target.repositoryOf(id), ids, signal);
    log.info("kept backups forgotten", { name: id, count: ids.length });
    await writer.update((tx) => {
      const record = tx.table("backup").get(id);
      if (record?.last && ids.includes(record.last.id)) tx.put("backup", { ...record, last: undefined });
    });
    await target.restic.prune(target.repositoryOf(id), signal);
    await writer.update((tx) => {
      if (ids.length === snapshots.length && !isInSwarm(tx, id) && tx.table("backup").get(id)) tx.delete("backup", id);
    });
    return chosen;
  }

  #target(): Target {
    const settings = this.#modules.store.cluster?.backups;
    if (settings) return new Target(settings, this.#modules);
    throw new SwarmError("FailedPrecondition", "the swarm has no backup target: 'skep backup init' sets one");
  }
}

function keptGenerations(view: View, id: string, snapshots: readonly BackupSnapshot[]): readonly KeptGeneration[] {
  const isPresent = isInSwarm(view, id);
  const record = backupRecordOf(view, id);
  const latest = latestSnapshot(snapshots, record.restoredSnapshot);
  return [...Map.groupBy(snapshots, ({ generation }) => generation)].flatMap(([Generation, own]) => {
    const last = own.at(-1);
    if (last === undefined || (isPresent && Generation === record.generation)) return [];
    const damage =
      isDamaged(record.check) || record.check?.restoreTest?.failure
        ? "the newer backups failed their integrity check"
        : record.check?.failure && "the newer backups could not be checked";
    const Needed = Generation === latest?.generation ? "it contains the volume's latest backup" : damage;
    const facts = { Name: id, Generation, Snapshots: own.length, Last: encodeSnapshot(last), Removed: !isPresent };
    return { ...facts, ...(isPresent && Needed && { Needed }) };
  });
}

function isInSwarm(view: View, id: string): boolean {
  if (isCheckoutId(id)) return backupPlansOf(view).some((plan) => plan.id === id && plan.checkout);
  return view.table("volume").get(id) !== undefined;
}

/**
 * A volume without a repository has no snapshots. But if the repository of the swarm's state is missing too, this is
 * the wrong target, and the call fails.
 */
export function snapshotsOf(target: Target, id: string, signal: AbortSignal): Promise<readonly BackupSnapshot[]> {
  return target.restic.snapshots(target.repositoryOf(id), signal).catch(async (error: unknown) => {
    if (!isKind(error, "NotFound") || id === stateId) throw error;
    await snapshotsOf(target, stateId, signal);
    return [];
  });
}
