// Restores a record's latest backup to a scratch place, and compares it with what was saved. Files go to the volume's
// home, which has the repository's password anyway. The leader reads a dump or a state to its end. The home then
// loads the dump, unless the user has chosen `--verify restore`.

import { newId, SwarmError, wallTime } from "../../base/index.ts";
import type { RestoreTest } from "../../gen/skep/v1/backup_record.ts";
import { TransferStep } from "../../gen/skep/v1/transfer.ts";
import {
  type BackupSnapshot,
  backupLoad,
  isCheckoutId,
  latestSnapshot,
  nodeRepository,
  verifyModeOf,
} from "../../model/index.ts";
import { backupPlansOf, backupRecordOf } from "../../store/index.ts";
import type { Order } from "../volumes/transfer/index.ts";
import { isFinding, isTransient } from "./check-scope.ts";
import { loadObstacle } from "./load-capacity.ts";
import { type LoadOrders, loaderOf } from "./recovery/index.ts";
import { errorOf, type RunContext, textOf } from "./run.ts";

export async function testRestore(
  id: string,
  before: RestoreTest | undefined,
  context: RunContext,
): Promise<{ readonly restoreTest: RestoreTest; readonly error?: Error }> {
  const { store, clock, log, target, signal, progress } = context;
  progress("testing");
  const error = await errorOf(context, async () => {
    const snapshots = await target.restic.snapshots(target.repositoryOf(id), signal);
    const snapshot = latestSnapshot(snapshots, backupRecordOf(store, id).restoredSnapshot) ?? snapshots.at(-1);
    if (snapshot === undefined)
      throw new SwarmError("NotFound", "the backup target has no snapshot", { code: "bad-backup" });
    await (snapshot.kind === "files" ? restoreOnHome : readStream)(id, snapshot, context);
    if (snapshot.kind === "dump" && !isCheckoutId(id) && verifyModeOf(target.settings) === "load")
      await loadDump(id, snapshot, context);
  });
  const passedAt = before?.passedAt;
  const reason = textOf(error);
  if (error === undefined) {
    log.info("restore test passed", { name: id });
    return { restoreTest: { passedAt: wallTime(clock.now()), failure: "", obstacle: "" } };
  }
  // The error says nothing about the backup itself, as when a node is down. The last verdict stays, and `isStuck` marks
  // an obstacle that will not pass by itself.
  if (!isFinding(error)) {
    log.info("restore test skipped", { name: id, reason });
    const skipped = { passedAt, failure: before?.failure ?? "", obstacle: reason };
    return { restoreTest: isTransient(error) ? skipped : { ...skipped, isStuck: true }, error };
  }
  // @log The latest backup may not be restorable. No backup of that name expires until a test passes.
  log.warn("restore test failed", { name: id, reason });
  return { restoreTest: { passedAt, failure: reason, obstacle: "" }, error };
}

async function loadDump(id: string, snapshot: BackupSnapshot, context: RunContext): Promise<void> {
  const { store, target, taskAssignment, usageOn } = context;
  const plan = backupPlansOf(store).find((each) => each.id === id);
  const loader = loaderOf(store, id, taskAssignment);
  // Only a user who has asked for loads hears of a dump without a load command.
  if (loader === undefined && target.settings.verify === undefined) return;
  const obstacle =
    plan?.row && loader
      ? loadObstacle(store, plan, usageOn(plan.row.home))
      : `its service lacks the label ${backupLoad.name}`;
  if (obstacle) throw new SwarmError("Unavailable", `the dump was read but not loaded, because ${obstacle}`);
  await restoreOnHome(id, snapshot, context, loader);
}

async function restoreOnHome(
  id: string,
  snapshot: BackupSnapshot,
  context: RunContext,
  loader?: LoadOrders,
): Promise<void> {
  const { store, jobs, random, target, signal, progress } = context;
  const { row, record, blocker } = backupPlansOf(store).find((plan) => plan.id === id) ?? {};
  if (row === undefined || blocker) throw new SwarmError("Unavailable", blocker?.text ?? "it has no home node");
  const moveId = newId(random);
  const { pull, load } = loader?.(moveId) ?? {};
  if (pull) await jobs.run(row.home, { step: TransferStep.PULL, volume: id, moveId, ...pull }, signal);
  const order: Order = {
    step: TransferStep.TEST_RESTORE,
    volume: id,
    moveId,
    load,
    repository: nodeRepository(target.restic, target.repositoryOf(id), record?.nodeKeyId),
    snapshotId: snapshot.id,
    size: { bytes: snapshot.bytes, files: 0 },
    tree: snapshot.tree,
    onProgress: ({ doneBytes }) => progress("testing", doneBytes, snapshot.bytes),
  };
  await jobs.run(row.home, order, signal);
}

/** restic compares each piece with the hash that it had when it was saved. */
async function readStream(
  id: string,
  snapshot: BackupSnapshot,
  { target, signal, progress }: RunContext,
): Promise<void> {
  let length = 0;
  for await (const bytes of target.restic.readStream(target.repositoryOf(id), snapshot.id, signal)) {
    length += bytes.length;
    progress("testing", length, snapshot.bytes);
  }
  if (length !== snapshot.bytes)
    throw new SwarmError("FailedPrecondition", `${length} of ${snapshot.bytes} bytes were restored`, {
      code: "bad-backup",
    });
}
