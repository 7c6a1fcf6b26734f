// Runs one backup or repository check that due.ts has chosen, and stores the result.

import { type Counter, hasErrorCode, isKind, messageOf, millis } from "../../base/index.ts";
import { TaskState } from "../../gen/skep/v1/objects.ts";
import { isWanted, stateOf } from "../../model/index.ts";
import { type BackupPlan, changePoints, isLeadershipLost, requestStateRun, type View } from "../../store/index.ts";
import { checkRepository } from "./check.ts";
import { saveCheckout, VanishedPaths } from "./checkout-run.ts";
import { suspend } from "./claim-check.ts";
import type { Work } from "./due.ts";
import { Withdrawn } from "./points/last-moment.ts";
import { answer, change, recordFailure, recordSuccess, storedText } from "./records.ts";
import { forgetExpired, type RunContext, saveState } from "./run.ts";
import { Displaced } from "./target.ts";
import type { Failure, Report } from "./volume-run/outcome.ts";
import { VolumeRun } from "./volume-run/run.ts";

export interface JobModules extends RunContext {
  readonly leadership: AbortSignal;
  readonly runs: Counter;
}

/** Rejects if the outcome could not be stored. The work is then still due. */
export async function runJob(work: Work, modules: JobModules): Promise<void> {
  try {
    if (work.kind === "check") for (const { id } of work.plans) await checkIfReachable(id, modules);
    else for (const plan of await save(work, modules)) await followUp(plan, work, modules);
  } catch (error) {
    // Displaced: another swarm has taken over the backup target, so this one suspends its backups.
    if (!(error instanceof Displaced)) throw error;
    await suspend(error, modules.target, modules);
  }
}

/** Checks a repository if the target answers. */
async function checkIfReachable(id: string, modules: JobModules): Promise<void> {
  // A target that does not answer is no sign of damage, so the check is put off. A backup of the swarm's state is
  // requested instead, which reports the outage.
  const { writer, target, signal } = modules;
  try {
    await target.requireClaim(signal);
  } catch (error) {
    if (signal.aborted || error instanceof Displaced) throw error;
    return writer.update((tx) => requestStateRun(tx));
  }
  await checkRepository(id, "weekly", modules);
}

/** Returns the plans that have a new snapshot. */
async function save(work: Work, modules: JobModules): Promise<readonly BackupPlan[]> {
  const { store, writer, clock, log, locks, signal, leadership, pacing, runs } = modules;
  // `point` is set if the run takes a deploy's restore point. With `at`, only its upload is left.
  const startMs = work.point?.at ? millis(work.point.at) : clock.now();
  // A *plan* is one thing to back up, such as a volume. These plans have no outcome yet. Each has its surroundings at
  // the start, so that a failure can be traced to a change during the run.
  const open = new Map(work.plans.map((plan) => [plan, surroundingsOf(store, plan)]));
  const saved: BackupPlan[] = [];
  const report: Report = async (plan, outcome) => {
    const before = open.get(plan);
    open.delete(plan);
    if ("error" in outcome) return fail(plan, outcome, before !== surroundingsOf(store, plan), work, modules);
    await writer.update((tx) => {
      signal.throwIfAborted();
      recordSuccess(tx, plan.record, outcome.last, startMs);
      const { id: snapshot, at } = outcome.last;
      if (work.point) changePoints(tx, work.point, [plan.id], { snapshot, at });
    });
    saved.push(plan);
    pacing.ended(plan.id);
    runs.add(1, { result: "saved" });
    const { id: snapshot, bytes, pauseMs } = outcome.last;
    log.info("backup saved", { name: plan.id, snapshot: snapshot.slice(0, 8), bytes, pauseMs });
  };
  const failAll = async (error: unknown): Promise<void> => {
    if (signal.aborted || error instanceof Displaced || isLeadershipLost(error)) throw error;
    for (const plan of [...open.keys()]) await report(plan, { error });
  };
  if (work.kind === "state") {
    for (const plan of work.plans) await saveState(plan, modules).then((last) => report(plan, { last }), failAll);
    return saved;
  }
  // A *checkout* is a project's directory on a node. Any other plan is for a volume.
  const [first] = work.plans;
  if (first?.checkout) {
    await saveCheckout(first, first.checkout, modules).then((last) => report(first, { last }), failAll);
    return saved;
  }
  const run = new VolumeRun(work, report, modules);
  const ids = work.plans.map(({ id }) => id);
  await locks.during(ids, async () => {
    try {
      await run.run().catch(failAll);
    } finally {
      await run.cleanUp(leadership);
    }
  });
  return saved;
}

/** Records a failure. A run that an update, a move or a restart has disturbed is repeated instead. */
async function fail(
  { id, record }: BackupPlan,
  { error, keepsCopy }: Failure,
  hasChanged: boolean,
  { point }: Work,
  modules: JobModules,
): Promise<void> {
  const { writer, clock, log, signal, pacing, runs } = modules;
  if (signal.aborted || isLeadershipLost(error)) throw error;
  // No task waits for this restore point any longer.
  if (error instanceof Withdrawn) return;
  const reason = messageOf(error);
  // Somebody may have removed the repository, or the nodes' key.
  const isUnprepared = record.isPrepared && (isKind(error, "NotFound") || isKind(error, "PermissionDenied"));
  if (isUnprepared) await writer.update((tx) => change(tx, id, () => ({ isPrepared: false })));
  // Only a restore point that was already copied has `keepsCopy`. If that is true, its upload is retried. The run
  // itself is never repeated, because it would save the data that the deploy has migrated by now.
  const mayRepeat = keepsCopy === undefined && (hasChanged || isUnprepared || isKind(error, "Aborted"));
  if (keepsCopy || (mayRepeat && pacing.mayRepeat(id))) return log.info("backup interrupted", { name: id, reason });
  const cause = {
    ...(error instanceof VanishedPaths && { vanishedPaths: [...error.paths] }),
    ...(hasErrorCode(error, "long-pause") && { isTooBusy: true }),
  };
  await writer.update((tx) => {
    recordFailure(tx, record, reason, clock.now(), cause);
    if (point) changePoints(tx, point, [id], { error: storedText(reason) });
  });
  pacing.ended(id);
  runs.add(1, { result: "failed" });
  // @log Earlier backups are intact, and Skep retries.
  log.warn("backup failed", { name: id, reason });
}

/** After a new snapshot, runs the checks that a user has asked for, and deletes the expired snapshots. */
async function followUp(plan: BackupPlan, { point }: Work, modules: JobModules): Promise<void> {
  const { writer, pacing } = modules;
  if (plan.record.wantsCheck || plan.record.wantsRestoreTest) {
    await checkRepository(plan.id, plan.record, modules);
    await writer.update((tx) => answer(tx, plan.record));
  }
  // Nothing expires after a restore point, because the next deploy or a rollback would have to wait for the deletion.
  if (point) return;
  if (plan.record.forgetFailure || pacing.mayForget(plan.id)) await forgetExpired(plan, modules);
}

/**
 * A fingerprint of the volume's node (its *home*), its move and its service's running tasks. A change of these may
 * break a run through no fault of the backup target.
 */
function surroundingsOf(view: View, { id, service }: BackupPlan): string {
  const row = view.table("volume").get(id);
  const running = [...view.table("task").by("service", service?.id ?? "")].filter(
    (task) => isWanted(task) && stateOf(task) === TaskState.RUNNING,
  );
  const status = view.table("node").get(row?.home ?? "")?.status;
  return JSON.stringify([
    row?.home,
    row?.move?.id,
    status?.state,
    status?.since,
    running.map((task) => task.id).sort(),
  ]);
}
