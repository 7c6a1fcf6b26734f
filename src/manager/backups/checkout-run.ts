// Backs up the project paths that services mount and that no volume backup includes, as one tar archive. It pauses no
// task.

import { newId, SwarmError, wallTime } from "../../base/index.ts";
import type { LastSnapshot } from "../../gen/skep/v1/backup_record.ts";
import { TransferStep } from "../../gen/skep/v1/transfer.ts";
import { checkoutTransferOf, nodeRepository } from "../../model/index.ts";
import { type BackupPlan, type Checkout, homedDirectories } from "../../store/index.ts";
import { beginSnapshot, type RunContext } from "./run.ts";

export async function saveCheckout(
  { id, record }: BackupPlan,
  { stack, nodeId, paths }: Checkout,
  context: RunContext,
): Promise<LastSnapshot> {
  const { store, target, jobs, clock, random, signal, progress } = context;
  // This throws if another swarm has taken over the backup target.
  await target.requireClaim(signal);
  const { nodeKeyId, ...numbering } = await beginSnapshot(record, { source: undefined, isEmpty: false }, context);
  const timeMs = Math.floor(clock.now());
  // Each path that the last backup had must still have files, unless the user accepts the loss. Otherwise a deleted
  // checkout would replace its own backup. Data paths are exempt, because tasks may empty them.
  const had = record.wantsConfirmation ? [] : (record.last?.paths?.saved ?? []);
  const required = paths.flatMap(({ path, role }) => (role !== "data" && had.includes(path) ? path : []));
  progress("uploading");
  const result = await jobs.run(
    nodeId,
    {
      step: TransferStep.SAVE_PATHS,
      volume: checkoutTransferOf(stack),
      moveId: newId(random),
      paths: { names: paths.map(({ path }) => path), apart: homedDirectories(store), required, excluded: [] },
      repository: nodeRepository(target.restic, target.repositoryOf(id), nodeKeyId),
      snapshot: { ...numbering, timeMs, hostname: jobs.nameOf(nodeId), writer: target.settings.claim },
    },
    signal,
  );
  const { saved, donePaths, leftPaths } = result;
  if (saved === undefined) {
    throw new VanishedPaths(id, Object.keys(leftPaths), jobs.nameOf(nodeId));
  }
  const facts = { isEmpty: false, pauseMs: 0, isDump: false, paths: { nodeId, saved: donePaths, left: leftPaths } };
  return { id: saved.id, at: wallTime(timeMs), bytes: saved.bytes, ...facts };
}

export class VanishedPaths extends SwarmError {
  readonly paths: readonly string[];

  constructor(id: string, paths: readonly string[], node: string) {
    super(
      "FailedPrecondition",
      `${paths.join(", ")} no longer has files on ${node}: restore them with 'skep backup restore ${id}', or accept that with 'skep backup run --accept ${id}'`,
    );
    this.paths = paths;
  }
}
