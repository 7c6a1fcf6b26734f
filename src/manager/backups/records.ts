// Updates the `backup` table, which has the schedule and the latest results of each volume's backups.

import { SwarmError, truncate, wallTime } from "../../base/index.ts";
import { AccessRole, type Credential } from "../../gen/skep/v1/access.ts";
import {
  type BackupFailure,
  type BackupRecord,
  type LastSnapshot,
  RepositoryCheck,
} from "../../gen/skep/v1/backup_record.ts";
import {
  deepEqual,
  hasOpenRequest,
  isCopyLost,
  managesStack,
  type RunRequest,
  stackOf,
  stateId,
} from "../../model/index.ts";
import {
  type BackupPlan,
  backupPlansOf,
  backupRecordOf,
  mayWrite,
  requestStateRun,
  specOf,
  type Transaction,
  type View,
  withPreviews,
} from "../../store/index.ts";
import { formerDirectoryOf } from "../control/index.ts";
import { isStoppedByDeployer } from "./deployer-labels.ts";
import { formerKeepOf } from "./retention.ts";
import { afterSnapshot } from "./sudden-loss.ts";

/** Bounds the size of a row, because the message may come from a program on a node. */
const messageMax = 1_000;

export function change(tx: Transaction, id: string, fields: (record: BackupRecord) => Partial<BackupRecord>): void {
  const record = backupRecordOf(tx, id);
  tx.put("backup", { ...record, ...fields(record) });
}

/** The record as the volume's row and labels call for it. Undefined: it has nothing to remember. */
export function upToDate(view: View, plan: BackupPlan, nowMs: number): BackupRecord | undefined {
  const { id, record, row, labels, pattern, service, checkout } = plan;
  // `stateId` is the backup of the swarm's own state, and a `checkout` is a project's files on a node. Any other record
  // is dropped if its volume has no row, was never backed up, and has no open request.
  const isUnused = id !== stateId && !row && !checkout && record.generation === 0 && !hasOpenRequest(record);
  if (isUnused) return undefined;
  // The wait for the first due time begins with the schedule.
  const handledUntil = pattern && (record.handledUntil ?? wallTime(nowMs));
  // A converted volume and a checkout's directory have data from the start, so their first backup does not wait.
  const isUrgent = pattern && !record.handledUntil && (formerDirectoryOf(view, id) || row?.provisionalHome);
  const requested = record.requested + (isUrgent ? 1 : 0);
  // A shorter retention takes effect only after a delay, so that a deployer's stolen credential deletes no backups.
  const formerKeep = isOpenToDeployers(view, service) && formerKeepOf(record, labels, nowMs);
  // `mayWrite` is false for a field until all managers can read it.
  const stack = service && mayWrite(view, "backup.stack") ? (stackOf(specOf(view, service)) ?? "") : record.stack;
  const isStopped = mayWrite(view, "backup.isStoppedByDeployer") ? isStoppedByDeployer(view, plan, nowMs) : undefined;
  const next = {
    ...record,
    ...(isStopped !== record.isStoppedByDeployer && { isStoppedByDeployer: isStopped }),
    ...(formerKeep && { formerKeep }),
    ...(stack !== record.stack && (stack || record.stack) && { stack }),
    requested,
    labels,
    handledUntil,
    source: sourceOf(record, row),
  };
  return deepEqual(next, record) ? record : next;
}

/** Whether a deployer has changed the service, or can change its stack. */
function isOpenToDeployers(view: View, service: BackupPlan["service"]): boolean {
  if (service === undefined) return false;
  const stack = stackOf(specOf(view, service));
  const mayChange = ({ rights }: Credential) =>
    rights?.role === AccessRole.DEPLOYER && managesStack(withPreviews(view, rights), stack);
  return service.confinement !== undefined || [...view.table("credential").all()].some(mayChange);
}

/** The copy that a volume's backups continue: its node, and the *mark* that tells it from a later one of that name. */
function sourceOf({ source }: BackupRecord, row: BackupPlan["row"]): BackupRecord["source"] {
  // A move or a restore makes a copy whose mark comes a moment later. If that copy is lost first, nothing continues it.
  if (source === undefined || source.mark !== "") return source;
  if (row?.home !== source.nodeId || isCopyLost(row) || row.copy?.isAbsent) return undefined;
  return { ...source, mark: row.copy?.mark ?? "" };
}

export function addRequests(tx: Transaction, { volumes, confirms, checks, testsRestore = false }: RunRequest): void {
  for (const { id } of requestedPlans(tx, volumes)) {
    change(tx, id, (record) => ({
      requested: record.requested + 1,
      wantsConfirmation: record.wantsConfirmation || confirms,
      wantsCheck: record.wantsCheck || checks,
      wantsRestoreTest: record.wantsRestoreTest || testsRestore,
    }));
  }
}

export function requestedPlans(view: View, volumes: readonly string[]): BackupPlan[] {
  const plans = backupPlansOf(view);
  if (volumes.length === 0) return plans.filter(({ pattern }) => pattern !== undefined);
  return [...new Set(volumes)].map((name) => {
    const plan = plans.find(({ id }) => id === name);
    if (plan && plan.blocker?.kind !== "nothing") return plan;
    const text = `volume ${truncate(name, 200)} cannot be backed up, because ${plan?.blocker?.text ?? "it has no home node"}`;
    throw new SwarmError(plan ? "FailedPrecondition" : "NotFound", `${text}: 'skep backup ls' lists the volumes`);
  });
}

/** `begun`: the record when the run began. `startMs`: due times until then are handled. */
export function recordSuccess(tx: Transaction, begun: BackupRecord, last: LastSnapshot, startMs: number): void {
  change(tx, begun.id, (record) => afterSnapshot(record, last));
  change(tx, begun.id, ({ check, revocationRequest = 0 }) => ({
    // A revocation requests a backup of the swarm's state. Only a run that began after it meets that request.
    ...(revocationRequest <= begun.requested && { revocationRequest: undefined }),
    last,
    failure: undefined,
    handledUntil: wallTime(startMs),
    check: check ?? RepositoryCheck.fromPartial({ at: last.at }),
  }));
  // The swarm's state has this record, so the state is saved again too.
  if (begun.id !== stateId) requestStateRun(tx);
  if (!begun.wantsCheck && !begun.wantsRestoreTest) answer(tx, begun);
}

export function recordFailure(
  tx: Transaction,
  begun: BackupRecord,
  message: string,
  nowMs: number,
  cause: Partial<Pick<BackupFailure, "vanishedPaths" | "isTooBusy">> = {},
): void {
  change(tx, begun.id, ({ failure }) => ({
    failure: {
      message: storedText(message),
      at: wallTime(nowMs),
      count: (failure?.count ?? 0) + 1,
      vanishedPaths: [],
      ...cause,
    },
  }));
  answer(tx, begun);
}

export function storedText(message: string): string {
  return truncate(message, messageMax);
}

/** Marks the requests from before the run as answered. One that came during the run stays open, with its options. */
export function answer(tx: Transaction, begun: BackupRecord): void {
  change(tx, begun.id, ({ requested, answered }) => ({
    answered: Math.max(answered, begun.requested),
    ...(requested === begun.requested && { wantsConfirmation: false, wantsCheck: false, wantsRestoreTest: false }),
  }));
}
