// Restores a record's latest backup to a scratch place, and compares it with what was saved. Files go to the volume's
// home, which has the repository's password anyway. A dump or a state needs no place: the leader reads it to its end.

import { newId, SwarmError, wallTime } from "../../base/index.js";
import type { RestoreTest } from "../../gen/skep/v1/backup_record.js";
import { TransferStep } from "../../gen/skep/v1/transfer.js";
import { type BackupSnapshot, latestSnapshot, nodeRepository } from "../../model/index.js";
import { backupPlansOf } from "../../store/index.js";
import type { Order } from "../volumes/transfer/index.js";
import { isInconclusive } from "./check-scope.js";
import { errorOf, type RunContext, textOf } from "./run.js";

export async function testRestore(
  id: string,
  before: RestoreTest | undefined,
  context: RunContext,
): Promise<RestoreTest> {
  const { clock, log, target, signal, progress } = context;
  progress("testing");
  const error = await errorOf(context, async () => {
    const snapshots = await target.restic.snapshots(target.repositoryOf(id), signal);
    const snapshot = latestSnapshot(snapshots) ?? snapshots.at(-1);
    if (snapshot === undefined) throw new SwarmError("NotFound", "the backup target has no snapshot");
    await (snapshot.kind === "files" ? restoreFiles : readStream)(id, snapshot, context);
  });
  const passedAt = before?.passedAt;
  const reason = textOf(error);
  if (error === undefined) {
    log.info("restore test passed", { name: id });
    return { passedAt: wallTime(clock.now()), failure: "", obstacle: "" };
  }
  if (isInconclusive(error)) {
    log.info("restore test skipped", { name: id, reason });
    return { passedAt, failure: before?.failure ?? "", obstacle: reason };
  }
  // @log The latest backup may not be restorable. No backup of that name expires until a test passes.
  log.warn("restore test failed", { name: id, reason });
  return { passedAt, failure: reason, obstacle: "" };
}

async function restoreFiles(id: string, snapshot: BackupSnapshot, context: RunContext): Promise<void> {
  const { store, jobs, random, target, signal, progress } = context;
  const { row, record, blocker } = backupPlansOf(store).find((plan) => plan.id === id) ?? {};
  if (row === undefined || blocker) throw new SwarmError("Unavailable", blocker?.text ?? "it has no home node");
  const order: Order = {
    step: TransferStep.TEST_RESTORE,
    volume: id,
    moveId: newId(random),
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
    throw new SwarmError("FailedPrecondition", `${length} of ${snapshot.bytes} bytes were restored`);
}
