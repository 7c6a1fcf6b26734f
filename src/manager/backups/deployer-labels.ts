// Notices when a deployer's label takes a volume's backups away. An admin's label is a decision, and so is no problem.

import { AccessRole } from "../../gen/skep/v1/access.ts";
import type { Service } from "../../gen/skep/v1/objects.ts";
import { backupSchedule, firstDueMs } from "../../model/index.ts";
import { type BackupPlan, revisionOf, type View } from "../../store/index.ts";

const weekMs = 7 * 86_400_000;
const weeksOfYear = 53;

/** The next value of `BackupRecord.isStoppedByDeployer`. */
export function isStoppedByDeployer(view: View, { record, labels, service }: BackupPlan, nowMs: number) {
  const before = record.labels[backupSchedule.name];
  const after = labels[backupSchedule.name];
  if (after === before) return record.isStoppedByDeployer;
  // The schedule label has changed. That is reported if the volume had backups, the new schedule is off or has gaps of
  // more than a week, and a deployer made the change.
  const hadBackups = record.isStoppedByDeployer || (record.last !== undefined && before !== "off");
  return (
    (hadBackups && after !== undefined && isRare(after, nowMs) && isLastChangedByDeployer(view, service)) || undefined
  );
}

/** Whether some week of the next year would have no backup. */
function isRare(label: string, nowMs: number): boolean {
  const pattern = backupSchedule.parse(label);
  if (pattern === undefined || pattern === "off") return true;
  const starts = Array.from({ length: weeksOfYear }, (_, week) => nowMs + week * weekMs);
  return starts.some((startMs) => firstDueMs(startMs, pattern) > startMs + weekMs);
}

/** An author such as `task NAME` is a task that used its API socket, which can make changes only as a deployer. */
function isLastChangedByDeployer(view: View, service: Service | undefined): boolean {
  const author = (service && revisionOf(view, service.id, service.revision).author) ?? "";
  const credential = [...view.table("credential").all()].find(({ name }) => name === author);
  return author.startsWith("task ") || credential?.rights?.role === AccessRole.DEPLOYER;
}
