// Verifies the backups of one volume or of the cluster state, each week or on request. It tests a restore, runs `restic
// check`, and prunes the repository if that has passed.

import { hasErrorCode, isKind, wallTime } from "../../base/index.ts";
import type { RepositoryCheck } from "../../gen/skep/v1/backup_record.ts";
import { downloadsArePaused, isRestoreTestDue, stateId, testsRestores, verifyModeOf } from "../../model/index.ts";
import { backupRecordOf } from "../../store/index.ts";
import { isDamaged, isFinding, quarters, subsetToRead } from "./check-scope.ts";
import { change } from "./records.ts";
import { testRestore } from "./restore-test.ts";
import { errorOf, type RunContext, repositoriesOf, textOf } from "./run.ts";

/** `weekly`, or what a user has asked for. */
export type CheckOccasion =
  "weekly" | { readonly wantsCheck: boolean; readonly wantsRestoreTest?: boolean | undefined };

export async function checkRepository(id: string, occasion: CheckOccasion, context: RunContext): Promise<void> {
  const { store, writer, clock, log, target, signal, progress } = context;
  const before = backupRecordOf(store, id).check;
  const isPaused = occasion === "weekly" && downloadsArePaused(before, clock.now());
  // Downloads pause after the target's download cap was hit. Only a read of all data can clear known damage, so the
  // check of a damaged repository is postponed.
  if (isPaused && before && isDamaged(before))
    return writer.update((tx) => change(tx, id, () => ({ check: { ...before, at: wallTime(clock.now()) } })));
  const { restoreTest, testError, hasTested, ...wishes } = await testIfDue(id, occasion, isPaused, context);
  const subset = isPaused ? undefined : subsetToRead({ before, ...wishes });
  progress("checking");
  const error = await errorOf(context, async () => {
    // The target would deny the check's first request without a reason.
    if (hasErrorCode(testError, "download-cap")) throw testError;
    for (const repository of await repositoriesOf(id, context)) await target.restic.check(repository, subset, signal);
  });
  // A user may delete the repository of a volume that has left the swarm. The claim shows that the target is there.
  const isRemoved = isKind(error, "NotFound") && id !== stateId && store.table("volume").get(id) === undefined;
  if (isRemoved && !(await errorOf(context, () => target.requireClaim(signal))))
    return writer.update((tx) => tx.delete("backup", id));
  // @log The repository is corrupt, or the backup target failed.
  if (error) log.warn("backup check failed", { name: id, reason: error.message });
  // Pruning follows each weekly check that has passed. A requested check only repeats a prune that has failed.
  const mayPrune = error === undefined && (occasion === "weekly" || !!before?.pruneFailure);
  const pruneFailure = mayPrune
    ? textOf(await errorOf(context, () => prune(id, context)))
    : (before?.pruneFailure ?? "");
  const hasDownloaded = error === undefined && (hasTested || subset !== undefined);
  const earlierCap = hasDownloaded ? undefined : before?.cappedAt;
  const check: RepositoryCheck = {
    at: wallTime(clock.now()),
    // The last quarter of the data that was read without an error.
    quarter: subset?.parts === quarters && error === undefined ? subset.part : (before?.quarter ?? 0),
    hasReadAll: subset?.parts === 1,
    hasRun: true,
    failure: textOf(error),
    // The check has failed, but not because of damaged data, as when the target is unreachable.
    isInconclusive: error !== undefined && !isFinding(error) && !isDamaged(before),
    pruneFailure,
    restoreTest,
    cappedAt: hasErrorCode(error, "download-cap") ? wallTime(clock.now()) : earlierCap,
  };
  await writer.update((tx) => change(tx, id, () => ({ check })));
}

/**
 * Runs the restore test if it is due, and says what is then left for the check to read: all data on request or after a
 * new failure of the test, and otherwise a quarter each week, unless a recent test has proven the backup.
 */
async function testIfDue(id: string, occasion: CheckOccasion, isPaused: boolean, context: RunContext) {
  const { store, clock, target } = context;
  const before = backupRecordOf(store, id).check;
  const mode = verifyModeOf(target.settings);
  const isWeekly = occasion === "weekly";
  const isInSwarm = id === stateId || store.table("volume").get(id) !== undefined;
  const isTested = testsRestores(mode) && isInSwarm;
  // A failed test keeps old snapshots from expiring. If the volume is no longer tested, that would last for good, so
  // the weekly check clears the failure.
  const earlier = before?.restoreTest && {
    ...before.restoreTest,
    ...(isWeekly && !isTested && { failure: "", obstacle: "", isStuck: undefined }),
  };
  const isDue = isWeekly ? isTested && !isPaused && isRestoreTestDue(earlier, clock.now()) : occasion.wantsRestoreTest;
  const tested = isDue ? await testRestore(id, earlier, context) : undefined;
  const restoreTest = tested?.restoreTest ?? earlier;
  // The state's test leaves out its images.
  const isProven = isTested && id !== stateId && !isRestoreTestDue(restoreTest, clock.now());
  return {
    restoreTest,
    testError: tested?.error,
    hasTested: tested !== undefined && tested.error === undefined,
    wantsAll: (!isWeekly && occasion.wantsCheck) || (!!restoreTest?.failure && !earlier?.failure),
    wantsQuarter: isWeekly && mode !== "off" && !isProven,
  };
}

async function prune(id: string, context: RunContext): Promise<void> {
  const { target, signal, progress } = context;
  progress("pruning");
  await target.requireClaim(signal);
  const { followsErasure } = backupRecordOf(context.store, id);
  for (const repository of await repositoriesOf(id, context))
    await target.restic.prune(repository, signal, followsErasure);
}
