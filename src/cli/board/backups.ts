// Derives the state of each backup that the dashboards show.

import type { BackupList, BackupStatus } from "../../docker/index.ts";
import { testsRestores } from "../../model/index.ts";
import { errorsOf, skippedTestText } from "../commands/backups/words.ts";
import type { Health } from "./board.ts";

/** For each list, the leader asks the nodes for their volumes. */
export const backupsEveryMs = 15_000;

export function backupHealth(status: BackupStatus): Health {
  const { State, Progress } = status;
  if (State === "failed" || State === "check failed" || status.RestoreTestError) return "failed";
  if (State === "late" || backupRemarks(status).length > 0) return "warning";
  return Progress ? "busy" : State === "ok" ? "ok" : "idle";
}

export function backupState({ State, Progress }: BackupStatus): string {
  return Progress ? "running" : State === "none" ? "none yet" : State;
}

export function backupRemarks(status: BackupStatus): readonly string[] {
  return [...errorsOf(status), ...(status.RestoreTestObstacle ? [skippedTestText(status.RestoreTestObstacle)] : [])];
}

/** Says what the swarm does not do at present. Empty: it makes and tests its backups. */
export function backupsWarning({ State, Verify = "load" }: BackupList): string {
  if (State === "off") return "Backups are not configured. Run 'skep backup init TARGET' to enable them.";
  if (State === "suspended") return "Backups are suspended. Run 'skep backup ls' to see why and how to resume them.";
  return testsRestores(Verify)
    ? ""
    : "Restore tests are disabled. Run 'skep backup update --verify load' to enable them.";
}
