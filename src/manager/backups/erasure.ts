// Deletes the backups of a stack, for `skep stack erase`.

import { isKind, mapAtMost, SwarmError } from "../../base/index.ts";
import { type ScheduledBackups, stackIn, stateId } from "../../model/index.ts";
import { backupRecordOf } from "../../store/index.ts";
import { saveImages } from "./images.ts";
import { snapshotsOf } from "./kept.ts";
import type { BackupModules } from "./modules.ts";
import { Target } from "./target.ts";

const listsAtOnce = 4;

export class StackBackups {
  readonly #modules: BackupModules & { readonly runs: Pick<ScheduledBackups, "progressOf"> };

  constructor(modules: BackupModules & { readonly runs: Pick<ScheduledBackups, "progressOf"> }) {
    this.#modules = modules;
  }

  /**
   * The removed volumes whose snapshots have this stack's label, but whose records, from an older Skep, name no stack.
   */
  async findUnowned(stack: string, signal: AbortSignal): Promise<readonly string[]> {
    const { store } = this.#modules;
    const settings = store.cluster?.backups;
    if (settings === undefined) return [];
    const target = new Target(settings, this.#modules);
    const unowned = [...store.table("backup").all()].filter(
      ({ id, stack: owner }) => owner === undefined && !id.startsWith("@") && !store.table("volume").get(id),
    );
    const found = await mapAtMost(unowned, listsAtOnce, async ({ id }) =>
      (await snapshotsOf(target, id, signal)).some(({ labels }) => stackIn(labels) === stack) ? id : [],
    );
    return found.flat();
  }

  /** Can be repeated. Without a target, the records stay, so that a later erasure finds their snapshots. */
  async erase(stack: string, ids: readonly string[], signal: AbortSignal): Promise<void> {
    const { store, writer } = this.#modules;
    const settings = store.cluster?.backups;
    if (settings === undefined) return;
    if (settings.isSuspended) throw new SwarmError("FailedPrecondition", "they are suspended");
    const target = new Target(settings, this.#modules);
    await target.requireClaim(signal);
    for (const id of ids.filter((each) => store.table("backup").get(each)))
      await this.#whileIdle(id, () => this.#forget(target, stack, id, signal));
    await this.#whileIdle(stateId, async () => {
      await writer.update((tx) => tx.put("backup", { ...backupRecordOf(tx, stateId), followsErasure: true }));
      // The newest snapshot of the stored images never expires, so it must not have the stack's.
      await saveImages(target, backupRecordOf(store, stateId).generation, this.#modules, signal, true);
    });
  }

  async #forget(target: Target, stack: string, id: string, signal: AbortSignal): Promise<void> {
    const repository = target.repositoryOf(id);
    const all = await snapshotsOf(target, id, signal);
    // Another stack may have had a volume of this name before.
    const own = all.filter(({ labels }) => (stackIn(labels) ?? stack) === stack).map((each) => each.id);
    if (own.length > 0) await target.restic.forget(repository, own, signal);
    await target.restic.prune(repository, signal, true).catch((error: unknown) => {
      if (!isKind(error, "NotFound")) throw error;
    });
    await this.#modules.writer.update((tx) => {
      const record = tx.table("backup").get(id);
      // The record stays while the repository still has another stack's snapshots.
      if (record && own.length < all.length) tx.put("backup", { ...record, last: undefined, stack: undefined });
      else if (record) tx.delete("backup", id);
    });
  }

  #whileIdle(id: string, work: () => Promise<void>): Promise<void> {
    const { runs, locks } = this.#modules;
    if (runs.progressOf(id)) throw new SwarmError("FailedPrecondition", `a backup or a check of ${id} is in progress`);
    return locks.during([id], work);
  }
}
