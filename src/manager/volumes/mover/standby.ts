// Moves data to its *standby*: a copy on another node that each *cycle* updates, and so lacks only the latest changes.
//
// The standby takes over a whole storage pool, so the move must have all its volumes. The tasks' other data, such as an
// anonymous volume, is copied as usual.

import { messageOf, SwarmError } from "../../../base/index.ts";
import type { Standby } from "../../../gen/skep/v1/standby.ts";
import { type StandbySnapshot, TransferStep } from "../../../gen/skep/v1/transfer.ts";
import type { Volume } from "../../../gen/skep/v1/volume.ts";
import { dataName } from "../../../model/index.ts";
import { standbyOf, type View } from "../../../store/index.ts";
import type { Promoted, Promoter } from "../promotion/index.ts";
import type { TransferJobs } from "../transfer/index.ts";

export interface StandbyMoveModules {
  readonly jobs: Pick<TransferJobs, "run">;
  readonly promoter: Pick<Promoter, "install">;
  readonly standbys: { cycleNow(id: string, signal: AbortSignal): Promise<StandbySnapshot> };
}

/** The standby whose whole pool is among these volumes. */
export function standbyOfAll(view: View, volumes: readonly Volume[]): Standby | undefined {
  const isWhole = (standby: Standby | undefined) =>
    standby?.volumes.every((id) => volumes.some((row) => row.id === id));
  return volumes.map((row) => standbyOf(view, row)).find(isWhole);
}

/** Runs one cycle. A move repeats it after any failure, because the next cycle often repairs the cause. */
export function refreshStandby(id: string, { standbys }: StandbyMoveModules, signal: AbortSignal) {
  return standbys.cycleNow(id, signal).catch((cause: unknown) => {
    throw new SwarmError("Unavailable", `its standby cannot be refreshed: ${messageOf(cause)}`, { cause });
  });
}

/** Call it once the tasks have stopped. Sends their last writes, and has the standby's node make them its data. */
export async function switchToStandby(
  { id: standbyId, home: from, nodeId: to, volumes: members }: Standby,
  moveId: string,
  modules: StandbyMoveModules,
  signal: AbortSignal,
): Promise<Promoted> {
  const { jobs, promoter } = modules;
  // The step fails while any container uses the data, also one that Skep has not started.
  const requireIdle = () =>
    Promise.all(
      members.map((volume) => jobs.run(from, { step: TransferStep.CHECK, volume, moveId, isFinal: true }, signal)),
    );
  await requireIdle();
  const snapshot = await refreshStandby(standbyId, modules, signal);
  const lacking = members.find((member) => !snapshot.members.some(({ id }) => id === member));
  if (lacking) throw new SwarmError("Aborted", `${dataName(lacking)} has left its pool`);
  await requireIdle();
  return promoter.install({ standbyId, from, to, snapshot, members }, moveId, signal);
}
