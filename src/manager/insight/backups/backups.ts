// Reports the state of the scheduled backups, for their list, the dashboards, plans and explanations.

import { listSome, millis } from "../../../base/index.ts";
import type { BackupList, BackupStatus, VolumeOverview } from "../../../docker/index.ts";
import type { SuddenLoss } from "../../../gen/skep/v1/backup_record.ts";
import type { Service } from "../../../gen/skep/v1/objects.ts";
import {
  backupDefaults,
  backupKeep,
  backupLabels,
  backupSchedule,
  isDataSource,
  lateSinceMs,
  localDataOf,
  type Note,
  nextRunMs,
  savesCheckouts,
  stackOf,
  verifyModeOf,
} from "../../../model/index.ts";
import {
  type BackupPlan,
  backupPlansOf,
  defaultScheduleOf,
  dumpedVolumeOf,
  hasUnconfirmedData,
  isInPool,
  nodeNameById,
  specOf,
  type View,
} from "../../../store/index.ts";
import { compareNatural, timeText } from "../names.ts";
import { unsavedPaths } from "./checkouts.ts";
import { unsavedData, unsavedOfService } from "./unsaved-data.ts";

const dayMs = 86_400_000;
const namesMax = 5;

/** `names`: only these volumes and projects, and nothing about unsaved data. */
export function listBackups(view: View, nowMs: number, names?: readonly string[]): BackupList {
  const settings = view.cluster?.backups;
  const State = settings === undefined ? "off" : settings.isSuspended ? "suspended" : "on";
  const plans = backupPlansOf(view);
  // Data is listed if it has a backup or a schedule. On request, so is data in a pool, which has restore points.
  const isListed = ({ record, pattern, row }: BackupPlan) =>
    record.last || (settings && pattern) || (names && isInPool(row));
  const projects = names?.filter((name) => !plans.some(({ id }) => id === name));
  const shown = plans.filter((plan) =>
    names ? names.includes(plan.id) || (isListed(plan) && projects?.includes(projectOf(view, plan))) : isListed(plan),
  );
  const paths = names === undefined ? unsavedPaths(view, plans) : [];
  return {
    At: timeText(nowMs),
    State,
    ...(settings && { Target: settings.target, Verify: verifyModeOf(settings) }),
    ...(savesCheckouts(view.cluster) && { Checkouts: true }),
    Backups: shown.map((plan) => backupStatusOf(view, plan, nowMs)).sort((a, b) => compareNatural(a.Name, b.Name)),
    ...(names === undefined && { Unsaved: unsavedData(view, plans) }),
    ...(paths.length > 0 && { UnsavedPaths: paths }),
  };
}

function projectOf(view: View, { service, row, checkout, record }: BackupPlan): string {
  return (service && stackOf(specOf(view, service))) || (row?.stack ?? checkout?.stack ?? record.stack ?? "");
}

export function areBackupsOn({ cluster }: View): boolean {
  return cluster?.backups?.isSuspended === false;
}

/** For the rows of the dashboards. They get nothing that time alone changes. */
export function backupsOnBoard(view: View): (volume: string) => Pick<VolumeOverview, "Backup"> {
  const plans = new Map(view.cluster?.backups ? backupPlansOf(view).map((plan) => [plan.id, plan]) : []);
  return (volume) => {
    if (view.cluster?.backups === undefined) return {};
    const { record, pattern } = plans.get(volume) ?? {};
    const last = record?.last && { LastAt: timeText(millis(record.last.at)) };
    return { Backup: { Scheduled: areBackupsOn(view) && pattern !== undefined, ...last } };
  };
}

function backupStatusOf(view: View, plan: BackupPlan, nowMs: number): BackupStatus {
  const { id, record, row, service, labels, keepMs, blocker, checkout } = plan;
  const { last, check, failure } = record;
  const pattern = areBackupsOn(view) ? plan.pattern : undefined;
  const nextMs = pattern && nextRunMs(record, pattern, nowMs);
  const cleanupFailure = record.forgetFailure || check?.pruneFailure;
  const test = check?.restoreTest;
  const stack = projectOf(view, plan);
  // A `check` can exist before any check has run. `quarter` is the part of the data that was read last, or 0.
  const isChecked = check && (check.hasRun || check.quarter > 0 || check.failure !== "" || check.hasReadAll);
  return {
    Name: id,
    ...(row?.home && { Node: view.table("node").get(row.home) ? nodeNameById(view, row.home) : row.hostname }),
    ...(checkout?.nodeId && { Node: nodeNameById(view, checkout.nodeId) }),
    ...(service && { Service: service.name }),
    ...(stack && { Stack: stack }),
    State: stateOf({ ...plan, pattern }, nowMs),
    Schedule: labels[backupSchedule.name] ?? (row ? defaultScheduleOf(view) : backupDefaults.schedule),
    KeepDays: Math.round(keepMs / dayMs),
    Generation: record.generation,
    ...(last && {
      Last: {
        ID: last.id,
        At: timeText(millis(last.at)),
        Size: last.bytes,
        Pause: last.pauseMs * 1e6,
        Dump: last.isDump,
        ...(last.paths && { Paths: last.paths.saved }),
        ...(last.isSeparate && { Separate: true }),
      },
    }),
    ...(nextMs !== undefined && { NextRunAt: timeText(Math.max(nextMs, nowMs)) }),
    ...(isChecked && { CheckedAt: timeText(millis(check.at)) }),
    ...(failure && { Error: failure.message }),
    ...(check?.failure && { CheckError: check.failure }),
    ...(test?.passedAt && { RestoreTestedAt: timeText(millis(test.passedAt)) }),
    ...(test?.failure && { RestoreTestError: test.failure }),
    ...(test?.obstacle && { RestoreTestObstacle: test.obstacle }),
    ...(cleanupFailure && { CleanupError: cleanupFailure }),
    ...(record.loss &&
      record.isUnconfirmed && {
        Loss: suddenLossText(record.loss),
        ...(mayBeUpgrade(record.loss) && { NewImage: true }),
      }),
    ...(blocker && { Obstacle: blocker.text }),
    Answered: record.answered,
    ...(record.revocationRequest !== undefined && { RevocationRequest: record.revocationRequest }),
  };
}

/** An image may replace its files in a volume when it is upgraded. Data that has shrunk is a loss with any image. */
export function mayBeUpgrade({ beforeBytes, bytes, hasNewImage = false }: SuddenLoss): boolean {
  return hasNewImage && 2 * bytes >= beforeBytes;
}

/** Describes a loss as a clause about the volume. Data that kept half its size has had its files replaced. */
export function suddenLossText(loss: SuddenLoss): string {
  const { beforeBytes, bytes, isDump } = loss;
  if (mayBeUpgrade(loss))
    return "its files were all replaced, and its service's image has changed since the last backup";
  if (2 * bytes >= beforeBytes) return "its files were all replaced, as when a database starts empty";
  return `its ${isDump ? "dump" : "data"} shrank by ${Math.floor(100 - (100 * bytes) / beforeBytes)} %`;
}

function stateOf(plan: BackupPlan, nowMs: number): BackupStatus["State"] {
  const { record, pattern } = plan;
  if (pattern && record.failure) return "failed";
  if (lateSinceMs(record, pattern, nowMs) !== undefined) return "late";
  // The volume may have lost its data, as when it was emptied, and no user has confirmed its new content yet.
  if (hasUnconfirmedData(plan)) return "unconfirmed";
  if (record.check?.failure || record.check?.restoreTest?.failure) return "check failed";
  if (record.last === undefined) return "none";
  // `kept`: backups exist, but no further ones are scheduled.
  return pattern ? "ok" : "kept";
}

/** Says which of the service's data is saved, and which is not. A swarm without backups gets a note only for a label. */
export function backupNote(view: View, service: Service): Note | undefined {
  const spec = specOf(view, service);
  const schedule = backupSchedule.of(spec);
  const hasLabel = schedule !== "off" && backupLabels.some((label) => label.of(spec) !== undefined);
  const note = (kind: Note["kind"], reason: string, message: string): Note => ({
    feature: "backup",
    kind,
    reason,
    message,
  });
  if (!areBackupsOn(view))
    return hasLabel
      ? note("warning", "no-target", "Backups are not enabled until you run 'skep backup init'.")
      : undefined;
  const unsaved = unsavedOfService(view, service);
  const volumes = localDataOf(spec, service.id, 1).flatMap(({ id, isOnlyCopy }) =>
    isOnlyCopy && isDataSource(id) && !unsaved.some(({ name }) => name === id) ? id : [],
  );
  if (schedule === "off") return note("waiting", "off", "Its volumes are not backed up.");
  const dumped = dumpedVolumeOf(spec, service.id, 1);
  const names = volumes.map((id) => (id === dumped ? `${id} (as a dump)` : id));
  const when = schedule?.text ?? defaultScheduleOf(view);
  const keep = backupKeep.of(spec) ?? backupDefaults.keepMs;
  const sentences = [
    ...(names.length > 0
      ? [
          `Backups save ${listSome(names, namesMax)} on the schedule ${when} (UTC), and are kept for ${Math.round(keep / dayMs)} days.`,
        ]
      : []),
    ...(unsaved.length > 0
      ? [
          `No backup includes ${listSome(
            unsaved.map(({ name }) => name),
            namesMax,
          )}: 'skep backup ls' shows why.`,
        ]
      : []),
  ];
  if (names.length === 0 && hasLabel)
    return note(
      "warning",
      "no-effect",
      ["The backup labels have no effect: no volume of the service has a home node.", ...sentences].join(" "),
    );
  return sentences.length === 0 ? undefined : note("waiting", "scheduled", sentences.join(" "));
}
