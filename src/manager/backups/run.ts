// The steps that all backups share: numbering a snapshot, saving the cluster state, and deleting expired snapshots.

import { asError, SwarmError, wallTime } from "../../base/index.ts";
import type { BackupRecord, LastSnapshot } from "../../gen/skep/v1/backup_record.ts";
import type { Repository } from "../../gen/skep/v1/transfer.ts";
import { type BackupProgress, periodMs, stateId } from "../../model/index.ts";
import { allPoints, type BackupPlan, backupRecordOf } from "../../store/index.ts";
import { isDamaged } from "./check-scope.ts";
import { continuesGeneration, type FoundData, hasDiverged, type Numbering, nextNumbering } from "./generation.ts";
import { imageSnapshots, saveImages } from "./images.ts";
import type { BackupModules } from "./modules.ts";
import type { Pacing } from "./pacing.ts";
import { change, storedText } from "./records.ts";
import { expiredSnapshots, keepMsOf, replacedBefore } from "./retention.ts";
import { Displaced, type Target } from "./target.ts";

export interface RunContext extends BackupModules {
  readonly target: Target;
  readonly pacing: Pacing;
  /** Aborted when the leadership ends, or the settings change. */
  readonly signal: AbortSignal;
  readonly progress: (step: BackupProgress["step"], doneBytes?: number, totalBytes?: number) => void;
}

/**
 * Numbers the next snapshot. A *generation* is a series of snapshots of the same data, and other data starts a new one.
 * It is stored before the first byte, so that a new leader knows where that generation is from.
 */
export async function beginSnapshot(
  { id, wantsConfirmation: isConfirmed }: BackupRecord,
  data: Omit<FoundData, "isConfirmed" | "isDiverged">,
  { store, writer, target, pacing, signal }: RunContext,
): Promise<Numbering & Pick<BackupRecord, "nodeKeyId">> {
  const record = backupRecordOf(store, id);
  const repository = target.repositoryOf(id);
  const nodeKeyId = await prepareRepository(id, { store, target, signal });
  // Whether this is still the data of the earlier snapshots, and not a replaced or emptied volume.
  const continues = continuesGeneration(record, { ...data, isConfirmed });
  const isKnown = record.isPrepared && continues;
  // Even if the record knows the repository, its snapshots are listed from time to time. Unknown ones show that the
  // managers' disks were cloned or rolled back, and the record has *diverged*.
  const listed = isKnown && pacing.wasCompared(id) ? undefined : await target.restic.snapshots(repository, signal);
  const isDiverged = continues && hasDiverged(record, listed ?? [], target.settings.claim);
  const found = { ...data, isConfirmed, isDiverged };
  const snapshots = isKnown && !isDiverged ? undefined : listed;
  const begun = { ...nextNumbering(record, found, snapshots), nodeKeyId };
  // If the volume was replaced, its smaller size is not a loss within the same data.
  const isSameCopy = continuesGeneration(
    { ...record, isRestored: false },
    { ...found, isEmpty: false, loss: undefined },
  );
  const loss = isSameCopy ? (data.loss ?? record.loss) : undefined;
  await writer.update((tx) => {
    signal.throwIfAborted();
    // The volume has moved to another node, so the record must not name the old copy as its source.
    if (data.source && tx.table("volume").get(id)?.home !== data.source.nodeId)
      throw new SwarmError("Aborted", `volume ${id} was moved during its backup`);
    // The repository is empty, so the record forgets its last snapshot and its last check.
    const gone = snapshots?.length === 0 && { last: undefined, check: undefined };
    change(tx, id, () => ({ ...begun, ...gone, loss, source: data.source, isPrepared: true, isRestored: false }));
  });
  if (listed) pacing.compared(id);
  return begun;
}

/** Makes the record's repository unless it is known to exist. Resolves with the id of the nodes' key. */
export async function prepareRepository(
  id: string,
  { store, target, signal }: Pick<RunContext, "store" | "target" | "signal">,
): Promise<string> {
  const record = backupRecordOf(store, id);
  return (record.isPrepared ? record : await target.restic.create(target.repositoryOf(id), signal)).nodeKeyId;
}

export async function saveState({ record }: BackupPlan, context: RunContext): Promise<LastSnapshot> {
  const { target, signal, progress } = context;
  if (context.saveState === undefined) throw new SwarmError("Unimplemented", "this manager cannot save its state");
  await target.requireClaim(signal);
  const begun = await beginSnapshot(record, { source: undefined, isEmpty: false }, context);
  const facts = { ...target.factsOf("state", begun), isUnconfirmed: begun.isUnconfirmed };
  progress("uploading");
  // The state names the snapshot of its images. It is worth saving without them, too.
  const imageError = await errorOf(context, () => saveImages(target, facts.generation, context, signal));
  const bytes = await context.saveState();
  const saved = await target.restic.saveStream(target.repositoryOf(stateId), bytes, facts, { signal });
  if (imageError)
    throw new SwarmError(
      "Unknown",
      `the swarm state was backed up, but the stored images were not: ${imageError.message}`,
    );
  return { id: saved.id, at: wallTime(facts.timeMs), bytes: saved.bytes, isEmpty: false, pauseMs: 0, isDump: false };
}

/** Expires old snapshots. A damaged repository keeps all snapshots, because the newer ones may be the damaged ones. */
export async function forgetExpired({ id, pattern, keepMs }: BackupPlan, context: RunContext): Promise<void> {
  const { store, writer, clock, log, target, signal, progress } = context;
  const { generation, isUnconfirmed, check, followsErasure, forgetFailure: before } = backupRecordOf(store, id);
  if (isDamaged(check) || check?.restoreTest?.failure || pattern === undefined) return;
  // An unconfirmed state may be that of a cloned swarm, which does not know which image snapshots the original needs.
  if (id === stateId && isUnconfirmed) return;
  progress("pruning");
  const error = await errorOf(context, async () => {
    const needed = new Set([
      ...[...store.table("image").all()].map(({ backupSnapshot }) => backupSnapshot),
      ...allPoints(store).map(({ snapshot }) => snapshot),
    ]);
    // The state's repository comes before that of its images.
    let oldestStateMs: number | undefined;
    for (const repository of await repositoriesOf(id, context)) {
      const snapshots = await target.restic.snapshots(repository, signal);
      // A shortened retention takes effect only after a delay, so that a stolen credential deletes nothing at once.
      const heldMs = keepMsOf(backupRecordOf(store, id), clock.now());
      const retention = { generation, keepMs: Math.max(keepMs, heldMs), periodMs: periodMs(pattern, clock.now()) };
      const old = new Set([...expiredSnapshots(snapshots, retention), ...replacedBefore(snapshots, oldestStateMs)]);
      const expired = [...old].filter((each) => !needed.has(each));
      // After a stack's erasure, the image snapshots that no remaining state can name are deleted too.
      if (followsErasure)
        oldestStateMs = Math.min(...snapshots.flatMap((each) => (old.has(each.id) ? [] : each.timeMs)));
      if (expired.length === 0) continue;
      await target.requireClaim(signal);
      await target.restic.forget(repository, expired, signal);
      log.info("old backups forgotten", { name: id, count: expired.length });
    }
  });
  const forgetFailure = textOf(error);
  // @log The new backup was saved, but expired ones were not deleted. The target may not allow deletions.
  if (error) log.warn("old backups were not forgotten", { name: id, reason: forgetFailure });
  if (forgetFailure !== before) await writer.update((tx) => change(tx, id, () => ({ forgetFailure })));
}

/** The images belong to the state. A swarm without stored images leaves their repository alone. */
export async function repositoriesOf(
  id: string,
  { store, target, signal }: RunContext,
): Promise<readonly Repository[]> {
  const hasHadImages = store.table("image").size > 0 || backupRecordOf(store, id).followsErasure === true;
  const hasImages = id === stateId && hasHadImages && (await imageSnapshots(target, signal)) !== undefined;
  return [target.repositoryOf(id), ...(hasImages ? [target.images] : [])];
}

/** Undefined: the work succeeded. It still throws what ends the whole job. */
export async function errorOf({ signal }: RunContext, work: () => Promise<unknown>): Promise<Error | undefined> {
  try {
    await work();
    return undefined;
  } catch (error) {
    if (signal.aborted || error instanceof Displaced) throw error;
    return asError(error);
  }
}

export function textOf(error: Error | undefined): string {
  return error ? storedText(error.message) : "";
}
