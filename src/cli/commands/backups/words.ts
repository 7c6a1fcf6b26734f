// Texts that `backup ls` and `backup run` share.
import { shellQuote } from "../../../base/index.ts";
import type { BackupStatus } from "../../../docker/index.ts";
import { stateId } from "../../../model/index.ts";

export function pauseText({ Pause, Dump }: NonNullable<BackupStatus["Last"]>): string {
  if (Dump) return "none (dump)";
  return Pause === 0 ? "none" : `${(Pause / 1e9).toFixed(2)}s`;
}

export function unconfirmedText(
  name: string,
  { Loss, NewImage }: Pick<BackupStatus, "Loss" | "NewImage"> = {},
): string {
  if (name === stateId)
    return (
      "the manager's disk was cloned or rolled back, so a restore does not use its new backups. " +
      `Run 'skep backup off' on a clone, and 'skep backup run --accept ${stateId}' on the swarm that you keep`
    );
  const cause = Loss ?? "the volume was replaced, emptied or rolled back";
  const restore = `'skep backup restore ${shellQuote(name)}' to recover the earlier data`;
  const accept = `'skep backup run --accept ${shellQuote(name)}' if the new data is correct`;
  // After a change of the image, an upgrade has probably replaced the files on purpose, so `accept` comes first.
  const [first, second] = NewImage ? [accept, restore] : [restore, accept];
  return `${cause}, so a restore still uses the backup from before that change. Run ${first}, or ${second}`;
}

export function skippedTestText(blocker: string): string {
  return `the restore test could not run: ${blocker}`;
}

export function errorsOf(status: BackupStatus): readonly string[] {
  const { Name, State, Error: error, Obstacle, CheckError, RestoreTestError, CleanupError } = status;
  return [
    State === "failed" ? error : undefined,
    State === "late" && Obstacle ? `the backup is overdue, because ${Obstacle}` : undefined,
    State === "unconfirmed" ? unconfirmedText(Name, status) : undefined,
    CheckError && `the integrity check failed: ${CheckError}`,
    RestoreTestError && `the restore test failed: ${RestoreTestError}`,
    CleanupError && `old backups were not removed: ${CleanupError}`,
  ].flatMap((text) => text || []);
}

export const separatePauseText =
  "its group could not share one pause, so the services were backed up at different instants. The leader's log has the cause";
