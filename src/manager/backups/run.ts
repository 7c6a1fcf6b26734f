// The parts that all runs share: numbers a snapshot, saves the state, forgets, checks and prunes.

import { asError, isKind, SwarmError, wallTime } from "../../base/index.js";
import type { BackupRecord, LastSnapshot } from "../../gen/skep/v1/backup_record.js";
import type { Repository } from "../../gen/skep/v1/transfer.js";
import { type BackupProgress, periodMs, stateId } from "../../model/index.js";
import { type BackupPlan, backupRecordOf } from "../../store/index.js";
import { continuesGeneration, type FoundData, type Numbering, nextNumbering } from "./generation.js";
import { imageSnapshots, saveImages } from "./images.js";
import type { BackupModules } from "./modules.js";
import { change, storedText } from "./records.js";
import { expiredSnapshots } from "./retention.js";
import { Displaced, type Target } from "./target.js";

const quarters = 4;

export interface RunContext extends BackupModules {
  readonly target: Target;
  /** Aborted when the leadership ends, or the settings change. */
  readonly signal: AbortSignal;
  readonly progress: (step: BackupProgress["step"], doneBytes?: number, totalBytes?: number) => void;
}

/** Stores the snapshot's generation before its first byte, so that a new leader knows where that generation is from. */
export async function beginSnapshot(
  { id, wantsConfirmation: isConfirmed }: BackupRecord,
  data: Omit<FoundData, "isConfirmed">,
  { store, writer, target, signal }: RunContext,
): Promise<Numbering & Pick<BackupRecord, "nodeKeyId">> {
  const [record, found, repository] = [backupRecordOf(store, id), { ...data, isConfirmed }, target.repositoryOf(id)];
  const nodeKeyId = await prepareRepository(id, { store, target, signal });
  const isKnown = record.isPrepared && continuesGeneration(record, found);
  const snapshots = isKnown ? undefined : await target.restic.snapshots(repository, signal);
  const begun = { ...nextNumbering(record, found, snapshots), nodeKeyId };
  await writer.update((tx) => {
    signal.throwIfAborted();
    // A move has passed the source on.
    if (data.source && tx.table("volume").get(id)?.home !== data.source.nodeId)
      throw new SwarmError("Aborted", `volume ${id} was moved during its backup`);
    const gone = snapshots?.length === 0 && { last: undefined, check: undefined };
    change(tx, id, () => ({ ...begun, ...gone, source: data.source, isPrepared: true, isRestored: false }));
  });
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
  const facts = target.factsOf("state", await beginSnapshot(record, { source: undefined, isEmpty: false }, context));
  progress("uploading");
  // The state names the snapshot of its images. It is worth saving without them, too.
  const imageError = await errorOf(context, () => saveImages(target, facts.generation, context, signal));
  const bytes = await context.saveState();
  const saved = await target.restic.saveStream(target.repositoryOf(stateId), bytes, facts, { signal });
  if (imageError) throw new SwarmError("Unknown", `the state is saved, but its images are not: ${imageError.message}`);
  return { id: saved.id, at: wallTime(facts.timeMs), bytes: saved.bytes, isEmpty: false, pauseMs: 0, isDump: false };
}

/** A repository with a failed check keeps all snapshots, because the newer ones may be the damaged ones. */
export async function forgetExpired({ id, pattern, keepMs }: BackupPlan, context: RunContext): Promise<void> {
  const { store, writer, clock, log, target, signal, progress } = context;
  const { generation, check, forgetFailure: before } = backupRecordOf(store, id);
  if (check?.failure || pattern === undefined) return;
  progress("pruning");
  const error = await errorOf(context, async () => {
    const needed = new Set([...store.table("image").all()].map(({ backupSnapshot }) => backupSnapshot));
    for (const repository of await repositoriesOf(id, context)) {
      const snapshots = await target.restic.snapshots(repository, signal);
      const retention = { generation, keepMs, periodMs: periodMs(pattern, clock.now()) };
      const expired = expiredSnapshots(snapshots, retention).filter((each) => !needed.has(each));
      if (expired.length === 0) continue;
      await target.requireClaim(signal);
      await target.restic.forget(repository, expired, signal);
      log.info("old backups forgotten", { name: id, count: expired.length });
    }
  });
  const forgetFailure = textOf(error);
  // @log The new backup is saved. The target may refuse deletions.
  if (error) log.warn("old backups were not forgotten", { name: id, reason: forgetFailure });
  if (forgetFailure !== before) await writer.update((tx) => change(tx, id, () => ({ forgetFailure })));
}

/** Reads all data, or the next quarter. Only a sound repository is pruned. */
export async function checkRepository(id: string, scope: "all" | "quarter", context: RunContext): Promise<void> {
  const { store, writer, clock, log, target, signal, progress } = context;
  const before = backupRecordOf(store, id).check;
  // A sound quarter says nothing about the damage that an earlier check has found.
  const hasReadAll = scope === "all" || !!before?.failure;
  const quarter = hasReadAll ? (before?.quarter ?? 0) : ((before?.quarter ?? 0) % quarters) + 1;
  const subset = hasReadAll ? { part: 1, parts: 1 } : { part: quarter, parts: quarters };
  progress("checking");
  const error = await errorOf(context, async () => {
    for (const repository of await repositoriesOf(id, context)) await target.restic.check(repository, subset, signal);
  });
  // A user may delete the repository of a volume that has left the swarm. The claim shows that the target is there.
  const isRemoved = isKind(error, "NotFound") && id !== stateId && store.table("volume").get(id) === undefined;
  if (isRemoved && !(await errorOf(context, () => target.requireClaim(signal))))
    return writer.update((tx) => tx.delete("backup", id));
  // @log The repository is damaged, or the target failed.
  if (error) log.warn("backup check failed", { name: id, reason: error.message });
  const mayPrune = error === undefined && (scope === "quarter" || !!before?.pruneFailure);
  const pruneFailure = mayPrune
    ? textOf(await errorOf(context, () => prune(id, context)))
    : (before?.pruneFailure ?? "");
  const check = { at: wallTime(clock.now()), quarter, hasReadAll, failure: textOf(error), pruneFailure };
  await writer.update((tx) => change(tx, id, () => ({ check })));
}

async function prune(id: string, context: RunContext): Promise<void> {
  const { target, signal, progress } = context;
  progress("pruning");
  await target.requireClaim(signal);
  for (const repository of await repositoriesOf(id, context)) await target.restic.prune(repository, signal);
}

/** The images belong to the state. A swarm without stored images leaves their repository alone. */
async function repositoriesOf(id: string, { store, target, signal }: RunContext): Promise<readonly Repository[]> {
  const hasImages =
    id === stateId && store.table("image").size > 0 && (await imageSnapshots(target, signal)) !== undefined;
  return [target.repositoryOf(id), ...(hasImages ? [target.images] : [])];
}

/** Undefined: the work succeeded. It still throws what ends the whole job. */
async function errorOf({ signal }: RunContext, work: () => Promise<unknown>): Promise<Error | undefined> {
  try {
    await work();
    return undefined;
  } catch (error) {
    if (signal.aborted || error instanceof Displaced) throw error;
    return asError(error);
  }
}

function textOf(error: Error | undefined): string {
  return error ? storedText(error.message) : "";
}
